package oci

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// maxDocument limits a manifest, an index or a configuration.
const maxDocument = 8 << 20

// ErrDigest reports content that differs from what names it.
var ErrDigest = errors.New("its content does not match its digest")

func sha256Digest(sum []byte) v1.Hash {
	return v1.Hash{Algorithm: "sha256", Hex: hex.EncodeToString(sum)}
}

func digestOf(data []byte) v1.Hash {
	sum := sha256.Sum256(data)
	return sha256Digest(sum[:])
}

// checkDescriptor fails unless content can be verified against d.
func checkDescriptor(d v1.Descriptor) error {
	if d.Digest.Algorithm != "sha256" || d.Size < 0 {
		return errors.New("it names content without a SHA-256 digest and a size")
	}
	return nil
}

// verifier returns io.EOF only after exactly the described content. It never returns io.ErrUnexpectedEOF,
// which some consumers take for the end.
type verifier struct {
	io.ReadCloser
	want v1.Descriptor
	hash hash.Hash
	size int64
	err  error // of all further reads
}

func verify(r io.ReadCloser, want v1.Descriptor) io.ReadCloser {
	return &verifier{ReadCloser: r, want: want, hash: sha256.New()}
}

func (v *verifier) Read(p []byte) (int, error) {
	if v.err != nil {
		return 0, v.err
	}
	n, err := v.ReadCloser.Read(p)
	v.hash.Write(p[:n])
	v.size += int64(n)
	ended := err == io.EOF || err == io.ErrUnexpectedEOF // readers do not wrap them
	switch {
	case v.size > v.want.Size, ended && v.size < v.want.Size:
		v.err = fmt.Errorf("%w: %s should have %d bytes", ErrDigest, v.want.Digest, v.want.Size)
	case ended && sha256Digest(v.hash.Sum(nil)) != v.want.Digest:
		v.err = fmt.Errorf("%w: got %s instead of %s", ErrDigest, sha256Digest(v.hash.Sum(nil)), v.want.Digest)
	case ended:
		v.err = io.EOF
	default:
		v.err = err
	}
	return n, v.err
}

// readDocument reads up to maxDocument bytes, and closes r.
func readDocument(r io.ReadCloser) ([]byte, error) {
	defer r.Close()
	data, err := io.ReadAll(io.LimitReader(r, maxDocument+1))
	if len(data) > maxDocument {
		return nil, fmt.Errorf("a manifest or configuration exceeds the limit of %d MiB", maxDocument>>20)
	}
	return data, err
}
