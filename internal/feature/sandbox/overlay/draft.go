package overlay

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/meshnode/meshnode/internal/feature/sandbox/pathset"
)

// KernelDirs start as empty directories, whatever the image has there.
var KernelDirs = []string{"/dev", "/proc", "/sys"}

// maxPath limits a resolved path, because the time to add one grows with the cube of its depth.
const maxPath = 2048

// maxName is the longest name that file systems take.
const maxName = 255

// pathFaults are the errors that the entries on a path cause.
var pathFaults = []syscall.Errno{syscall.ELOOP, syscall.ENOENT, syscall.ENOTDIR, syscall.ENAMETOOLONG}

// ErrConflict means that an image's links or files leave no place for what a command needs. That is the image's
// fault, and not the node's.
var ErrConflict = errors.New("its links or files conflict with the node's mounts")

// Draft is an image and the entries that are added to it.
type Draft struct {
	image string
	added map[string]entry // by path without links; it has the parents of each, except for "/"
}

// entry is a directory, a regular file or a link.
type entry struct {
	mode    fs.FileMode
	content string // of a file, or the target of a link
	opaque  bool   // it hides all that the image has at and below its path
}

// NewDraft returns a draft for the image in a local directory.
func NewDraft(image string) *Draft {
	d := &Draft{image: image, added: map[string]entry{}}
	for _, path := range KernelDirs {
		d.added[path] = entry{mode: fs.ModeDir | 0o755, opaque: true}
	}
	return d
}

// Resolve returns a path without its links. The result need not exist. It fails with ErrConflict, or with an error
// of the disk.
func (d *Draft) Resolve(path string) (string, error) {
	_, target, err := pathset.ResolveWith(d.readlink, path)
	isTooLong := func(name string) bool { return len(name) > maxName }
	if len(target) > maxPath || slices.ContainsFunc(strings.Split(target, "/"), isTooLong) {
		err = &fs.PathError{Op: "resolve", Path: path, Err: syscall.ENAMETOOLONG}
	}
	if errno, _ := errors.AsType[syscall.Errno](err); slices.Contains(pathFaults, errno) {
		return "", fmt.Errorf("%w: %w", ErrConflict, err)
	}
	return target, err
}

func (d *Draft) readlink(path string) (string, error) {
	if e, isAdded := d.added[path]; isAdded && e.mode.Type() == fs.ModeSymlink {
		return e.content, nil
	} else if isAdded {
		return "", syscall.EINVAL
	}
	if parent, isAdded := d.added[filepath.Dir(path)]; isAdded && !parent.mode.IsDir() {
		return "", syscall.ENOTDIR
	}
	if d.hides(path) {
		return "", syscall.ENOENT
	}
	return os.Readlink(filepath.Join(d.image, path))
}

// hides reports whether the image's entry at a resolved path is invisible.
func (d *Draft) hides(path string) bool {
	for ; path != "/"; path = filepath.Dir(path) {
		if d.added[path].opaque {
			return true
		}
	}
	return false
}

// mode returns the mode of a resolved path, and whether it exists.
func (d *Draft) mode(path string) (_ fs.FileMode, exists bool) {
	if e, isAdded := d.added[path]; isAdded {
		return e.mode, true
	}
	if d.hides(path) {
		return 0, false
	}
	info, err := os.Lstat(filepath.Join(d.image, path))
	if err != nil {
		return 0, false
	}
	return info.Mode(), true
}

// IsVacant reports whether a resolved path is missing or an empty directory.
func (d *Draft) IsVacant(path string) bool {
	if mode, exists := d.mode(path); !exists || !mode.IsDir() {
		return !exists
	}
	for added := range d.added {
		if filepath.Dir(added) == path {
			return false
		}
	}
	if d.hides(path) {
		return true
	}
	dir, err := os.Open(filepath.Join(d.image, path))
	if err != nil {
		return false
	}
	defer dir.Close()
	_, err = dir.Readdirnames(1)
	return errors.Is(err, io.EOF)
}

// MakeDir adds a directory, unless its path exists. It lets the owner write to an existing one: Fedora's /root has
// the mode 550, which only a privileged root can ignore.
func (d *Draft) MakeDir(path string) error {
	target, err := d.Resolve(path)
	if err != nil {
		return err
	}
	switch mode, exists := d.mode(target); {
	case !exists:
		d.MakeMountPoint(target, true)
	case mode.IsDir() && mode&0o700 != 0o700 && target != "/":
		d.put(target, entry{mode: mode | 0o700})
	}
	return nil
}

// MakeMountPoint puts a directory or a file at a resolved path, in the place of an entry of the other kind.
func (d *Draft) MakeMountPoint(path string, isDir bool) {
	switch mode, exists := d.mode(path); {
	case exists && mode.IsDir() == isDir:
	case isDir:
		d.put(path, entry{mode: fs.ModeDir | 0o755, opaque: true})
	default:
		d.put(path, entry{mode: 0o644, opaque: true})
	}
}

// MakeLink puts a symbolic link at a resolved path.
func (d *Draft) MakeLink(path, target string) {
	d.put(path, entry{mode: fs.ModeSymlink, content: target, opaque: true})
}

// replace puts a file in the place of whatever is at path, even a link.
func (d *Draft) replace(path string, content []byte) error {
	dir, err := d.Resolve(filepath.Dir(path))
	if err == nil {
		d.put(filepath.Join(dir, filepath.Base(path)), entry{mode: 0o644, content: string(content), opaque: true})
	}
	return err
}

// put adds an entry and its parents. A parent takes precedence over the image's, so it has the mode of that.
// All users can pass through it, because the node's directory is often below /root.
func (d *Draft) put(path string, e entry) {
	if dir := filepath.Dir(path); dir != "/" {
		parent := entry{mode: fs.ModeDir | 0o755, opaque: true}
		if mode, exists := d.mode(dir); exists && mode.IsDir() {
			parent = entry{mode: mode | 0o711, opaque: d.added[dir].opaque}
		}
		d.put(dir, parent)
	}
	d.added[path] = e
}
