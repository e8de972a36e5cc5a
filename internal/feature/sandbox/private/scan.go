// Package private finds the files that a sandbox hides although it opens their directories.
//
// Concurrency: a Scan belongs to one goroutine.
package private

import (
	"fmt"
	"hash"
	"hash/fnv"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/feature/sandbox/pathset"
)

// settleTime is how long a directory is read again after it has changed, because a program may create a
// file first and make it private afterward.
const settleTime = time.Minute

// Scan finds the files that this user can read but other users cannot. For root, these include
// /etc/shadow and the host's keys. It reads only the directories that have changed since the previous scan.
type Scan struct {
	previous, listings map[string]listing
	version            hash.Hash64 // of the directories that have a private descendant
}

// listing is what a scan has found in a directory.
type listing struct {
	modified      time.Time // zero if the directory must be read again
	private, dirs []string  // names
}

// Next returns a scan that reuses the results of s, which may be nil.
func (s *Scan) Next() *Scan {
	next := &Scan{listings: map[string]listing{}, version: fnv.New64a()}
	if s != nil {
		next.previous, s.previous = s.listings, nil
	}
	return next
}

// Find returns the outermost private entries at or below path.
func (s *Scan) Find(path string) []string {
	info, err := os.Lstat(path)
	switch {
	case err != nil:
		return nil
	case isPrivate(path, info.Mode()):
		return []string{path}
	case !info.IsDir():
		return nil
	}
	l, ok := s.previous[path]
	if !ok || !l.modified.Equal(info.ModTime()) {
		l = list(path)
		if time.Since(info.ModTime()).Abs() > settleTime {
			l.modified = info.ModTime()
		}
	}
	s.listings[path] = l
	// The owner may have opened a file with chmod, which does not change its directory.
	var found []string
	for _, entry := range pathset.Below(path, slices.Concat(l.private, l.dirs)...) {
		found = append(found, s.Find(entry)...)
	}
	if len(found) > 0 {
		fmt.Fprintln(s.version, path, info.ModTime().UnixNano(), len(found))
	}
	return found
}

func list(dir string) (l listing) {
	entries, _ := os.ReadDir(dir) // a command cannot read it either
	for _, e := range entries {
		if e.IsDir() {
			l.dirs = append(l.dirs, e.Name())
		} else if info, err := e.Info(); err == nil && isPrivate(filepath.Join(dir, e.Name()), info.Mode()) {
			l.private = append(l.private, e.Name())
		}
	}
	return l
}

// isPrivate reports whether a file is closed to other users but not to this one. Sockets and named pipes
// count too, because they lead to programs outside the sandbox.
func isPrivate(path string, mode fs.FileMode) bool {
	if mode&0o004 != 0 {
		return mode&(fs.ModeSocket|fs.ModeNamedPipe) != 0
	}
	return unix.Access(path, unix.R_OK) == nil || mode.IsDir() && unix.Access(path, unix.X_OK) == nil
}

// Version returns a number that changes with the hidden paths, and with the entries of the directories above
// those that the scan has found. It ends the scan.
func (s *Scan) Version(hidden []string) uint64 {
	fmt.Fprint(s.version, hidden)
	return s.version.Sum64()
}
