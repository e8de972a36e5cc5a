package workspace

import (
	"cmp"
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

	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// role says where an entry of a task's directory came from.
type role int

const (
	shared   role = iota // an input that later tasks may get too
	input                // an input of this task alone
	restored             // what an earlier run of this task wrote
)

// entry is a file, a link or a directory that the Dir has created.
type entry struct {
	File
	role role

	// These describe it as the task found it.
	stamp filetree.Stamp // of a file or a link
	sum   *filetree.Sum  // of a file; for a shared one, nil until it is needed
	state dirState       // of a directory

	withheld bool
	covers   *entry // of a restored file or link, the input that it has replaced, if any
}

// Dir is the directory of one slot. A task calls Open, then any of Share, Add and Restore, then Seal,
// and finally Reset or Remove. The zero value is ready to use.
type Dir struct {
	path    string            // "" if there is no directory
	owner   string            // "" if files must not be reused
	key     string            // identifies files; "" if they must be listed again
	files   map[string]File   // the shared ones, by name
	entries map[string]*entry // by name; "." is the directory itself
	public  bool              // see SetPublic
	dirty   bool              // the state of a directory may differ from its entry
	fresh   bool              // a shared file was written since the clock last ticked
	sealed  time.Time         // no task has had the current shared files before then
}

// Path returns where the directory is, or "" if it does not exist.
func (d *Dir) Path() string { return d.path }

func (d *Dir) local(name string) string { return filepath.Join(d.path, filepath.FromSlash(name)) }

// Open provides a directory at the given path. If the previous task had the same owner, and that is not "", it
// has the shared files that this task left untouched, and the caller must call Share. Otherwise it is empty.
func (d *Dir) Open(at, owner string) error {
	if owner != d.owner || owner == "" {
		d.key, d.files = "", nil
		if d.owner != "" || len(d.entries) > 1 {
			d.Remove()
		}
	}
	d.owner = owner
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
	d.entries = map[string]*entry{".": {File: folder(".")}}
	return nil
}

func folder(name string) File { return File{Name: name, Folder: true} }

// Add creates an input of this task alone. It reads f.Size bytes of content.
func (d *Dir) Add(f shellcmd.File, content io.Reader) error {
	e := &entry{File: File{File: f}, role: input, sum: new(filetree.Sum)}
	return d.place(e, filetree.Content{Reader: io.TeeReader(content, e.sum)})
}

// Restore moves in what an earlier run wrote. It returns a time after which those files have changed,
// and before which the inputs have.
func (d *Dir) Restore(files []File) (between time.Time, err error) {
	between = filetree.Now()
	filetree.AwaitTick()
	d.fresh = false
	for _, f := range files {
		e := &entry{File: f, role: restored}
		if old := d.entries[f.Name]; old.isInput() && !old.Folder && !f.Folder {
			e.covers = old
		}
		if err := d.place(e, filetree.Content{Path: f.Path, Move: true}); err != nil {
			return between, err
		}
	}
	return between, nil
}

// Withhold removes an input that an earlier run has removed. A directory stays unless it is empty.
func (d *Dir) Withhold(name string) error {
	e := d.entries[name]
	if e == nil || e.role == restored {
		return nil
	}
	d.dirty = true
	err := os.Remove(d.local(name))
	e.withheld = e.withheld || err == nil
	if e.Folder {
		return nil
	}
	return err
}

// place creates an entry and its parents, in place of whatever has their names.
func (d *Dir) place(e *entry, content filetree.Content) error {
	old, wanted := d.entries[e.Name], d.unsealed(e.File)
	change := filetree.Change{New: &wanted}
	switch {
	case old != nil && old.Folder && e.Folder:
		if old.role == e.role && e.Attrs != nil {
			old.Attrs = e.Attrs
		}
		return nil
	case !shellcmd.Inside(e.Name):
		return fmt.Errorf("invalid file name %q", e.Name)
	case old != nil:
		change.Old = &filetree.Entry{Name: e.Name}
		if old.Folder {
			maps.DeleteFunc(d.entries, func(name string, _ *entry) bool { return strings.HasPrefix(name, e.Name+"/") })
		}
	default:
		if err := d.place(&entry{File: folder(path.Dir(e.Name)), role: e.role}, filetree.Content{}); err != nil {
			return err
		}
	}
	if err := d.apply([]filetree.Change{change}, func(*filetree.Entry) filetree.Content { return content }); err != nil {
		return err
	}
	e.stamp = wanted.Stamp
	d.entries[e.Name] = e
	return nil
}

// apply changes the directory. After an error its entries are in doubt, so no later task gets any of them.
func (d *Dir) apply(changes []filetree.Change, content func(*filetree.Entry) filetree.Content) error {
	if len(changes) == 0 {
		return nil
	}
	d.dirty = true
	err := filetree.Apply(d.path, changes, content)
	if err != nil {
		d.owner = ""
	}
	return err
}

// Seal gives the directories their attributes, and records the state in which the task finds them.
func (d *Dir) Seal() error {
	if !d.dirty {
		return nil
	}
	var changes []filetree.Change
	for _, e := range d.entries {
		if e.Folder && !e.withheld {
			attrs := cmp.Or(e.Attrs, shellcmd.NewAttrs(d.defaultMode(0o755), time.Now()))
			old := d.unsealed(e.File)
			sealed := filetree.Entry{Name: e.Name, Mode: fs.ModeDir | attrs.Mode(), ModTime: attrs.ModTime()}
			changes = append(changes, filetree.Change{Old: &old, New: &sealed})
		}
	}
	slices.SortFunc(changes, func(a, b filetree.Change) int { return cmp.Compare(a.New.Name, b.New.Name) })
	if err := d.apply(changes, nil); err != nil {
		return err
	}
	for _, c := range changes {
		d.entries[c.New.Name].state, _, _ = inspect(d.local(c.New.Name), false) // one that cannot be read is not reused
	}

	if d.fresh {
		filetree.AwaitTick() // so that any write changes a file's stamp
	}
	d.dirty, d.fresh = false, false
	d.sealed = filetree.Now()
	return nil
}

// scan lists the directory, unless the task has replaced it.
func (d *Dir) scan(limit int, filter func(filetree.Entry) filetree.Verdict) (filetree.Listing, error) {
	if !d.isDir(".") {
		return nil, syscall.ENOTDIR
	}
	root, err := os.OpenRoot(d.path)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	return filetree.Scan(root, ".", limit, filter)
}

// Remove removes the directory.
func (d *Dir) Remove() {
	if d.path != "" {
		_ = filetree.RemoveAll(d.path) // the pool tries again when it closes
	}
	d.path, d.entries = "", nil
}
