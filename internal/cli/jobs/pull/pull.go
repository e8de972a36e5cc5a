// Package pull implements --image: it copies the layers of a container image into the mesh, unless the mesh has
// them, and describes the image for a job. See docs/reference/images.md.
//
// A layer is remembered only after all of it has matched its digest, so an interrupted or damaged pull leaves
// nothing that a later one would use. A Puller serves one command, from one goroutine.
package pull

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/oci"
	"github.com/meshnode/meshnode/internal/cli/remote"
	"github.com/meshnode/meshnode/internal/core/task/image"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

// Puller provides one image.
type Puller struct {
	// Again makes Store pull all layers, and replace what the mesh has recorded about them.
	Again bool

	ref      oci.Reference
	remote   *remote.Client
	stderr   *os.File
	cacheDir string

	opened *oci.Image // nil until it is needed
	hold   *hold      // nil until Store
}

// New returns a Puller, which the caller must close once its jobs are submitted. Progress goes to stderr.
func New(ref oci.Reference, r *remote.Client, stderr *os.File) *Puller {
	return &Puller{ref: ref, remote: r, stderr: stderr, cacheDir: cacheDir()}
}

// Close ends the protection of the layers. Jobs that were submitted keep them. It may be called twice.
func (p *Puller) Close() {
	if p.hold != nil {
		p.hold.release()
		p.hold = nil
	}
	if p.opened != nil {
		p.opened.Close()
		p.opened = nil
	}
}

// Digest resolves the reference, once. It needs no node.
func (p *Puller) Digest(ctx context.Context) (string, error) {
	if p.opened == nil {
		opened, err := oci.Open(ctx, p.ref, oci.Options{Remote: p.remote, CacheDir: p.cacheDir})
		if err != nil {
			return "", p.failed(ctx, err)
		}
		p.opened = opened
	}
	return p.opened.Digest, nil
}

// Store makes sure that the mesh has the image for the nodes that meet a requirement, and keeps it there until Close.
// It must be called at most once.
func (p *Puller) Store(ctx context.Context, c *localapi.Client, need protocol.Require) (*api.Image, error) {
	archs, err := Architectures(ctx, c, need)
	if err != nil {
		return nil, err
	}
	if _, err := p.Digest(ctx); err != nil {
		return nil, err
	}
	variants, err := p.opened.Variants(ctx, archs)
	if _, lacks := errors.AsType[*oci.PlatformError](err); lacks {
		err = cause.WithHint(fmt.Errorf("%w, but the nodes that could run it are linux/%s", err, strings.Join(archs, ", linux/")),
			"build it for them, as with: docker build --platform linux/"+archs[0])
	}
	if err != nil {
		return nil, p.failed(ctx, err)
	}
	if err := image.Check(p.describe(variants, standIn)); err != nil {
		return nil, err
	}
	p.hold = newHold(ctx, c)
	s := &layerStore{
		client: c, hold: p.hold, memory: memory{c, p.cacheDir},
		stderr: p.stderr, name: termtext.Printable(p.ref.String()), again: p.Again,
	}
	layers, err := s.provide(ctx, distinctBlobs(variants))
	if err != nil {
		return nil, p.failed(ctx, err)
	}
	return p.describe(variants, func(b oci.Blob) stored { return layers[b.Digest] }), nil
}

// standIn lets a description be checked before its layers are paid for.
func standIn(b oci.Blob) stored {
	return stored{CID: protocol.NewCID(protocol.CodecRaw, []byte(b.Digest)), Size: b.Size}
}

func (p *Puller) describe(variants []oci.Variant, find func(oci.Blob) stored) *api.Image {
	img := &api.Image{Reference: p.ref.String(), Digest: p.opened.Digest}
	for _, v := range variants {
		platform := v.Platform
		for _, b := range v.Blobs {
			layer := find(b)
			platform.Layers = append(platform.Layers, api.ImageLayer{CID: layer.CID, Size: layer.Size, DiffID: b.DiffID})
		}
		img.Platforms = append(img.Platforms, platform)
	}
	return img
}

func distinctBlobs(variants []oci.Variant) (blobs []oci.Blob) {
	for _, v := range variants {
		for _, b := range v.Blobs {
			if !slices.ContainsFunc(blobs, func(other oci.Blob) bool { return other.Digest == b.Digest }) {
				blobs = append(blobs, b)
			}
		}
	}
	return blobs
}

// failed names the image in an error.
func (p *Puller) failed(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return cause.WithHint(context.Cause(ctx), "nothing was submitted; the next try pulls only the layers that are incomplete")
	}
	if errors.Is(err, oci.ErrDigest) {
		err = cause.WithHint(err, "its source is damaged, so push or save the image again; nothing was submitted")
	}
	return fmt.Errorf("the image %s: %w", p.ref, err)
}
