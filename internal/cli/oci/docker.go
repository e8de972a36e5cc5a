package oci

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/stream"
)

// saved is an image in the output of docker save. Config and Layers name members of the archive.
type saved struct {
	Config   string
	RepoTags []string
	Layers   []string
}

// openDockerArchive opens FILE[:NAME].
func openDockerArchive(ctx context.Context, text string) (_ *Image, err error) {
	file, selected := splitPath(text)
	a, err := openArchive(ctx, file)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = a.Close() // it was only read
		}
	}()
	all, err := listSaved(a)
	if err != nil {
		return nil, err
	}
	s, err := selectSaved(all, selected)
	if err != nil {
		return nil, err
	}
	c, id, err := s.readConfig(a)
	if err != nil {
		return nil, err
	}
	load := func(ctx context.Context) (Variant, error) { return s.variant(ctx, a, c) }
	return single(id, candidate{c.platform(), load}, a), nil
}

func listSaved(a *archive) (all []saved, err error) {
	data, err := readFile(a, "manifest.json")
	if errors.Is(err, fs.ErrNotExist) {
		return nil, cause.WithHint(errors.New("it is not the output of docker save, because it has no manifest.json"),
			"name an archive of an OCI layout as oci-archive:FILE; the output of docker export needs docker import first")
	} else if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(data, &all); err != nil {
		return nil, fmt.Errorf("its manifest.json is malformed: %w", err)
	}
	return all, nil
}

func selectSaved(all []saved, selected string) (saved, error) {
	isSelected := func(tag string) bool { return fullName(tag) == fullName(selected) }
	var names []string
	var matches []saved
	for _, s := range all {
		names = append(names, s.RepoTags...)
		if selected == "" || slices.ContainsFunc(s.RepoTags, isSelected) {
			matches = append(matches, s)
		}
	}
	if len(matches) != 1 {
		return saved{}, selectionError(selected, names, len(matches))
	}
	return matches[0], nil
}

// fullName adds the default registry and tag to a name.
func fullName(text string) string {
	tag, err := name.NewTag(text)
	if err != nil {
		return text
	}
	return tag.Name()
}

// readConfig returns the image's configuration and its ID.
func (s saved) readConfig(a *archive) (*config, v1.Hash, error) {
	data, err := readFile(a, s.Config)
	if err != nil {
		return nil, v1.Hash{}, err
	}
	id := digestOf(data)
	if named, ok := digestInName(s.Config); ok && named != id {
		return nil, id, fmt.Errorf("its configuration: %w", ErrDigest)
	}
	c, err := parseConfig(data)
	return c, id, err
}

func (s saved) variant(ctx context.Context, a *archive, c *config) (Variant, error) {
	return c.variant(len(s.Layers), func(i int) (Blob, error) {
		d, err := describeLayer(ctx, a, s.Layers[i], c.RootFS.DiffIDs[i])
		open := func(context.Context, v1.Descriptor) (io.ReadCloser, error) { return a.open(s.Layers[i]) }
		return newBlob(d, open), err
	})
}

// describeLayer returns the digest that a member must have. The archive lists only those of uncompressed layers.
func describeLayer(ctx context.Context, a *archive, member string, diffID v1.Hash) (v1.Descriptor, error) {
	content, err := a.section(member)
	if err != nil {
		return v1.Descriptor{}, err
	}
	d := v1.Descriptor{Digest: diffID, Size: content.Size()}
	if !startsWith(content, gzipMagic) && !startsWith(content, zstdMagic) {
		return d, checkDescriptor(d)
	}
	if named, ok := digestInName(member); ok {
		d.Digest = named
		return d, nil
	}
	h := sha256.New()
	_, err = io.Copy(stream.UntilDone(ctx, h.Write), content)
	d.Digest = sha256Digest(h.Sum(nil))
	return d, err
}

// digestInName returns the digest of a member that is also a blob of an OCI layout.
func digestInName(member string) (v1.Hash, bool) {
	text, isBlob := strings.CutPrefix(member, "blobs/sha256/")
	digest, err := v1.NewHash("sha256:" + text)
	return digest, isBlob && err == nil
}
