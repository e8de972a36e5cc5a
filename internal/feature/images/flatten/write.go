package flatten

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/feature/images/layer"
)

// writer writes a tree to the disk.
type writer struct {
	objects []int // for each layer, the descriptor of the directory with its objects
	size    int64
}

// write creates the directory at, and returns the space that the tree's directories take.
func write(ctx context.Context, root *node, layers []string, at string) (size int64, err error) {
	w := &writer{}
	for _, dir := range layers {
		objects, err := os.Open(filepath.Join(dir, layer.ObjectsDir))
		if err != nil {
			return 0, err
		}
		defer objects.Close()
		w.objects = append(w.objects, int(objects.Fd()))
	}
	if err := w.writeDir(ctx, unix.AT_FDCWD, at, root); err != nil {
		return 0, err
	}
	return w.size, nil
}

// writeDir creates a directory with all that is below it. It sets the mode last, because that may deny
// the owner access.
func (w *writer) writeDir(ctx context.Context, parent int, name string, dir *node) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := unix.Mkdirat(parent, name, 0o700); err != nil {
		return pathError("mkdir", name, err)
	}
	fd, err := unix.Openat(parent, name, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return pathError("open", name, err)
	}
	defer unix.Close(fd)
	w.size += layer.BlockSize
	for childName, child := range dir.children {
		if err := w.writeEntry(ctx, fd, childName, child); err != nil {
			return err
		}
	}
	if err := unix.UtimesNanoAt(parent, name, layer.Times(dir.seconds, dir.nanos), unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return pathError("utimensat", name, err)
	}
	return pathError("chmod", name, unix.Fchmod(fd, dir.mode))
}

func (w *writer) writeEntry(ctx context.Context, parent int, name string, n *node) error {
	if n.isDir() {
		return w.writeDir(ctx, parent, name, n)
	}
	// Without AT_SYMLINK_FOLLOW, an object that is a symbolic link is itself linked.
	return pathError("link", name, unix.Linkat(w.objects[n.layer], layer.ObjectName(n.object), parent, name, 0))
}

func pathError(op, name string, err error) error {
	if err == nil {
		return nil
	}
	return &fs.PathError{Op: op, Path: name, Err: err}
}
