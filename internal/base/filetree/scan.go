package filetree

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"syscall"
	"time"
)

// maxPath bounds the name of a directory that Scan enters, and so the descriptors that it holds.
const maxPath = 4096

// ErrTooMany is returned by Scan for a tree with more entries than its limit.
var ErrTooMany = errors.New("too many files")

// Entry describes a file, a directory, a link or a special file, which may be on the disk or only wanted there.
type Entry struct {
	Name    string // slash-separated and clean; "." is the top of the tree
	Mode    fs.FileMode
	Size    int64     // of a regular file
	ModTime time.Time // if it is zero, Apply does not set the time
	Target  string    // of a link

	// Content, if set, identifies the bytes of a regular file. Scan does not set it.
	Content string
	// Stamp is zero unless the entry is on the disk.
	Stamp Stamp
}

// Listing lists entries, with each directory before its own.
type Listing []Entry

// Verdict tells Scan what to do with an entry.
type Verdict int

// The verdicts of a filter.
const (
	Keep    Verdict = iota // list it, and enter it if it is a directory
	Descend                // only enter it
	Skip                   // do neither
	Stop                   // do neither, and end the scan
)

// IsAbsent reports whether an error means that a name does not exist.
func IsAbsent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// Stat describes one name. If that is a link, it describes the link.
func Stat(root *os.Root, name string) (Entry, error) {
	e, _, err := stat(root, name)
	return e, err
}

func stat(root *os.Root, name string) (Entry, fs.FileInfo, error) {
	info, err := root.Lstat(name)
	if err != nil {
		return Entry{}, nil, err
	}
	e := Entry{Name: name, Mode: info.Mode(), ModTime: info.ModTime(), Stamp: StampOf(info)}
	switch e.Mode.Type() {
	case 0:
		e.Size = info.Size()
	case fs.ModeSymlink:
		e.Target, err = root.Readlink(name)
		if errors.Is(err, syscall.EINVAL) { // the link has just been replaced
			err = &fs.PathError{Op: "readlink", Path: name, Err: fs.ErrNotExist}
		}
	}
	return e, info, err
}

// Scan lists name and its descendants as far as filter keeps them, with the entries of each directory in
// order. Other processes may change the tree meanwhile, and what they remove is left out.
//
// Scan goes on after an entry that it cannot read, and returns the others with the first such error. If there
// are more than limit, it returns the first ones with ErrTooMany.
func Scan(root *os.Root, name string, limit int, filter func(Entry) Verdict) (Listing, error) {
	return ScanInfo(root, name, limit, func(e Entry, info fs.FileInfo) Verdict {
		if info == nil {
			return Descend
		}
		return filter(e)
	})
}

// ScanInfo is like Scan, but also gives the filter what Lstat has returned for an entry. That is nil if Lstat has
// failed, as on a dead mount. The entry then counts as a directory, and is no error if the filter skips it.
func ScanInfo(root *os.Root, name string, limit int, filter func(Entry, fs.FileInfo) Verdict) (Listing, error) {
	s := &scanner{limit: limit, filter: filter}
	s.visit(root, name, name)
	if s.full {
		return s.listing, ErrTooMany
	}
	return s.listing, s.err
}

type scanner struct {
	limit  int
	filter func(Entry, fs.FileInfo) Verdict

	listing Listing
	full    bool
	stopped bool
	err     error
}

// visit scans the entry base of parent, whose name in the listing is name.
func (s *scanner) visit(parent *os.Root, base, name string) {
	e, info, err := stat(parent, base)
	if IsAbsent(err) {
		return
	}
	if err != nil {
		s.visitUnreadable(name, err)
		return
	}
	e.Name = name

	switch s.filter(e, info) {
	case Stop:
		s.stopped = true
		return
	case Skip:
		return
	case Keep:
		if len(s.listing) >= s.limit {
			s.full = true
			return
		}
		s.listing = append(s.listing, e)
	case Descend:
	}
	if e.Mode.IsDir() {
		s.fail(name, s.enter(parent, base, e))
	}
}

// visitUnreadable reports the error of an entry, unless the filter does not want it.
func (s *scanner) visitUnreadable(name string, err error) {
	switch s.filter(Entry{Name: name, Mode: fs.ModeDir}, nil) {
	case Stop:
		s.stopped = true
	case Keep, Descend:
		s.fail(name, err)
	case Skip:
	}
}

// enter scans the entries of a directory.
func (s *scanner) enter(parent *os.Root, base string, e Entry) error {
	if len(e.Name) > maxPath {
		return syscall.ENAMETOOLONG
	}
	dir, err := parent.OpenRoot(base + "/.") // the dot refuses a named pipe that has taken its place
	if err != nil {
		return err
	}
	defer dir.Close()

	names, err := readNames(dir, func(opened Stamp) bool { return opened.SameFile(e.Stamp) || isAt(parent, base, opened) })
	slices.Sort(names)
	for i := 0; i < len(names) && !s.full && !s.stopped; i++ {
		s.visit(dir, names[i], path.Join(e.Name, names[i]))
	}
	return err
}

// isAt reports whether the entry base of parent is now the file with a stamp. Opening a directory changes its stamp
// if that mounts a file system there, as autofs and NFS do.
func isAt(parent *os.Root, base string, stamp Stamp) bool {
	e, err := Stat(parent, base)
	return err == nil && e.Stamp.SameFile(stamp)
}

// readNames returns the names in dir. It returns none unless dir is the wanted directory, which a link may have
// replaced.
func readNames(dir *os.Root, isWanted func(Stamp) bool) ([]string, error) {
	f, err := dir.Open(".")
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || !isWanted(StampOf(info)) {
		return nil, err
	}
	return f.Readdirnames(-1)
}

func (s *scanner) fail(name string, err error) {
	if err != nil && !IsAbsent(err) {
		s.err = cmp.Or(s.err, fmt.Errorf("listing %q: %w", name, err))
	}
}
