//go:build linux && (amd64 || arm64)

package rootfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/sandbox/pathset"
)

// A place needs a mount point, which must not be created on the machine's disk. If its deepest existing parent
// is the machine's, a shadow covers that parent: a staged directory in which each of its entries is mounted.

// maxShadowed bounds the entries of a shadow, each of which takes a mount.
const maxShadowed = 4096

// makeEntry creates the parents of target below the directory existing, and then calls create for it.
func (g *Grafter) makeEntry(existing, target string, create func(local string) error) error {
	dir, isOwn := g.openInMountOf(existing, g.Own)
	if !isOwn {
		if err := g.shadow(existing); err != nil {
			return err
		}
		if dir, isOwn = g.openInMountOf(existing, g.Own); !isOwn {
			return fmt.Errorf("%s has moved", existing)
		}
	}
	defer unix.Close(dir)
	missing, _ := shellcmd.Below(target, existing)
	// In a directory that tasks share, another could replace a parent of existing with a link at any time.
	path, local := existing, fmt.Sprintf("/proc/self/fd/%d", dir)
	for name := range strings.SplitSeq(missing, "/") {
		path, local = filepath.Join(path, name), filepath.Join(local, name)
		var err error
		if path == target {
			err = create(local)
		} else if err = createEmpty(local, true); err == nil {
			g.addScaffold(path)
		}
		if err != nil {
			return refusef("the node cannot create %s (%v)", path, errors.Unwrap(err))
		}
	}
	return nil
}

func createEmpty(local string, isDir bool) error {
	if isDir {
		return os.Mkdir(local, 0o755)
	}
	return os.NewSyscallError("mknod", unix.Mknod(local, unix.S_IFREG|0o600, 0))
}

// openInMountOf opens a directory without links, if it is in the mount at one of some paths.
func (g *Grafter) openInMountOf(dir string, points []string) (fd int, found bool) {
	fd, err := openExactly(unix.AT_FDCWD, g.local(dir))
	if err != nil {
		return -1, false
	}
	id, err := MountID(fd, "")
	isItsMount := func(point string) bool {
		other, err := MountAt(g.local(point))
		return err == nil && other == id
	}
	if err != nil || !slices.ContainsFunc(points, isItsMount) {
		_ = unix.Close(fd)
		return -1, false
	}
	return fd, true
}

// inMountOf reports whether a directory is in the mount at one of some paths.
func (g *Grafter) inMountOf(dir string, points []string) bool {
	fd, found := g.openInMountOf(dir, points)
	if found {
		_ = unix.Close(fd)
	}
	return found
}

// MountAt returns the ID of the mount at a local path. It fails if the path has a link or is no mount point, as
// happens when a task moves one of its parents.
func MountAt(local string) (uint64, error) {
	fd, err := openExactly(unix.AT_FDCWD, local)
	if err != nil {
		return 0, os.NewSyscallError("openat2", err)
	}
	defer unix.Close(fd)
	var st unix.Statx_t
	if err := unix.Statx(fd, "", unix.AT_EMPTY_PATH, unix.STATX_MNT_ID, &st); err != nil {
		return 0, os.NewSyscallError("statx", err)
	}
	if st.Attributes&unix.STATX_ATTR_MOUNT_ROOT == 0 {
		return 0, fmt.Errorf("the mount at %s has moved", local)
	}
	return st.Mnt_id, nil
}

// addScaffold records a new directory in a scaffold or in a sandbox's /tmp or image. The command's files and
// home need no record, because what it leaves there is reported anyway.
func (g *Grafter) addScaffold(path string) {
	if r := g.Layout.Root; r != nil && r.ReportsHome && pathset.Within(path, r.Home) {
		return
	}
	parent := filepath.Dir(path)
	if at := slices.IndexFunc(g.scaffolds, func(s Scaffold) bool { return s.Path == parent }); at >= 0 {
		g.scaffolds = append(g.scaffolds, Scaffold{Path: path, Local: filepath.Join(g.scaffolds[at].Local, filepath.Base(path))})
	} else if g.Confined && g.inMountOf(parent, g.Layout.TemporaryMounts()) {
		g.scaffolds = append(g.scaffolds, Scaffold{Path: path})
	}
}

