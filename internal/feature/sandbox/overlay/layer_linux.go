package overlay

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/feature/sandbox/pathset"
)

const remedy = "that needs Linux 5.11 with the module overlay (modprobe overlay), and the node's directory (--dir) " +
	"on a local file system such as ext4, XFS or Btrfs, and not on NFS or a container's own layer"

// Layer holds the additions of a draft in a directory that its user removes in the end, and that no confined
// command may write.
type Layer struct {
	Dir   string
	saved map[string]entry // nil unless Dir has exactly these
}

// Mount mounts a writable copy of a draft at dir. The writes go to new entries of the directory scratch. This
// takes CAP_SYS_ADMIN and CAP_DAC_OVERRIDE in the caller's namespaces.
func (l *Layer) Mount(d *Draft, dir, scratch string) error {
	if err := l.save(d.added); err != nil {
		return err
	}
	upper, work := filepath.Join(scratch, upperName), filepath.Join(scratch, workName)
	if err := errors.Join(os.Mkdir(upper, 0o755), os.Mkdir(work, 0o700)); err != nil {
		return err
	}
	var links []any // a path could hold commas and colons
	for _, path := range []string{l.Dir, d.image, upper, work} {
		f, err := os.OpenFile(path, unix.O_PATH|unix.O_DIRECTORY, 0)
		if err != nil {
			return err
		}
		defer f.Close()
		links = append(links, fmt.Sprintf("/proc/self/fd/%d", f.Fd()))
	}
	// Without volatile, each copied file would be synced, and so would the whole disk at the end.
	options := fmt.Sprintf("lowerdir=%s:%s,upperdir=%s,workdir=%s,userxattr,volatile", links...)
	if err := unix.Mount("overlay", dir, "overlay", unix.MS_NOSUID|unix.MS_NODEV, options); err != nil {
		return fmt.Errorf("cannot mount an overlay (%w); %s", err, remedy)
	}
	// The kernel creates these without permissions, which would keep the user from removing them.
	for _, inner := range InnerWorkDirs(scratch) {
		_ = os.Chmod(inner, 0o700)
	}
	return nil
}

// WriteDirs returns the directories that Mount creates in scratch. Only the overlay may change them while it is
// mounted.
func WriteDirs(scratch string) []string { return pathset.Below(scratch, upperName, workName) }

// RemoveWrites removes what Mount has created in scratch.
func RemoveWrites(scratch string) error {
	return errors.Join(os.RemoveAll(filepath.Join(scratch, upperName)), os.RemoveAll(filepath.Join(scratch, workName)))
}

// save makes the layer's directory hold the given entries.
func (l *Layer) save(entries map[string]entry) error {
	if maps.Equal(entries, l.saved) {
		return nil
	}
	l.saved = nil
	if err := cmp.Or(os.RemoveAll(l.Dir), os.Mkdir(l.Dir, 0o700)); err != nil {
		return err
	}
	for _, path := range slices.Sorted(maps.Keys(entries)) { // parents come first
		if parent := filepath.Dir(path); parent != "/" && !entries[parent].mode.IsDir() {
			return fmt.Errorf("%w: %s must be both a file and a directory", ErrConflict, parent)
		}
		if err := entries[path].create(filepath.Join(l.Dir, path)); err != nil {
			return err
		}
	}
	l.saved = entries
	return nil
}

func (e entry) create(local string) error {
	switch e.mode.Type() {
	case fs.ModeSymlink:
		return os.Symlink(e.content, local)
	case fs.ModeDir:
		if err := os.Mkdir(local, 0o700); err != nil {
			return err
		}
		if e.opaque {
			if err := unix.Setxattr(local, "user.overlay.opaque", []byte("y"), 0); err != nil {
				return fmt.Errorf("cannot set an extended attribute (%w); %s", err, remedy)
			}
		}
	default:
		if err := os.WriteFile(local, []byte(e.content), 0o600); err != nil {
			return err
		}
	}
	return os.Chmod(local, e.mode) // regardless of the umask
}
