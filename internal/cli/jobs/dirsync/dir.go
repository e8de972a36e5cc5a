package dirsync

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/meshnode/meshnode/internal/sys/disk"
)

const (
	// ownPrefix starts the names of meshnode's own files, which belong to one machine.
	ownPrefix = ".meshnode"
	// pythonCache is a directory that each machine fills for itself.
	pythonCache = "__pycache__"
)

// Entry describes a file, a directory or a link, so that a change of it shows. The zero value is an absent one.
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
	listing := Listing{}
	return listing, d.listInto(listing, ".")
}

func (d *Dir) listInto(listing Listing, dir string) error {
	children, err := os.ReadDir(filepath.Join(d.root.Name(), dir))
	if err != nil && !isAbsent(err) {
		return err
	}
	for _, child := range children {
		name := path.Join(dir, child.Name())
		if strings.HasPrefix(child.Name(), ownPrefix) || child.Name() == pythonCache || d.mounted[name] {
			continue
		}
		e, err := d.entry(name)
		if err == nil && e.Mode.IsDir() {
			err = d.listInto(listing, name)
		}
		if err != nil {
			return err
		}
		if isPrivate := d.private != "" && strings.HasPrefix(e.Target, d.private+"/"); e.Exists && !isPrivate {
			listing[name] = e
		}
	}
	return nil
}

func isAbsent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// entry describes a name. Sockets, pipes and devices count as absent.
func (d *Dir) entry(name string) (Entry, error) {
	info, err := d.root.Lstat(name)
	switch {
	case isAbsent(err):
		return Entry{}, nil
	case err != nil:
		return Entry{}, err
	case info.Mode().IsRegular():
		return Entry{
			Exists: true, Mode: info.Mode().Perm(), Size: info.Size(),
			Time: info.ModTime().UnixNano(), Changed: disk.ChangeTime(info).UnixNano(),
		}, nil
	case info.IsDir():
		return Entry{Exists: true, Mode: fs.ModeDir}, nil
	case info.Mode().Type() == fs.ModeSymlink:
		target, err := d.root.Readlink(name)
		return Entry{Exists: true, Mode: fs.ModeSymlink, Target: target}, err
	}
	return Entry{}, nil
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
