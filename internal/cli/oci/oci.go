// Package oci reads container images from registries, archives, OCI layouts and Docker's daemon. It is the
// only package that knows their formats, and only the command links it: a node needs no credentials.
//
// It avoids the packages remote and tarball of go-containerregistry, which neither resume a download nor
// leave a layer as it is. Its package layout opens neither an archive nor a blob that is a symbolic link,
// and does not check digests.
//
// [Open] resolves a [Reference] to a digest. Everything that is read afterward is verified against that
// digest, so a tag that moves cannot mix two images. [Blob.Open] is safe for concurrent use; the methods of
// an [Image] are not.
package oci

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/remote"
	"github.com/meshnode/meshnode/internal/core/task/image"
)

// Options configures Open.
type Options struct {
	Remote *remote.Client // required for a registry
	// CacheDir keeps the manifests and configurations of registries, because some ration their requests. It may be empty.
	CacheDir string
}

// Image is a resolved image, which may have several platforms.
type Image struct {
	// Digest is that of the index or manifest. Docker's archives and daemon keep neither, so their images
	// have their ID instead.
	Digest string

	candidates func(context.Context) ([]candidate, error)
	closer     io.Closer // may be nil
}

// Variant is an image for Linux on one architecture.
type Variant struct {
	Platform api.ImagePlatform // without layers
	Blobs    []Blob            // the layers, lowest first
}

// Blob is a layer as its source stores it.
type Blob struct {
	Digest string // blobs with the same digest have the same content
	DiffID string // the image's claim about the uncompressed content
	Size   int64  // 0 if it is unknown
	// Open returns the content. The reader fails instead of ending if that is incomplete or has another digest.
	Open func(context.Context) (io.ReadCloser, error)
}

// candidate is a variant whose layers are listed only if it is chosen.
type candidate struct {
	platform v1.Platform
	load     func(context.Context) (Variant, error)
}

// Open resolves a reference. The caller must close the image.
func Open(ctx context.Context, r Reference, o Options) (*Image, error) {
	switch r.transport {
	case dockerArchive:
		return openDockerArchive(ctx, r.rest)
	case ociLayout:
		return openLayout(ctx, r.rest, openDirectory)
	case ociArchive:
		return openLayout(ctx, r.rest, func(ctx context.Context, file string) (files, error) { return openArchive(ctx, file) })
	case dockerDaemon:
		return openDaemon(ctx, r.rest)
	}
	return openRegistry(ctx, r, o)
}

// Close releases the image's files and connections.
func (i *Image) Close() {
	if i.closer != nil {
		_ = i.closer.Close() // they were only read
	}
}

// PlatformError reports that an image has none of the wanted architectures.
type PlatformError struct{ Offered []string }

func (e *PlatformError) Error() string {
	if len(e.Offered) == 0 {
		return "it has no platform that can run"
	}
	return "it was built for " + strings.Join(e.Offered, ", ")
}

// Variants returns the variants for those of the architectures that the image has, in their order and up to
// image.MaxPlatforms. It fails with a *PlatformError if the image lacks all of them.
func (i *Image) Variants(ctx context.Context, archs []string) (variants []Variant, err error) {
	candidates, err := i.candidates(ctx)
	if err != nil {
		return nil, err
	}
	for _, arch := range archs {
		best := choose(candidates, arch)
		if best == nil || len(variants) == image.MaxPlatforms {
			continue
		}
		v, err := best.load(ctx)
		if err != nil {
			return nil, err
		}
		v.Platform.Arch = arch
		variants = append(variants, v)
	}
	if len(variants) == 0 {
		return nil, &PlatformError{Offered: platformNames(candidates)}
	}
	return variants, nil
}

// choose returns the candidate for an architecture, or nil. Nodes do not report the level of their
// processor, so the lowest wins.
func choose(candidates []candidate, arch string) (best *candidate) {
	for i, c := range candidates {
		suits := c.platform.OS == "linux" && c.platform.Architecture == arch
		if suits && (best == nil || c.platform.Variant < best.platform.Variant) {
			best = &candidates[i]
		}
	}
	return best
}

func platformNames(candidates []candidate) (names []string) {
	for _, c := range candidates {
		name := c.platform.OS + "/" + c.platform.Architecture
		isAttestation := c.platform.OS == "unknown"
		if !isAttestation && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// settings is what an image's configuration says about its commands.
type settings struct {
	Env, Entrypoint, Cmd         []string
	WorkingDir, User, StopSignal string
}

// config is the part of an image's configuration that jobs use.
type config struct {
	OS, Architecture, Variant string
	Config                    settings
	RootFS                    struct {
		DiffIDs []v1.Hash `json:"diff_ids"`
	}
}

func parseConfig(data []byte) (*config, error) {
	c := &config{}
	if err := json.Unmarshal(data, c); err != nil {
		return nil, fmt.Errorf("its configuration is malformed: %w", err)
	}
	if c.OS == "" || c.Architecture == "" {
		return nil, errors.New("it is not a container image: its configuration names no platform")
	}
	return c, nil
}

func (c *config) platform() v1.Platform {
	return v1.Platform{OS: c.OS, Architecture: c.Architecture, Variant: c.Variant}
}

// variant combines the configuration with the image's layers, of which blob describes one.
func (c *config) variant(layers int, blob func(i int) (Blob, error)) (Variant, error) {
	switch listed := len(c.RootFS.DiffIDs); {
	case listed != layers:
		return Variant{}, fmt.Errorf("it has %d layers, but its configuration lists %d", layers, listed)
	case layers > image.MaxLayers:
		return Variant{}, fmt.Errorf("it has %d layers, but the limit is %d", layers, image.MaxLayers)
	}
	s := c.Config
	if slices.Equal(s.Entrypoint, []string{""}) { // Docker's way to clear that of the base image
		s.Entrypoint = nil
	}
	v := Variant{Platform: api.ImagePlatform{Env: s.Env, Entrypoint: s.Entrypoint, Cmd: s.Cmd, WorkDir: s.WorkingDir}}
	image.Process{User: s.User, StopSignal: s.StopSignal}.AddTo(&v.Platform)
	for i, diffID := range c.RootFS.DiffIDs {
		b, err := blob(i)
		if err != nil {
			return Variant{}, fmt.Errorf("layer %d: %w", i+1, err)
		}
		b.DiffID = diffID.String()
		v.Blobs = append(v.Blobs, b)
	}
	return v, nil
}

// single returns an image with one candidate.
func single(digest v1.Hash, only candidate, closer io.Closer) *Image {
	list := func(context.Context) ([]candidate, error) { return []candidate{only}, nil }
	return &Image{Digest: digest.String(), candidates: list, closer: closer}
}