// shadow covers a directory with one that shows the same entries, and that only this command has.
func (g *Grafter) shadow(dir string) error {
	original, err := openExactly(unix.AT_FDCWD, g.local(dir))
	if err != nil {
		return err
	}
	defer unix.Close(original)
	entries, err := g.shadowEntries(dir, original)
	if err != nil {
		return err
	}
	if g.Confined || unix.Access(g.local(dir), unix.W_OK) != nil {
		g.readOnly = append(g.readOnly, dir)
	}
	staged, err := g.stage()
	if err != nil {
		return err
	}
	var st unix.Stat_t
	if err := unix.Fstat(original, &st); err != nil {
		return err
	}
	if err := unix.Chmod(staged, st.Mode&0o1777|0o700); err != nil {
		return err
	}
	if err := Bind(unix.AT_FDCWD, staged, g.local(dir)); err != nil {
		return err
	}
	for _, e := range entries {
		if err := mirror(original, e, g.local(filepath.Join(dir, e.Name()))); err != nil {
			return err
		}
	}
	g.Own = append(g.Own, dir)
	g.scaffolds = append(g.scaffolds, Scaffold{Path: dir, Local: staged})
	return nil
}

// shadowEntries lists an open directory, or refuses it if a shadow would not work in its place.
func (g *Grafter) shadowEntries(dir string, fd int) ([]fs.DirEntry, error) {
	var system unix.Statfs_t
	if unix.Fstatfs(fd, &system) == nil && system.Type == unix.AUTOFS_SUPER_MAGIC {
		return nil, refusef("the node mounts the entries of %s on demand", dir)
	}
	if pathset.WithinAny(dir, g.Shared) {
		return nil, refusef("it is missing from %s, which the node's tasks share", dir)
	}
	entries, err := os.ReadDir(g.local(dir))
	if err != nil {
		return nil, refusef("the node cannot list %s (%v)", dir, errors.Unwrap(err))
	}
	if len(entries) > maxShadowed {
		return nil, refusef("the node's %s has more than %d entries", dir, maxShadowed)
	}
	return entries, nil
}

// mirror shows an entry of a covered directory at a local path. It skips one that has just been removed.
func mirror(dir int, e fs.DirEntry, local string) error {
	if e.Type() == fs.ModeSymlink {
		target := make([]byte, unix.PathMax)
		n, err := unix.Readlinkat(dir, e.Name(), target)
		if err != nil {
			return nil
		}
		return os.Symlink(string(target[:n]), local)
	}
	if err := createEmpty(local, e.IsDir()); err != nil {
		return err
	}
	err := Bind(dir, e.Name(), local)
	if errors.Is(err, unix.ENOENT) {
		return os.Remove(local)
	}
	return err
}

// finishScaffolds makes each shadow as read-only as what it covers, and records the entries of the scaffolds that
// stay writable.
func (g *Grafter) finishScaffolds() error {
	for _, dir := range g.readOnly {
		if err := unix.MountSetattr(unix.AT_FDCWD, g.local(dir), 0, &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY}); err != nil {
			return os.NewSyscallError("mount_setattr", err)
		}
	}
	for _, s := range g.scaffolds {
		entries, err := os.ReadDir(g.local(s.Path))
		if err != nil || unix.Access(g.local(s.Path), unix.W_OK) != nil {
			continue
		}
		for _, e := range entries {
			s.Entries = append(s.Entries, e.Name())
		}
		if g.Confined {
			s.Local = s.Path
		}
		g.result.Scaffolds = append(g.result.Scaffolds, s)
	}
	return nil
}
