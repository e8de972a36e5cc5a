package dirsync

import (
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/internal/base/filetree"
)

const (
	// ownPrefix starts the names of meshnode's own files, which belong to one machine.
	ownPrefix = ".meshnode"
	// pythonCache is a directory that each machine fills for itself.
	pythonCache = "__pycache__"
	// maxEntries limits a listing, which both sides hold in memory.
	maxEntries = 1 << 22
)

// Entry describes a file, a directory or a link, so that a change of it shows. The zero value is an absent one.
// It is the part of a filetree.Stamp that ranks of all releases exchange.
type Entry struct {
	Exists     bool
	Mode       fs.FileMode // only the type, unless it is a file
	Size, Time int64       // of a file
	Target     string      // of a link
	// Changed is the time of a file's last change, which cp -p cannot set. It differs between a file and its copy.
	Changed int64
}

// Listing maps the names in a directory and below it to their entries.
type Listing map[string]Entry

// Dir is a local directory. What is mounted in it does not count.
type Dir struct {
	root    *os.Root
	mounted map[string]bool
	private string
}

// Open opens a directory. Links that lead into the directory private, unless that is "", are ignored.
func Open(dir, private string) (*Dir, error) {
	physical, err := filepath.Abs(dir)
	if err == nil {
		physical, err = filepath.EvalSymlinks(physical)
	}
	if err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(physical)
	if err != nil {
		return nil, err
	}
	return &Dir{root: root, mounted: mountsBelow(physical), private: private}, nil
}

// Close releases the directory.
func (d *Dir) Close() error { return d.root.Close() }

// mountsBelow returns the mount points in a directory, relative to it.
func mountsBelow(dir string) map[string]bool {
	const pointField = 4
	table, _ := os.ReadFile("/proc/self/mountinfo") // tasks have mounts only on Linux
	names := map[string]bool{}
	for line := range strings.Lines(string(table)) {
		if fields := strings.Fields(line); len(fields) > pointField {
			// The kernel escapes spaces and backslashes as Go does.
			point, _ := strconv.Unquote(`"` + strings.ReplaceAll(fields[pointField], `"`, `\"`) + `"`)
			if name, isBelow := strings.CutPrefix(point, dir+"/"); isBelow {
				names[name] = true
			}
		}
	}
	return names
}

func (d *Dir) list() (Listing, error) {
	found, err := filetree.Scan(d.root, ".", maxEntries, d.filter)
	if err != nil {
		return nil, err
	}
	listing := Listing{}
	for _, e := range found {
		listing[e.Name] = entryOf(e)
	}
	return listing, nil
}

// filter keeps the entries that both sides share.
func (d *Dir) filter(e filetree.Entry) filetree.Verdict {
	base := path.Base(e.Name)
	isLocal := strings.HasPrefix(base, ownPrefix) || base == pythonCache || d.mounted[e.Name]
	isPrivate := d.private != "" && strings.HasPrefix(e.Target, d.private+"/")
	switch {
	case e.Name == ".":
		return filetree.Descend
	case isLocal || isPrivate || !entryOf(e).Exists:
		return filetree.Skip
	}
	return filetree.Keep
}

// entry describes a name.
func (d *Dir) entry(name string) (Entry, error) {
	e, err := d.stat(name)
	return entryOf(e), err
}

// stat returns the zero value for a name that is absent.
func (d *Dir) stat(name string) (filetree.Entry, error) {
	e, err := filetree.Stat(d.root, name)
	if filetree.IsAbsent(err) {
		return filetree.Entry{}, nil
	}
	return e, err
}

// entryOf converts an entry. Sockets, pipes and devices count as absent.
func entryOf(e filetree.Entry) Entry {
	switch {
	case e.Name == "":
	case e.Mode.IsRegular():
		return Entry{Exists: true, Mode: e.Mode.Perm(), Size: e.Size, Time: e.Stamp.Modified, Changed: e.Stamp.Changed}
	case e.Mode.IsDir():
		return Entry{Exists: true, Mode: fs.ModeDir}
	case e.Mode.Type() == fs.ModeSymlink:
		return Entry{Exists: true, Mode: fs.ModeSymlink, Target: e.Target}
	}
	return Entry{}
}

// isBeingWritten reports whether a process is known to have a file open for writing.
func (d *Dir) isBeingWritten(name string) bool {
	f, err := d.root.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	writing, _ := filetree.OpenForWriting(f)
	return writing
}

// sums maps names to strings that are equal if the contents are. It leaves out those that it cannot read.
func (d *Dir) sums(names []string) map[string]string {
	sums := map[string]string{}
	for _, name := range names {
		if sum, err := d.sum(name); err == nil {
			sums[name] = sum
		}
	}
	return sums
}

func (d *Dir) sum(name string) (string, error) {
	e, err := d.entry(name)
	if err != nil || !e.isFile() {
		return fmt.Sprint(e), err
	}
	f, err := d.root.Open(name)
	if err != nil {
		return "", err
	}
	defer f.Close()
	hash := sha256.New()
	_, err = io.Copy(hash, f)
	return string(hash.Sum(nil)), err
}

func (e Entry) isFile() bool { return e.Exists && e.Mode.IsRegular() }

// looksLike reports whether an entry could be a copy of another.
func (e Entry) looksLike(other Entry) bool {
	e.Changed = other.Changed
	return e == other
}

// wasWritten reports whether a file has got content since it had the entry old.
func (e Entry) wasWritten(old Entry) bool {
	return e.Size > 0 && (e.Size != old.Size || e.Time != old.Time)
}
