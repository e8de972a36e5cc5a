//go:build linux && (amd64 || arm64)

package sandbox

import (
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// maxListed bounds the entries of a directory in a snapshot. A new site has only mount points.
const maxListed = 1024

// snapshot records all that a command could learn from a tree of empty files and directories. Parents precede
// their entries. It has the names as well as the times, because a file system's clock may not tick between two
// changes. A nil snapshot is never current.
type snapshot []fileState

// fileState is one file of a snapshot. Its status is zero if it could not be examined.
type fileState struct {
	path   string
	status unix.Stat_t
	names  []string // of a directory's entries
}

// takeSnapshot records dir and everything below it, apart from the contents of the entry skipped.
func takeSnapshot(dir, skipped string) snapshot {
	s := snapshot{examine(dir)}
	for i := 0; i < len(s); i++ {
		for _, name := range s[i].names {
			if path := filepath.Join(s[i].path, name); path != skipped {
				s = append(s, examine(path))
			}
		}
	}
	return s
}

// renewTop records the top directory again, but not what is below it.
func (s snapshot) renewTop() { s[0] = examine(s[0].path) }

// isCurrent reports whether nothing has changed. It stops at the first change, and so never passes through a
// symbolic link that has replaced a directory.
func (s snapshot) isCurrent() bool {
	for _, then := range s {
		if !then.matches(examine(then.path)) {
			return false
		}
	}
	return s != nil
}

// matches reports whether a file has at most been read since it had the state f. The node reads the directories of
// a long command to measure them.
func (f fileState) matches(now fileState) bool {
	accessed := time.Unix(now.status.Atim.Unix())
	wasRead := accessed.After(time.Unix(f.status.Atim.Unix())) && !accessed.After(time.Now())
	if wasRead {
		now.status.Atim = f.status.Atim
	}
	isKnown := f.status != unix.Stat_t{}
	return isKnown && now.status == f.status && slices.Equal(now.names, f.names)
}

// examine returns the state of a file.
func examine(path string) fileState {
	f := fileState{path: path}
	if unix.Lstat(path, &f.status) != nil {
		return fileState{path: path}
	}
	if f.status.Mode&unix.S_IFMT != unix.S_IFDIR {
		return f
	}
	var complete bool
	if f.names, complete = listNames(path); !complete {
		return fileState{path: path}
	}
	return f
}

// listNames returns the names in a directory, unless there are too many.
func listNames(dir string) (names []string, complete bool) {
	fd, err := unix.Open(dir, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, false
	}
	defer unix.Close(fd)

	var buf [1024]byte
	for len(names) <= maxListed {
		n, err := unix.ReadDirent(fd, buf[:])
		if err != nil || n == 0 {
			return names, err == nil
		}
		_, _, names = unix.ParseDirent(buf[:n], -1, names)
	}
	return nil, false
}
