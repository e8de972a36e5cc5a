//go:build linux && (amd64 || arm64)

package rootfs

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// View is a tree of mounts in which paths of the machine appear under their own names. Building it never
// follows a symbolic link, because an earlier command may have created one to widen a later command's access.
type View struct {
	Dir  string // where it is mounted
	root int    // a descriptor of dir
	// Backing, if set, is a view of which this one has read-only copies. Missing mount points are created there.
	Backing *View
	covered bool   // see CoverProc
	moves   []move // for an image, the mounts that are not inside others
}

// Mount makes source and everything that is mounted below it appear at target.
type Mount struct {
	Source, Target string
	Flags          uint64 // MOUNT_ATTR_*
	NoDevices      bool   // devices below source cannot be opened
}

// MountMemory mounts an empty file system on a directory.
func MountMemory(dir string) error {
	return os.NewSyscallError("mount", unix.Mount("tmpfs", dir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=755"))
}

// NewView returns an empty view at dir, whose parent must exist.
func NewView(dir string) (*View, error) {
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	if err := MountMemory(dir); err != nil {
		return nil, err
	}
	root, err := openExactly(unix.AT_FDCWD, dir)
	return &View{Dir: dir, root: root}, err
}

// Clone returns a view at dir with copies of v's mounts, and with v as its backing.
func (v *View) Clone(dir string) (*View, error) {
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	tree, err := unix.OpenTree(v.root, "", unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_RECURSIVE|unix.AT_EMPTY_PATH)
	if err != nil {
		return nil, os.NewSyscallError("open_tree", err)
	}
	if err := unix.MoveMount(tree, "", unix.AT_FDCWD, dir, unix.MOVE_MOUNT_F_EMPTY_PATH); err != nil {
		_ = unix.Close(tree)
		return nil, os.NewSyscallError("move_mount", err)
	}
	return &View{Dir: dir, root: tree, Backing: v}, nil
}

// openExactly opens a path with O_PATH, and follows no link. If its last element is one, it opens that.
func openExactly(dir int, path string) (int, error) {
	return unix.Openat2(dir, path, &unix.OpenHow{Flags: unix.O_PATH | unix.O_NOFOLLOW | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_SYMLINKS})
}

// MountID returns the ID of the mount that holds a path below dir, or dir itself if the path is empty.
func MountID(dir int, path string) (uint64, error) {
	var st unix.Statx_t
	err := unix.Statx(dir, path, unix.AT_EMPTY_PATH|unix.AT_SYMLINK_NOFOLLOW, unix.STATX_MNT_ID, &st)
	return st.Mnt_id, os.NewSyscallError("statx", err)
}

// OpenGranted opens a path of a policy and returns its type. The descriptor is -1 if the path grants nothing.
func OpenGranted(path string) (fd int, kind uint32, err error) {
	switch fd, err = openExactly(unix.AT_FDCWD, path); err {
	case nil:
	case unix.ENOENT, unix.ENOTDIR, unix.ELOOP, unix.EACCES:
		return -1, 0, nil
	default:
		return -1, 0, err
	}
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		_ = unix.Close(fd)
		return -1, 0, err
	}
	return fd, st.Mode & unix.S_IFMT, nil
}

// Add makes a mount. A source that is a symbolic link is copied instead, and a missing one is skipped.
func (v *View) Add(m Mount) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("mounting %s: %w", m.Target, err)
		}
	}()
	source, kind, err := OpenGranted(m.Source)
	if source < 0 {
		return err
	}
	defer unix.Close(source)
	create := func(dir int, name string) error { return unix.Mknodat(dir, name, unix.S_IFREG, 0) }
	// Mounts that the machine makes later would not be read-only, so they must not propagate.
	attributes := unix.MountAttr{Attr_set: m.Flags | unix.MOUNT_ATTR_NOSUID, Propagation: unix.MS_PRIVATE}
	switch kind {
	case unix.S_IFLNK:
		if target, err := os.Readlink(m.Source); err == nil {
			return v.Link(m.Target, target)
		}
		return nil // it has just been removed
	case unix.S_IFDIR:
		create = makeDir
		if m.NoDevices {
			attributes.Attr_set |= unix.MOUNT_ATTR_NODEV
		}
	}
	tree, err := unix.OpenTree(source, "", unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_RECURSIVE|unix.AT_EMPTY_PATH)
	if err != nil {
		return err
	}
	defer unix.Close(tree)
	if err := unix.MountSetattr(tree, "", unix.AT_RECURSIVE|unix.AT_EMPTY_PATH, &attributes); err != nil {
		return err
	}
	point, err := v.ensure(m.Target, create)
	if err != nil {
		return err
	}
	defer unix.Close(point)
	return unix.MoveMount(tree, "", point, "", unix.MOVE_MOUNT_F_EMPTY_PATH|unix.MOVE_MOUNT_T_EMPTY_PATH)
}

func makeDir(dir int, name string) error { return unix.Mkdirat(dir, name, 0o755) }

// Link creates a symbolic link, unless the path exists.
func (v *View) Link(path, target string) error {
	fd, err := v.ensure(path, func(dir int, name string) error { return unix.Symlinkat(target, dir, name) })
	if err != nil {
		return err
	}
	return unix.Close(fd)
}

// ensure opens a path in the view. If it is missing, ensure creates its parents and calls create.
func (v *View) ensure(path string, create func(dir int, name string) error) (int, error) {
	if fd, err := openExactly(v.root, "."+path); err != unix.ENOENT {
		return fd, err
	}
	parent, err := v.ensure(filepath.Dir(path), makeDir)
	if err != nil {
		return -1, err
	}
	defer unix.Close(parent)
	if err = create(parent, filepath.Base(path)); err == unix.EROFS {
		for backing := v.Backing; backing != nil; backing = backing.Backing { // the parent may be a copy of any
			if fd, failed := backing.ensure(path, create); failed == nil {
				err = unix.Close(fd)
			}
		}
	}
	if err != nil {
		return -1, err
	}
	return openExactly(v.root, "."+path)
}

// Seal makes the directories that hold the mount points read-only.
func (v *View) Seal() error {
	return unix.MountSetattr(v.root, "", unix.AT_EMPTY_PATH, &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY})
}

// CoverProc hides /proc, or shows it again. A nil view changes nothing.
func (v *View) CoverProc(cover bool) (err error) {
	switch {
	case v == nil || v.covered == cover:
		return nil
	case cover:
		err = MountMemory(v.Dir + "/proc")
	default:
		err = unix.Unmount(v.Dir+"/proc", unix.MNT_DETACH)
	}
	if err == nil {
		v.covered = cover
	}
	return err
}

// Enter makes the view the root directory of the calling thread. Only a capability could undo that. A nil view
// changes nothing.
func (v *View) Enter() error {
	if v == nil {
		return nil
	}
	if err := unix.Unshare(unix.CLONE_FS); err != nil {
		return os.NewSyscallError("unshare", err)
	}
	return os.NewSyscallError("chroot", cmp.Or(unix.Chroot(v.Dir), unix.Chdir("/")))
}

// Close unmounts the view, which may be nil.
func (v *View) Close() {
	if v != nil {
		_ = unix.Close(v.root)
		for unix.Unmount(v.Dir, unix.MNT_DETACH) == nil { // a shadow may cover it
		}
	}
}
