package workspace

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/sys/disk"
)

// dirState holds the attributes of a directory that a later task could notice.
type dirState struct {
	inode    uint64
	mode     fs.FileMode
	uid, gid uint32
	size     int64
	xattrs   int // the size of their names, which include access control lists
	modified int64
}

// inspect returns the state of a directory, and optionally the names in it.
func inspect(dir string, list bool) (state dirState, names []string, err error) {
	fd, err := unix.Open(dir, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return state, nil, err
	}
	f := os.NewFile(uintptr(fd), dir)
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return state, nil, err
	}
	st := info.Sys().(*syscall.Stat_t)
	xattrs, _ := unix.Flistxattr(fd, nil) // the file system may have none
	if list {
		names, err = f.Readdirnames(-1)
	}
	return dirState{st.Ino, info.Mode(), st.Uid, st.Gid, info.Size(), xattrs, info.ModTime().UnixNano()}, names, err
}

// Reset removes everything but the shared files that the task left untouched.
func (d *Dir) Reset() {
	reuse := d.key != "" && len(d.files) > 0 && timesShowWrites(d.path)
	if d.path == "" || !d.reset(d.entries["."], reuse) {
		d.Remove()
		return
	}
	maps.DeleteFunc(d.entries, func(name string, e *entry) bool {
		kept := e.kept
		e.kept = false
		return !kept && name != "."
	})
}

// reset cleans a directory and marks the entries that remain. It reports false if the directory must go.
func (d *Dir) reset(dir *entry, reuse bool) bool {
	state, names, err := inspect(d.local(dir.Name), true)
	d.dirty = d.dirty || len(names) > 0 || state.modified != dir.state.modified
	state.modified = dir.state.modified
	if err != nil || state != dir.state {
		return false
	}
	if state.mode&0o700 != 0o700 && os.Chmod(d.local(dir.Name), 0o700) != nil {
		return false
	}
	for _, name := range names {
		name = path.Join(dir.Name, name)
		if e := d.entries[name]; reuse && e != nil && e.role == shared {
			if e.Folder {
				e.kept = d.reset(e, reuse)
			} else {
				e.kept = d.intact(e)
			}
			if e.kept {
				continue
			}
		}
		if RemoveAll(d.local(name)) != nil {
			return false
		}
	}
	return true
}

// intact reports whether nothing about a file has changed, including its owner and its other names.
func (d *Dir) intact(e *entry) bool {
	now, err := os.Lstat(d.local(e.Name))
	return err == nil && disk.SameVersion(now, e.info) && disk.ChangeTime(now).Equal(disk.ChangeTime(e.info))
}

// RemoveAll is like os.RemoveAll, even if a program has made subdirectories read-only. Whatever a
// program may have written must be removed with it.
func RemoveAll(dir string) error {
	if os.RemoveAll(dir) == nil {
		return nil
	}
	if parent, err := os.OpenRoot(filepath.Dir(dir)); err == nil {
		makeWritable(parent, filepath.Base(dir))
		parent.Close()
	}
	return os.RemoveAll(dir)
}

// makeWritable gives the owner full access to a tree of directories, as far as it can. It uses
// descriptors, because the tree may be deeper than a path can be long.
func makeWritable(parent *os.Root, name string) {
	if info, err := parent.Lstat(name); err != nil || !info.IsDir() || parent.Chmod(name, 0o700) != nil {
		return
	}
	dir, err := parent.OpenRoot(name)
	if err != nil {
		return
	}
	defer dir.Close()
	entries, _ := fs.ReadDir(dir.FS(), ".")
	for _, e := range entries {
		makeWritable(dir, e.Name())
	}
}
