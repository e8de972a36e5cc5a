package envtree

import (
	"archive/tar"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

// placeholder is the length of the path under which conda builds its packages. In a binary file, it pads
// the path that replaces that one with zeros.
const placeholder = 255

// Tree names the stored sets of an environment.
type Tree struct {
	Name   string   `json:"name"`
	Digest string   `json:"digest"` // names its entry in a node's cache
	Size   int64    `json:"size"`
	Sets   []string `json:"sets"` // their CIDs
}

// Unpack writes the files of one set, which r has as a tar file, into dir.
func Unpack(dir *os.Root, r io.Reader) error {
	archive := tar.NewReader(r)
	for {
		h, err := archive.Next()
		switch {
		case err == io.EOF: // Next does not wrap it
			_, err = io.Copy(io.Discard, r) // only the end of the stream shows that no file is missing
			return err
		case err != nil:
			return err
		case h.Typeflag == tar.TypeDir:
			err = dir.MkdirAll(h.Name, 0o755)
		case h.Typeflag == tar.TypeReg:
			err = unpackFile(dir, h, archive)
		default:
			err = fmt.Errorf("%s is neither a file nor a directory", h.Name)
		}
		if err != nil {
			return err
		}
	}
}

func unpackFile(dir *os.Root, h *tar.Header, content io.Reader) error {
	if err := dir.MkdirAll(filepath.Dir(h.Name), 0o755); err != nil {
		return err
	}
	f, err := dir.OpenFile(h.Name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644|fs.FileMode(h.Mode)&0o111)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return cmp.Or(err, f.Close())
}

// Relocate prepares the files of all sets in dir for the path final, and creates their links.
func Relocate(dir *os.Root, final string) error {
	manifest, err := dir.ReadFile(manifestName)
	if err != nil {
		return err
	}
	lines := strings.Split(string(manifest), "\n")
	move := relocation{from: []byte(lines[0]), to: []byte(final)}
	err = filepath.WalkDir(dir.Name(), func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() || d.Name() == manifestName {
			return err
		}
		return move.rewrite(path)
	})
	for links := lines[1:]; len(links) >= 2 && err == nil; links = links[2:] {
		err = link(dir, links[0], links[1])
	}
	return err
}

func link(dir *os.Root, target, name string) error {
	if !filepath.IsLocal(filepath.Join(filepath.Dir(name), target)) || filepath.IsAbs(target) {
		return fmt.Errorf("the link %q leads out of the environment", name)
	}
	if err := dir.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	return dir.Symlink(target, name)
}

// relocation replaces one path with another, as conda does when it installs a package.
type relocation struct{ from, to []byte }

func (r relocation) rewrite(path string) error {
	if len(r.from) == 0 {
		return nil
	}
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size() == 0 {
		return err
	}
	// A library may be larger than the task's memory.
	data, err := unix.Mmap(int(f.Fd()), 0, int(info.Size()), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return fmt.Errorf("reading %s: %w", path, err)
	}
	defer func() { _ = unix.Munmap(data) }()
	switch {
	case !bytes.Contains(data, r.from):
		return nil
	case bytes.IndexByte(data, 0) < 0:
		return os.WriteFile(path, r.replace(data), 0)
	case runtime.GOOS == "darwin": // which would reject the program's signature
		return nil
	}
	return r.patch(f, data)
}

// patch rewrites those strings of a binary file that conda has padded.
func (r relocation) patch(f io.WriterAt, data []byte) error {
	for offset := 0; ; {
		found := bytes.Index(data[offset:], r.from)
		if found < 0 {
			return nil
		}
		start := offset + found
		text, _, _ := bytes.Cut(data[start:], []byte{0})
		end := start + len(text)
		offset = len(data) - len(bytes.TrimLeft(data[end:], "\x00"))
		replaced := r.replace(text)
		padded := offset-end > placeholder-len(r.from)
		if !padded || len(replaced) >= offset-start {
			continue
		}
		field := make([]byte, max(len(replaced), len(text))+1)
		copy(field, replaced)
		if _, err := f.WriteAt(field, int64(start)); err != nil {
			return err
		}
	}
}

// replace returns a copy of text with the new path, except where the old one only starts a longer name.
func (r relocation) replace(text []byte) (replaced []byte) {
	for {
		before, after, found := bytes.Cut(text, r.from)
		replaced = append(replaced, before...)
		switch {
		case !found:
			return replaced
		case len(after) > 0 && continuesName(after[0]):
			replaced = append(replaced, r.from...)
		default:
			replaced = append(replaced, r.to...)
		}
		text = after
	}
}

func continuesName(c byte) bool {
	return strings.IndexByte("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-", c) >= 0
}
