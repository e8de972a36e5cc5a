package oci

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// maxManifests bounds the manifests and indexes that are read to list an image's platforms.
const maxManifests = 64

// store holds content by digest: a repository of a registry, or an OCI layout. Its callers verify what it returns.
type store interface {
	manifest(context.Context, v1.Descriptor) (io.ReadCloser, error)
	blob(context.Context, v1.Descriptor) (io.ReadCloser, error)
}

// manifest is an image's manifest or an index, in the format of the OCI or of Docker.
type manifest struct {
	SchemaVersion int
	Manifests     []v1.Descriptor // of an index
	Config        *v1.Descriptor  // nil in an index
	Layers        []v1.Descriptor
}

func parseManifest(data []byte) (*manifest, error) {
	m := &manifest{}
	if err := json.Unmarshal(data, m); err != nil {
		return nil, fmt.Errorf("its manifest is malformed: %w", err)
	}
	if m.SchemaVersion == 1 {
		return nil, errors.New("its manifest has Docker's obsolete schema 1; convert it with skopeo copy")
	}
	return m, nil
}

// tree reads the documents below the root of an image.
type tree struct {
	store     store
	documents documentCache
	manifests int // that were read for the list of candidates
}

// fromStore returns the image whose manifest or index is root.
func fromStore(s store, documents documentCache, root []byte, closer io.Closer) *Image {
	list := func(ctx context.Context) ([]candidate, error) {
		return (&tree{store: s, documents: documents}).candidates(ctx, root)
	}
	return &Image{Digest: digestOf(root).String(), candidates: list, closer: closer}
}

type opener func(context.Context, v1.Descriptor) (io.ReadCloser, error)

// verified is like open, with a reader that checks the content.
func (open opener) verified(ctx context.Context, d v1.Descriptor) (io.ReadCloser, error) {
	r, err := open(ctx, d)
	if err != nil {
		return nil, err
	}
	return verify(r, d), nil
}

func (t *tree) read(ctx context.Context, open opener, d v1.Descriptor) ([]byte, error) {
	if err := checkDescriptor(d); err != nil {
		return nil, err
	}
	if data := t.documents.get(d.Digest); data != nil {
		return data, nil
	}
	r, err := open.verified(ctx, d)
	if err != nil {
		return nil, err
	}
	data, err := readDocument(r)
	if err == nil {
		t.documents.put(data)
	}
	return data, err
}

// candidates lists the variants below a manifest or an index.
func (t *tree) candidates(ctx context.Context, document []byte) (all []candidate, err error) {
	m, err := parseManifest(document)
	if err != nil {
		return nil, err
	}
	if m.Config != nil {
		only, err := t.candidate(ctx, m)
		return []candidate{only}, err
	}
	for _, d := range m.Manifests {
		found, err := t.entry(ctx, d)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// entry lists the variants of an entry of an index. It reads nothing if the entry names its platform.
func (t *tree) entry(ctx context.Context, d v1.Descriptor) ([]candidate, error) {
	switch {
	case !d.MediaType.IsImage() && !d.MediaType.IsIndex():
		return nil, nil
	case d.Platform != nil && d.MediaType.IsImage():
		load := func(ctx context.Context) (Variant, error) { return t.load(ctx, d) }
		return []candidate{{*d.Platform, load}}, nil
	case t.manifests == maxManifests:
		return nil, fmt.Errorf("its indexes list more than %d manifests without a platform", maxManifests)
	}
	t.manifests++
	document, err := t.read(ctx, t.store.manifest, d)
	if err != nil {
		return nil, err
	}
	return t.candidates(ctx, document)
}

// load returns the variant of an image's manifest.
func (t *tree) load(ctx context.Context, d v1.Descriptor) (Variant, error) {
	document, err := t.read(ctx, t.store.manifest, d)
	if err != nil {
		return Variant{}, fmt.Errorf("the manifest for %s: %w", d.Platform, err)
	}
	m, err := parseManifest(document)
	if err != nil {
		return Variant{}, err
	}
	c, err := t.candidate(ctx, m)
	if err != nil {
		return Variant{}, err
	}
	return c.load(ctx)
}

func (t *tree) candidate(ctx context.Context, m *manifest) (candidate, error) {
	if m.Config == nil || !m.Config.MediaType.IsConfig() {
		return candidate{}, errors.New("it is not a container image, but another kind of artifact")
	}
	data, err := t.read(ctx, t.store.blob, *m.Config)
	if err != nil {
		return candidate{}, fmt.Errorf("its configuration: %w", err)
	}
	c, err := parseConfig(data)
	if err != nil {
		return candidate{}, err
	}
	load := func(context.Context) (Variant, error) {
		return c.variant(len(m.Layers), func(i int) (Blob, error) { return t.layer(m.Layers[i]) })
	}
	return candidate{c.platform(), load}, nil
}

func (t *tree) layer(d v1.Descriptor) (Blob, error) {
	if strings.HasSuffix(string(d.MediaType), "+encrypted") {
		return Blob{}, errors.New("it is encrypted; decrypt the image with skopeo copy")
	}
	return newBlob(d, t.store.blob), checkDescriptor(d)
}

func newBlob(d v1.Descriptor, open opener) Blob {
	verified := func(ctx context.Context) (io.ReadCloser, error) { return open.verified(ctx, d) }
	return Blob{Digest: d.Digest.String(), Size: d.Size, Open: verified}
}
