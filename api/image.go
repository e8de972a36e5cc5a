package api

import "github.com/meshnode/meshnode/protocol"

// Image describes a container image whose layers are stored in the mesh.
type Image struct {
	Reference string `json:"reference" cbor:"1,keyasint"` // as the user named it
	// Digest identifies the image's manifest or index, as sha256:HEX.
	Digest    string          `json:"digest" cbor:"2,keyasint"`
	Platforms []ImagePlatform `json:"platforms" cbor:"3,keyasint"`
}

// ImageName identifies an image; see Image.
type ImageName struct {
	Reference string `json:"reference"`
	Digest    string `json:"digest"`
}

// ImagePlatform is the variant of an image for Linux on one architecture.
type ImagePlatform struct {
	Arch   string       `json:"arch" cbor:"1,keyasint"`   // as in GOARCH
	Layers []ImageLayer `json:"layers" cbor:"2,keyasint"` // the lowest first

	Env        []string `json:"env,omitempty" cbor:"3,keyasint,omitempty"` // NAME=VALUE
	Entrypoint []string `json:"entrypoint,omitempty" cbor:"4,keyasint,omitempty"`
	Cmd        []string `json:"cmd,omitempty" cbor:"5,keyasint,omitempty"`
	WorkDir    string   `json:"work_dir,omitempty" cbor:"6,keyasint,omitempty"`
}

// ImageLayer is a stored tar archive, which may be compressed with gzip or zstd.
type ImageLayer struct {
	CID  protocol.CID `json:"cid" cbor:"1,keyasint,omitzero"`
	Size int64        `json:"size" cbor:"2,keyasint"` // as stored
	// DiffID is the digest of the uncompressed archive, as sha256:HEX. Workers verify it.
	DiffID string `json:"diff_id" cbor:"3,keyasint"`
}
