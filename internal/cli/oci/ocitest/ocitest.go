// Package ocitest builds container images for tests, and serves them as layouts, archives and registries.
//
// A Registry is safe for concurrent use.
package ocitest

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const mediaPrefix = "application/vnd.oci.image."

type object = map[string]any

// Image is an image for one platform.
type Image struct {
	OS, Arch, Variant    string
	Layers               [][]byte // tar files
	Env, Entrypoint, Cmd []string
	WorkDir              string
}

// Digest returns the digest of some content.
func Digest(data []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(data)) }

// Gzip compresses data, always to the same bytes.
func Gzip(data []byte) []byte {
	var b bytes.Buffer
	w, _ := gzip.NewWriterLevel(&b, gzip.BestSpeed) // none of these calls can fail
	_, _ = w.Write(data)
	_ = w.Close()
	return b.Bytes()
}

// Tar returns an archive of executable files.
func Tar(files map[string][]byte) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		_ = w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(files[name]))}) // the reader would fail
		_, _ = w.Write(files[name])
	}
	_ = w.Close()
	return b.Bytes()
}

func encode(v any) []byte {
	data, _ := json.Marshal(v) // it has only strings and numbers
	return data
}

// Config returns the image's configuration, whose digest is its ID.
func (i Image) Config() []byte {
	var diffIDs []string
	for _, layer := range i.Layers {
		diffIDs = append(diffIDs, Digest(layer))
	}
	return encode(object{
		"os": i.OS, "architecture": i.Arch, "variant": i.Variant, "rootfs": object{"type": "layers", "diff_ids": diffIDs},
		"config": object{"Env": i.Env, "Entrypoint": i.Entrypoint, "Cmd": i.Cmd, "WorkingDir": i.WorkDir},
	})
}

// Saved returns the members of the archive that docker save writes for the image.
func (i Image) Saved(tags ...string) map[string][]byte {
	files := map[string][]byte{"config.json": i.Config()}
	var names []string
	for n, layer := range i.Layers {
		names = append(names, fmt.Sprint(n, "/layer.tar"))
		files[names[n]] = layer
	}
	files["manifest.json"] = encode([]object{{"Config": "config.json", "RepoTags": tags, "Layers": names}})
	return files
}

// Blobs holds content by digest.
type Blobs map[string][]byte

// Add stores an image with compressed layers, or an index of several. It returns the descriptor.
func (b Blobs) Add(images ...Image) map[string]any {
	var manifests []object
	for _, i := range images {
		var layers []object
		for _, layer := range i.Layers {
			layers = append(layers, b.put("layer.v1.tar+gzip", Gzip(layer)))
		}
		d := b.put("manifest.v1+json", encode(object{"schemaVersion": 2, "config": b.put("config.v1+json", i.Config()), "layers": layers}))
		if len(images) == 1 {
			return d
		}
		d["platform"] = object{"os": i.OS, "architecture": i.Arch, "variant": i.Variant}
		manifests = append(manifests, d)
	}
	return b.put("index.v1+json", encode(object{"schemaVersion": 2, "manifests": manifests}))
}

func (b Blobs) put(kind string, data []byte) object {
	b[Digest(data)] = data
	return object{"mediaType": mediaPrefix + kind, "digest": Digest(data), "size": len(data)}
}

// Layout returns the files of an OCI layout with images under their tags.
func Layout(tagged map[string]Image) map[string][]byte {
	blobs, files := Blobs{}, map[string][]byte{}
	var manifests []object
	for _, tag := range slices.Sorted(maps.Keys(tagged)) {
		d := blobs.Add(tagged[tag])
		d["annotations"] = object{"org.opencontainers.image.ref.name": tag}
		manifests = append(manifests, d)
	}
	for digest, data := range blobs {
		files["blobs/"+strings.Replace(digest, ":", "/", 1)] = data
	}
	files["index.json"] = encode(object{"schemaVersion": 2, "manifests": manifests})
	return files
}

// Write writes files to a new directory, and returns it.
func Write(t testing.TB, files map[string][]byte) string {
	t.Helper()
	dir := t.TempDir()
	for name, data := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, data, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}
