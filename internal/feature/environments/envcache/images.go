package envcache

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// An image is an entry of hard links to the files of other entries, its layers. Each file counts once,
// for its layer, so a layer must outlive its images. The node therefore locks an image together with
// its layers, and marks them as used after it. Eviction then reaches an image first.

// Names of the entries that the node installs. Their version is the image's reference.
const (
	ImageName = "image"
	LayerName = "image-layer"
)

func (p Package) isImage() bool { return len(p.Layers) > 0 }

// Held is an entry that stays in the cache until it is closed.
type Held struct {
	Dir  string
	lock *os.File
}

// Close lets the entry be removed.
func (h *Held) Close() { _ = h.lock.Close() } // it was only read

// Touch marks the entry as used.
func (h *Held) Touch() { touch(h.Dir) }

// Use locks an entry that Install has made. It returns nil if the entry is missing or damaged.
func (c Cache) Use(digest string) *Held {
	path := c.path("", digest)
	if lock := use(path); lock != nil {
		return &Held{Dir: path, lock: lock}
	}
	return nil
}

// Install locks an entry of the node's own cache. If the cache lacks it, fill writes it into a directory,
// and returns its size. The caller must call Trim afterward, and should call Flush.
func (c Cache) Install(p Package, fill func(dir string) (bytes int64, err error)) (*Held, error) {
	if !digestPattern.MatchString(p.Digest) {
		return nil, fmt.Errorf("%q is not a digest", p.Digest)
	}
	lock, err := obtain(c.path("", p.Digest), func(entry string) (err error) {
		if err := os.Mkdir(entry, 0o700); err != nil {
			return err
		}
		d := description{Name: p.Name, Version: p.Version, Files: []string{}, Layers: p.Layers, Boot: currentBoot()}
		if d.Bytes, err = fill(entry); err != nil {
			return err
		}
		return errors.Join(d.write(entry), os.WriteFile(filepath.Join(entry, flushedName), nil, 0o600))
	})
	if err != nil {
		return nil, err
	}
	return &Held{Dir: c.path("", p.Digest), lock: lock}, nil
}

// RemoveWithLayers is like Remove, but also removes the layers that no other image has. It takes a package
// from List, and returns the bytes that it has freed. The caller must call FreePooled after the last.
func (c Cache) RemoveWithLayers(p Package) (freed int64, err error) {
	if !p.isImage() {
		return p.Bytes - p.pooled, c.Remove(p)
	}
	freed = readDescription(c.path("", p.Digest)).Bytes
	if err := c.Remove(p); err != nil {
		return 0, err
	}
	remaining, err := c.List()
	for _, layer := range remaining {
		if layer.Sandbox != "" || !slices.Contains(p.Layers, layer.Digest) {
			continue
		}
		switch failed := c.Remove(layer); {
		case failed == nil:
			freed += layer.Bytes
		case !errors.Is(failed, ErrInUse): // otherwise an image that is being installed has it
			err = errors.Join(err, failed)
		}
	}
	return freed, err
}

// foldLayers adds the sizes of layers to their images, and leaves those layers out.
func foldLayers(packages []Package) []Package {
	sizes, folded := map[string]int64{}, map[string]bool{}
	for _, p := range packages {
		if p.Sandbox == "" {
			sizes[p.Digest] = p.Bytes
		}
	}
	for i := range packages {
		for _, layer := range packages[i].Layers {
			packages[i].Bytes += sizes[layer]
			folded[layer] = true
		}
	}
	return slices.DeleteFunc(packages, func(p Package) bool { return p.Sandbox == "" && folded[p.Digest] })
}
