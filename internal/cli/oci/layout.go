package oci

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
)

const (
	// nameAnnotation holds the name of an entry of a layout, which is usually only a tag.
	nameAnnotation = "org.opencontainers.image.ref.name"
	// maxNamed bounds the images that an error names.
	maxNamed = 10
)

// files is a directory or an archive.
type files interface {
	io.Closer
	open(name string) (io.ReadCloser, error)
}

type directory string

func openDirectory(_ context.Context, dir string) (files, error) {
	info, err := os.Stat(dir)
	if err == nil && !info.IsDir() {
		err = fmt.Errorf("%s is not a directory; name an archive as oci-archive:FILE or docker-archive:FILE", dir)
	}
	return directory(dir), err
}

func (d directory) open(name string) (io.ReadCloser, error) {
	return os.Open(filepath.Join(string(d), name))
}

func (directory) Close() error { return nil }

// readFile reads a document that no digest names.
func readFile(f files, name string) ([]byte, error) {
	r, err := f.open(name)
	if err != nil {
		return nil, err
	}
	return readDocument(r)
}

// layout is the store of an OCI image layout.
type layout struct{ files }

func (l layout) manifest(ctx context.Context, d v1.Descriptor) (io.ReadCloser, error) {
	return l.blob(ctx, d)
}

func (l layout) blob(_ context.Context, d v1.Descriptor) (io.ReadCloser, error) {
	return l.open(path.Join("blobs", d.Digest.Algorithm, d.Digest.Hex))
}

// openLayout opens PATH[:NAME].
func openLayout(ctx context.Context, text string, open func(context.Context, string) (files, error)) (*Image, error) {
	place, selected := splitPath(text)
	f, err := open(ctx, place)
	if err != nil {
		return nil, err
	}
	root, err := layout{f}.root(ctx, selected)
	if err != nil {
		_ = f.Close() // it was only read
		return nil, err
	}
	return fromStore(layout{f}, "", root, f), nil
}

// root returns the manifest or index with a name, or the only one.
func (l layout) root(ctx context.Context, selected string) ([]byte, error) {
	document, err := readFile(l, "index.json")
	if errors.Is(err, fs.ErrNotExist) {
		return nil, cause.WithHint(errors.New("it is not an OCI layout, because it has no index.json"),
			"name the output of docker save as docker-archive:FILE")
	} else if err != nil {
		return nil, err
	}
	index, err := parseManifest(document)
	if err != nil {
		return nil, err
	}
	var names []string
	var matches []v1.Descriptor
	for _, d := range index.Manifests {
		name := d.Annotations[nameAnnotation]
		if name != "" {
			names = append(names, name)
		}
		isKnown := slices.ContainsFunc(matches, func(other v1.Descriptor) bool { return other.Digest == d.Digest })
		if (selected == "" || selected == name) && !isKnown {
			matches = append(matches, d)
		}
	}
	switch {
	case len(matches) == 1:
		return (&tree{store: l}).read(ctx, l.manifest, matches[0])
	case len(matches) > 1 && len(names) == 0: // they are the platforms of one image
		return document, nil
	}
	return nil, selectionError(selected, names, len(matches))
}

// selectionError describes a name that does not select exactly one of the images in a layout or an archive.
func selectionError(selected string, names []string, matches int) error {
	err := fmt.Errorf("it holds %d images", matches)
	if selected != "" {
		err = fmt.Errorf("it holds %d images named %s", matches, selected)
	}
	if len(names) == 0 {
		return cause.WithHint(err, "save the image again, alone, and pass only the path")
	}
	return cause.WithHint(err, fmt.Sprintf("after the path, write a colon and one of %q", quantity.JoinUpTo(names, ", ", maxNamed)))
}
