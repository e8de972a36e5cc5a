package project

import (
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/filetree"
)

// Entry is an entry of a local directory.
type Entry struct {
	Name string
	Type fs.FileMode // the type bits of the entry itself
	Info fs.FileInfo // of a link, it describes what that leads to; nil if that is missing or unreadable
}

// IsDir reports whether the entry is a directory, and not a link to one.
func (e Entry) IsDir() bool { return e.Type.IsDir() }

// newEntry describes an entry of the local directory dir, given the arguments of a filter of filetree.ScanInfo.
func newEntry(dir string, found filetree.Entry, info fs.FileInfo) Entry {
	e := Entry{Name: filepath.Base(found.Name), Type: found.Mode.Type(), Info: info}
	if e.Type == fs.ModeSymlink {
		e.Info, _ = os.Stat(dir + "/" + e.Name) // sending the link reports that it leads nowhere
	}
	return e
}

// Listing remembers the directories that one submission reads, so that it reads each only once, and all its checks
// see the same files. [Listing.Select] lists a project. Any other directory is read when it is first needed.
//
// The zero value is an empty listing. Callers must not change what it returns.
type Listing struct {
	began      time.Time            // before the first directory was read
	dirs       map[string]directory // by their absolute paths without links
	selections map[selectionKey]*Selection
}

type directory struct {
	info    fs.FileInfo
	entries []Entry // in the order of their names
}

// Entries returns the entries of a local directory in order. A nil listing reads it every time.
func (l *Listing) Entries(dir string) ([]Entry, error) { return l.First(dir, math.MaxInt) }

// First is like Entries, but returns no more than limit entries, and does not pay for the others.
func (l *Listing) First(dir string, limit int) ([]Entry, error) {
	if l == nil {
		d, err := readDirectory(dir, limit)
		return d.entries, err
	}
	if l.dirs == nil {
		l.began = time.Now()
		l.dirs = map[string]directory{}
	}

	key, err := l.keyOf(dir)
	if err != nil {
		return nil, err
	}
	if d, known := l.dirs[key]; known {
		return d.entries[:min(limit, len(d.entries))], nil
	}
	d, err := readDirectory(dir, limit)
	if err == nil && len(d.entries) < limit {
		l.dirs[key] = d
	}
	return d.entries, err
}

// keyOf returns the absolute path without links of a local directory.
func (l *Listing) keyOf(dir string) (string, error) {
	here := ""
	if !filepath.IsAbs(dir) {
		here, _ = syscall.Getwd() // a directory that has been removed has no entries
	}
	plain := filepath.Join(here, dir)
	if _, known := l.dirs[plain]; known && !strings.Contains(dir, "..") { // so it has no links
		return plain, nil
	}

	physical, err := filepath.EvalSymlinks(dir)
	if filepath.IsAbs(physical) {
		return physical, err
	}
	return filepath.Join(here, physical), err
}

// readDirectory lists the first entries of a directory, without entering any.
func readDirectory(dir string, limit int) (d directory, err error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return directory{}, err
	}
	defer root.Close()

	_, err = filetree.ScanInfo(root, ".", 0, func(e filetree.Entry, info fs.FileInfo) filetree.Verdict {
		switch {
		case e.Name == ".":
			d.info = info
			return filetree.Descend
		case len(d.entries) == limit:
			return filetree.Stop
		}
		d.entries = append(d.entries, newEntry(dir, e, info))
		return filetree.Skip
	})
	if err != nil {
		return directory{}, &fs.PathError{Op: "read", Path: dir, Err: err}
	}
	return d, nil
}

// Current returns the listing if nothing in it has changed, and otherwise an empty one. It reads no directory.
func (l *Listing) Current() *Listing {
	for path, d := range l.dirs {
		if !l.isUnchanged(path, d.info) {
			return new(Listing)
		}
		for _, e := range d.entries {
			if !l.isUnchanged(filepath.Join(path, e.Name), e.Info) {
				return new(Listing)
			}
		}
	}
	return l
}

// isUnchanged reports whether a path certainly leads to the listed version, which is nil if it led nowhere.
func (l *Listing) isUnchanged(path string, listed fs.FileInfo) bool {
	now, err := os.Stat(path)
	if err != nil || listed == nil {
		return err != nil && listed == nil
	}
	stamp := filetree.StampOf(listed)
	return stamp == filetree.StampOf(now) && stamp.SettledAt(l.began)
}
