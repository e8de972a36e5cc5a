package workspace

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/exec/shellcmd"
)

// clockTick exceeds the resolution of file times on Linux and macOS.
const clockTick = 12 * time.Millisecond

// role says where an entry of a task's directory came from.
type role int

const (
	shared   role = iota // an input that later tasks may get too
	input                // an input of this task alone
	restored             // what an earlier run of this task wrote
)

// entry is a file, a link or a directory that the Dir has created.
type entry struct {
	shellcmd.File
	original string // the local path of a shared file's content

	role  role
	info  fs.FileInfo // of a file or a link, when the task began
	state dirState    // of a directory, when the task began
	kept  bool        // set while a reset is in progress
}

// Dir is the directory of one slot. A task calls Open, then any of Share, Add and Restore, then Seal,
// and finally Reset or Remove. The zero value is ready to use.
type Dir struct {
	path    string            // "" if there is no directory
	key     string            // identifies files; "" if they must not be reused
	files   []File            // the shared ones; nil until Share has listed them
	entries map[string]*entry // by name; "." is the directory itself
	dirty   bool              // the state of a directory may differ from its entry
	fresh   bool              // a shared file was written since the clock last ticked
}

// Path returns where the directory is, or "" if it does not exist.
func (d *Dir) Path() string { return d.path }

func (d *Dir) local(name string) string { return filepath.Join(d.path, filepath.FromSlash(name)) }

// Open provides a directory at the given path. It has the shared files of the previous task if that
// had the same key, and is otherwise empty. A key must identify both the files and their owner.
func (d *Dir) Open(at, key string) error {
	if key != d.key || key == "" {
		d.files = nil
		if len(d.entries) > 1 {
			d.Remove()
		}
	}
	d.key = key
	// Creating and removing a directory costs a journaling file system a fifth as much as running a short
	// command. Unlike os.Rename, this accepts the same name twice, as the commands of one batch have.
	if d.path != "" && syscall.Rename(d.path, at) == nil {
		d.path = at
		return nil
	}
	d.Remove()
	if err := os.Mkdir(at, 0o700); err != nil {
		return err
	}
	d.path, d.dirty = at, true
	d.entries = map[string]*entry{".": {File: shellcmd.File{Name: ".", Folder: true}}}
	return nil
}

// Share copies the shared files that the directory lacks. It calls list only once for a key.
func (d *Dir) Share(list func() ([]File, error)) error {
	if d.files == nil {
		all, err := list()
		if err != nil {
			return err
		}
		d.files = lastOfEachName(all)
	}
	for _, f := range d.files {
		if d.entries[f.Name] != nil {
			continue
		}
		if err := d.copyIn(f, shared); err != nil {
			return err
		}
		d.entries[f.Name].original, d.fresh = f.Path, d.key != ""
	}
	return nil
}

// lastOfEachName returns a list that is not nil, with parents before their entries.
func lastOfEachName(files []File) []File {
	byName := map[string]File{}
	for _, f := range files {
		byName[f.Name] = f
	}
	files = slices.AppendSeq([]File{}, maps.Values(byName))
	slices.SortFunc(files, func(a, b File) int { return cmp.Compare(a.Name, b.Name) })
	return files
}

// Add creates an input of this task alone. It reads f.Size bytes of content.
func (d *Dir) Add(f shellcmd.File, content io.Reader) error {
	return d.place(f, input, func(to string) error { return write(to, f, content) })
}

// Restore moves in what an earlier run wrote. It returns a time after which those files have changed,
// and before which the inputs have.
func (d *Dir) Restore(files []File) (between time.Time, err error) {
	between = time.Now()
	time.Sleep(clockTick)
	d.fresh = false
	for _, f := range files {
		if err := d.copyIn(f, restored); err != nil {
			return between, err
		}
	}
	return between, nil
}

// Withhold removes an input that an earlier run has removed. A directory stays unless it is empty.
func (d *Dir) Withhold(name string) error {
	if e := d.entries[name]; e == nil || e.role == restored {
		return nil
	}
	d.dirty = true
	if err := os.Remove(d.local(name)); err != nil && !d.entries[name].Folder {
		return err
	}
	return nil
}

func (d *Dir) copyIn(f File, as role) error {
	return d.place(f.File, as, func(to string) error {
		if as == restored && os.Rename(f.Path, to) == nil {
			return nil
		}
		content, err := os.Open(f.Path) // a hard link would let the task modify the original
		if err != nil {
			return err
		}
		defer content.Close()
		info, err := content.Stat()
		if err != nil {
			return err
		}
		f.Size = info.Size()
		return write(to, f.File, content)
	})
}

func write(to string, f shellcmd.File, content io.Reader) error {
	return shellcmd.CreateFunc(func(shellcmd.File) (io.WriteCloser, error) { return create(to, f.Exec) }).Copy(f, content)
}

// place creates an entry and its parents, in place of whatever has their names. It calls fill for a
// regular file.
func (d *Dir) place(f shellcmd.File, as role, fill func(to string) error) (err error) {
	old, to := d.entries[f.Name], d.local(f.Name)
	switch {
	case old != nil && old.Folder && f.Folder:
		if old.role == as && f.Attrs != nil {
			old.Attrs = f.Attrs
		}
		return nil
	case !shellcmd.Inside(f.Name):
		return fmt.Errorf("invalid file name %q", f.Name)
	case old != nil:
		maps.DeleteFunc(d.entries, func(name string, _ *entry) bool { return old.Folder && strings.HasPrefix(name, f.Name+"/") })
		err = RemoveAll(to)
	default:
		err = d.place(shellcmd.File{Name: path.Dir(f.Name), Folder: true}, as, nil)
	}
	if err != nil {
		return err
	}
	e := &entry{File: f, role: as}
	switch d.dirty = true; {
	case f.Folder:
		err = os.Mkdir(to, 0o700)
	case f.Link != "":
		err = os.Symlink(f.Link, to)
	default:
		if err = fill(to); err == nil {
			err = f.Attrs.Apply(to)
		}
	}
	if err == nil && !f.Folder {
		e.info, err = os.Lstat(to)
	}
	d.entries[f.Name] = e
	return err
}

// Seal gives the directories their attributes, and records the state in which the task finds them.
func (d *Dir) Seal() error {
	if !d.dirty {
		return nil
	}
	var dirs []*entry
	for _, e := range d.entries {
		if e.Folder {
			dirs = append(dirs, e)
		}
	}
	// Entries come before their parents, whose mode may forbid access to them.
	slices.SortFunc(dirs, func(a, b *entry) int { return len(b.Name) - len(a.Name) })
	var errs []error
	for _, e := range dirs {
		if err := cmp.Or(e.Attrs, shellcmd.NewAttrs(0o700, time.Now())).Apply(d.local(e.Name)); !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err) // otherwise it was withheld
		}
		e.state, _, _ = inspect(d.local(e.Name), false) // one that cannot be read is not reused
	}
	if d.fresh {
		time.Sleep(clockTick) // so that any write changes a file's times
	}
	d.dirty, d.fresh = false, false
	return errors.Join(errs...)
}

// Remove removes the directory.
func (d *Dir) Remove() {
	if d.path != "" {
		_ = RemoveAll(d.path) // the pool tries again when it closes
	}
	d.path, d.entries = "", nil
}
