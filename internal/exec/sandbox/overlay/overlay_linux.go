package overlay

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/exec/sandbox/pathset"
)

// KernelDirs are empty directories in every tree, whatever the image has there.
var KernelDirs = []string{"/dev", "/proc", "/sys"}

const remedy = "that needs Linux 5.11 with the module overlay (modprobe overlay), and the node's directory (--dir) " +
	"on a local file system such as ext4, XFS or Btrfs, and not on NFS or a container's own layer"

// Tree is the local path of a mounted copy.
type Tree string

// Mount mounts a copy of the directory image at dir. Its changes go to scratch, which must not exist, and which
// the caller removes afterward. This takes CAP_SYS_ADMIN and CAP_DAC_OVERRIDE in the caller's namespaces.
func Mount(image, scratch, dir string) (Tree, error) {
	upper, work := filepath.Join(scratch, "upper"), filepath.Join(scratch, "work")
	if err := errors.Join(os.Mkdir(scratch, 0o700), os.Mkdir(upper, 0o755), os.Mkdir(work, 0o700)); err != nil {
		return "", err
	}
	for _, path := range pathset.Below(upper, KernelDirs...) {
		if err := os.Mkdir(path, 0o755); err != nil {
			return "", err
		}
		if err := unix.Setxattr(path, "user.overlay.opaque", []byte("y"), 0); err != nil {
			return "", fmt.Errorf("cannot set an extended attribute (%w); %s", err, remedy)
		}
	}
	// Without volatile, each copied file would be synced, and so would the whole disk at the end.
	options := "userxattr,volatile"
	for option, path := range map[string]string{"lowerdir": image, "upperdir": upper, "workdir": work} {
		f, err := os.OpenFile(path, unix.O_PATH|unix.O_DIRECTORY, 0) // a path could hold commas and colons
		if err != nil {
			return "", err
		}
		defer f.Close()
		options += fmt.Sprintf(",%s=/proc/self/fd/%d", option, f.Fd())
	}
	if err := unix.Mount("overlay", dir, "overlay", unix.MS_NOSUID|unix.MS_NODEV, options); err != nil {
		return "", fmt.Errorf("cannot mount an overlay (%w); %s", err, remedy)
	}
	// The kernel creates it without permissions, which would keep the caller from removing it.
	_ = os.Chmod(filepath.Join(work, "work"), 0o700)
	return Tree(dir), nil
}

func (t Tree) local(path string) string { return filepath.Join(string(t), path) }

// Resolve returns a path of the tree without its links. The result need not exist.
func (t Tree) Resolve(path string) (string, error) {
	_, target, err := pathset.ResolveIn(string(t), path)
	return target, err
}

// IsVacant reports whether a resolved path is missing or an empty directory.
func (t Tree) IsVacant(path string) bool {
	dir, err := os.OpenFile(t.local(path), os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	defer dir.Close()
	_, err = dir.Readdirnames(1)
	return errors.Is(err, io.EOF)
}

// MakeDir creates a directory and its parents, unless it exists.
func (t Tree) MakeDir(path string) error {
	target, err := t.Resolve(path)
	if err != nil {
		return err
	}
	return os.MkdirAll(t.local(target), 0o755)
}

// MakeMountPoint puts a directory or a file at a resolved path. It removes an entry of the other kind.
func (t Tree) MakeMountPoint(path string, isDir bool) error {
	local := t.local(path)
	if info, err := os.Lstat(local); err == nil {
		if info.IsDir() == isDir {
			return nil
		}
		if err := os.RemoveAll(local); err != nil {
			return err
		}
	}
	if isDir {
		return os.MkdirAll(local, 0o755)
	}
	return t.replace(path, nil)
}

// replace writes a new file in the place of whatever is at path, even a link.
func (t Tree) replace(path string, content []byte) error {
	dir, err := t.Resolve(filepath.Dir(path))
	if err != nil {
		return err
	}
	local := t.local(filepath.Join(dir, filepath.Base(path)))
	if err := os.MkdirAll(filepath.Dir(local), 0o755); err != nil {
		return err
	}
	if err := os.RemoveAll(local); err != nil {
		return err
	}
	return os.WriteFile(local, content, 0o644)
}
