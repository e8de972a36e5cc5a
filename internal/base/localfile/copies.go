package localfile

import (
	"archive/tar"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/meshnode/meshnode/internal/base/disk"
)

// copiesPrefix begins the name of a directory that Unpack creates.
const copiesPrefix = "meshnode-copies-"

// copyPrefix matches what CopyOf puts before the original path.
var copyPrefix = regexp.MustCompile(`^/(.*/)?` + copiesPrefix + `\d+/\d+/`)

// Source is something to copy.
type Source struct {
	Path     string // absolute and clean
	KeepLink bool   // Path is a symbolic link, which is not followed
}

// CopyOf returns where Unpack has put the source with the given index.
func CopyOf(dir string, index int, s Source) string {
	return filepath.Join(dir, strconv.Itoa(index), s.Path)
}

// Original reverses CopyOf. It returns any other name unchanged.
func Original(name string) string { return copyPrefix.ReplaceAllLiteralString(name, "/") }

// Pack writes files and directories to w as a tar file, with their modes and times. A source may also be
// a pipe or a device, which Pack reads to its end.
func Pack(w io.Writer, sources []Source) error {
	archive := tar.NewWriter(w)
	for i, s := range sources {
		stat := os.Stat
		if s.KeepLink {
			stat = os.Lstat
		}
		info, err := stat(s.Path)
		if err != nil {
			return err
		}
		if err := pack(archive, CopyOf("", i, s), s.Path, info); err != nil {
			return err
		}
	}
	return archive.Close()
}

func pack(archive *tar.Writer, name, local string, info fs.FileInfo) (err error) {
	h := &tar.Header{Name: name, Mode: int64(info.Mode().Perm()), ModTime: info.ModTime(), Format: tar.FormatPAX}
	switch info.Mode().Type() {
	case fs.ModeDir:
		h.Typeflag = tar.TypeDir
		return packDirectory(archive, h, local)
	case fs.ModeSymlink:
		h.Typeflag = tar.TypeSymlink
		if h.Linkname, err = os.Readlink(local); err != nil {
			return err
		}
		return archive.WriteHeader(h)
	}
	return packFile(archive, h, local, info)
}

func packDirectory(archive *tar.Writer, h *tar.Header, local string) error {
	entries, err := os.ReadDir(local)
	if err != nil {
		return err
	}
	if err := archive.WriteHeader(h); err != nil {
		return err
	}
	for _, e := range entries {
		below := filepath.Join(local, e.Name())
		if e.Type()&^(fs.ModeDir|fs.ModeSymlink) != 0 { // reading it might never end
			return fmt.Errorf("%s is not a file, a folder or a symbolic link; remove it, or copy its data to a file", below)
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		if err := pack(archive, path.Join(h.Name, e.Name()), below, info); err != nil {
			return err
		}
	}
	return nil
}

func packFile(archive *tar.Writer, h *tar.Header, local string, info fs.FileInfo) error {
	content, err := os.Open(local)
	if err != nil {
		return err
	}
	defer content.Close()
	h.Size = info.Size()
	if !disk.HasTrueSize(local, info) { // the header needs the size
		spool, err := os.CreateTemp("", "meshnode-")
		if err != nil {
			return err
		}
		defer spool.Close()
		_ = os.Remove(spool.Name()) // it stays readable
		if h.Size, err = io.Copy(spool, content); err != nil {
			return err
		}
		content = spool
	}
	if err := archive.WriteHeader(h); err != nil {
		return err
	}
	_, err = io.CopyN(archive, io.NewSectionReader(content, 0, h.Size), h.Size)
	if errors.Is(err, io.EOF) {
		return fmt.Errorf("%s became shorter while it was read; try again when nothing writes to it", local)
	}
	return err
}

// Unpack reads a tar file into a new directory in parent, and returns the directory's absolute path. It writes
// nothing outside that directory. Unless it fails, the caller must call Remove.
func Unpack(r io.Reader, parent string) (dir string, err error) {
	if parent, err = Abs(parent); err != nil {
		return "", err
	}
	if dir, err = os.MkdirTemp(parent, copiesPrefix); err != nil {
		return "", err
	}
	if err := unpack(tar.NewReader(r), dir); err != nil {
		Remove(dir)
		return "", err
	}
	return dir, nil
}

func unpack(archive *tar.Reader, dir string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	var directories []*tar.Header
	for {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		h.Name = path.Clean(h.Name) // that of a directory may end in a slash
		if err := unpackEntry(root, h, archive); err != nil {
			return err
		}
		if h.Typeflag == tar.TypeDir {
			directories = append(directories, h)
		}
	}
	for _, h := range slices.Backward(directories) { // last, because a mode may forbid writing
		if err := setAttributes(root, h); err != nil {
			return err
		}
	}
	return nil
}

func unpackEntry(root *os.Root, h *tar.Header, content io.Reader) error {
	if err := root.MkdirAll(path.Dir(h.Name), 0o700); err != nil {
		return err
	}
	switch h.Typeflag {
	case tar.TypeDir:
		return root.Mkdir(h.Name, 0o700)
	case tar.TypeSymlink:
		return root.Symlink(h.Linkname, h.Name)
	case tar.TypeReg:
		f, err := root.OpenFile(h.Name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		_, err = io.Copy(f, content)
		return cmp.Or(err, f.Close(), setAttributes(root, h))
	}
	return fmt.Errorf("%s is not a file, a folder or a symbolic link", h.Name)
}

// setAttributes sets an entry's mode and time. The entry stays readable for its owner.
func setAttributes(root *os.Root, h *tar.Header) error {
	mode := fs.FileMode(h.Mode).Perm() | 0o400
	if h.Typeflag == tar.TypeDir {
		mode |= 0o100
	}
	return cmp.Or(root.Chmod(h.Name, mode), root.Chtimes(h.Name, time.Time{}, h.ModTime))
}

// Remove removes a directory of Unpack, even if it has read-only directories. It is a temporary directory, so
// errors are ignored.
func Remove(dir string) {
	_ = filepath.WalkDir(dir, func(at string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() {
			_ = os.Chmod(at, 0o700)
		}
		return nil
	})
	_ = os.RemoveAll(dir)
}
