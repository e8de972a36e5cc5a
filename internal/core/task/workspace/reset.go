package workspace

import (
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/filetree"
)

// maxGrownDir is the size to which a task may grow a directory with shared files that is then kept. Some file
// systems count every entry in that size, and others never shrink it.
const maxGrownDir = 64 << 10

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
	if d.path == "" || !d.reset() {
		d.Remove()
	}
}

// reset cleans the directory. It reports false if the directory must go.
func (d *Dir) reset() bool {
	reuse := d.owner != "" && len(d.files) > 0 && filetree.TimesShowWrites(d.path)
	top := d.entries["."]
	state, names, err := inspect(d.path, true)
	if err != nil || !top.state.allows(state, reuse) {
		return false
	}
	hadEntries := len(d.entries) > 1 || len(names) > 0
	if hadEntries || state != top.state {
		d.dirty = true
	}

	kept := map[string]*entry{".": top}
	if reuse {
		if names, err = d.sift(kept); err != nil {
			return false
		}
	}
	d.entries = kept
	for _, name := range names {
		if filetree.RemoveAll(d.local(name)) != nil {
			return false
		}
	}
	return true
}

// sift adds the intact shared entries to kept, and returns the names of the others.
func (d *Dir) sift(kept map[string]*entry) (others []string, err error) {
	intact, err := d.scan(len(d.entries), func(now filetree.Entry) filetree.Verdict {
		if now.Name == "." || d.reclaim(now) {
			return filetree.Keep
		}
		others = append(others, now.Name)
		return filetree.Skip
	})
	for _, e := range intact {
		kept[e.Name] = d.entries[e.Name]
	}
	return others, err
}

// reclaim reports whether an entry is a shared one about which nothing has changed, including its owner and its
// other names. It makes such a directory writable again.
func (d *Dir) reclaim(now filetree.Entry) bool {
	e := d.entries[now.Name]
	switch {
	case e == nil || e.role != shared || e.withheld:
		return false
	case !e.Folder:
		return now.Stamp == e.stamp && e.stamp.SettledAt(d.sealed)
	}
	state, _, err := inspect(d.local(e.Name), false)
	if err != nil || !e.state.allows(state, true) {
		return false
	}
	return state.mode&0o700 == 0o700 || os.Chmod(d.local(e.Name), 0o700) == nil
}

// allows reports whether a directory that had the state s can serve another task. Seal sets its time again.
func (s dirState) allows(now dirState, mayGrow bool) bool {
	now.modified = s.modified
	if mayGrow && now.size <= max(s.size, maxGrownDir) {
		now.size = s.size
	}
	return now == s
}
