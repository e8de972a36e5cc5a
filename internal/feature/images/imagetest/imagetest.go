// Package imagetest builds the layers of container images for tests, and describes unpacked trees. All
// functions are safe for concurrent use.
package imagetest

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// Entry is an entry of a layer.
type Entry struct {
	tar.Header
	Content string
}

// Time is the modification time of entries, unless At changes it.
var Time = time.Unix(1_700_000_000, 0)

// Of returns an entry of any type.
func Of(kind byte, name string, mode int64) Entry {
	return Entry{Typeflag: kind, Name: name, Mode: mode, ModTime: Time, Format: tar.FormatPAX}
}

// Dir returns a directory.
func Dir(name string, mode int64) Entry { return Of(tar.TypeDir, name, mode) }

// File returns a regular file.
func File(name string, mode int64, content string) Entry {
	e := Of(tar.TypeReg, name, mode)
	e.Content = content
	e.Size = int64(len(content))
	return e
}

// Symlink returns a symbolic link.
func Symlink(name, target string) Entry {
	e := Of(tar.TypeSymlink, name, 0o777)
	e.Linkname = target
	return e
}

// HardLink returns a hard link.
func HardLink(name, target string) Entry {
	e := Of(tar.TypeLink, name, 0)
	e.Linkname = target
	return e
}

// At returns the entry with another modification time.
func (e Entry) At(t time.Time) Entry {
	e.ModTime = t
	return e
}

// Layer is a blob and the digest of the archive in it.
type Layer struct {
	Blob   []byte
	DiffID string
}

// Plain returns the layer whose blob is an archive.
func Plain(archive []byte) Layer {
	return Layer{Blob: archive, DiffID: fmt.Sprintf("sha256:%x", sha256.Sum256(archive))}
}

// Tar returns an uncompressed layer. It panics if no archive can hold one of the entries.
func Tar(entries ...Entry) Layer {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, e := range entries {
		if err := w.WriteHeader(&e.Header); err != nil {
			panic(err)
		}
		_, _ = w.Write([]byte(e.Content)) // Close reports a wrong size
	}
	if err := w.Close(); err != nil {
		panic(err)
	}
	return Plain(archive.Bytes())
}

// Gzip returns the layer compressed with gzip.
func (l Layer) Gzip() Layer {
	var blob bytes.Buffer
	w := gzip.NewWriter(&blob)
	_, _ = w.Write(l.Blob) // a buffer never fails
	_ = w.Close()
	return Layer{Blob: blob.Bytes(), DiffID: l.DiffID}
}

// Zstd returns the layer compressed with zstd.
func (l Layer) Zstd() Layer {
	w, _ := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest)) // the options are valid
	return Layer{Blob: w.EncodeAll(l.Blob, nil), DiffID: l.DiffID}
}

// Item describes a path of a tree.
type Item struct {
	Mode fs.FileMode
	Time time.Time
	// Content is a link's target or a file's content, or the digest of more than 64 bytes.
	Content string
	// SameAs is the first path of the tree with the same inode, unless that is this one.
	SameAs string
}

// Describe returns the paths of a tree, with "." for its root. It grants itself access to those that deny it.
func Describe(t testing.TB, root string) map[string]Item {
	t.Helper()
	items, inodes := map[string]Item{}, map[uint64]string{}
	err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := os.Lstat(path)
		if err != nil {
			return err
		}
		name, _ := filepath.Rel(root, path) // it is below root
		inode := info.Sys().(*syscall.Stat_t).Ino
		item := Item{Mode: info.Mode(), Time: info.ModTime(), SameAs: inodes[inode]}
		if item.SameAs == "" {
			inodes[inode] = name
		}
		item.Content, err = contentOf(path, info.Mode())
		items[name] = item
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return items
}

func contentOf(path string, mode fs.FileMode) (string, error) {
	switch {
	case mode&fs.ModeSymlink != 0:
		return os.Readlink(path)
	case mode.IsDir():
		return "", os.Chmod(path, mode|0o700)
	case !mode.IsRegular():
		return "", nil
	}
	if err := os.Chmod(path, mode|0o400); err != nil {
		return "", err
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	if len(content) > 64 {
		content = fmt.Appendf(nil, "%x", sha256.Sum256(content))
	}
	return string(content), os.Chmod(path, mode) // the file may have other names
}
