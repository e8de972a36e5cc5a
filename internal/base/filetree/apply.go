package filetree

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
	"syscall"
	"time"
)

// ownerAccess are the permissions that changing a directory's entries needs.
const ownerAccess = 0o700

// Content says where the bytes of a regular file come from.
type Content struct {
	// Path names a local file. It is copied, by reflink where the file system can, and never linked.
	Path string
	// Move allows renaming that file instead.
	Move bool
	// Reader provides Entry.Size bytes if Path is "".
	Reader io.Reader
}

// Apply makes changes in dir, where each name must be as its Old describes it. A directory's change must precede
// those of its entries. Apply calls content for each file that it has to write, and sets the Stamp of each New
// file and link. No other process may change the tree meanwhile.
//
// Apply never overwrites a name that it does not expect. It therefore fails if the disk takes two names for one,
// as those do that ignore case or Unicode form. After an error, the tree may have any part of the changes.
func Apply(dir string, changes []Change, content func(*Entry) Content) error {
	a := &applier{dir: dir, content: content, entered: map[string]bool{}, deferred: map[string]*Entry{}}
	return cmp.Or(a.apply(changes), a.finish())
}

type applier struct {
	dir     string
	content func(*Entry) Content

	entered  map[string]bool   // the names that are known to be writable directories, and not links
	deferred map[string]*Entry // the directories that get their attributes in the end, by local path
}

func (a *applier) local(name string) string { return filepath.Join(a.dir, filepath.FromSlash(name)) }

func (a *applier) apply(changes []Change) error {
	for _, c := range changes {
		name := c.name()
		isInside := filepath.IsLocal(name) && path.Clean(name) == name
		if !isInside || name == "." && !c.isInPlace() {
			return fmt.Errorf("invalid file name %q", name)
		}
	}
	// Removals come first, because a new name may differ from an old one only in case.
	for _, c := range slices.Backward(changes) {
		if c.Old == nil || c.isInPlace() {
			continue
		}
		if err := a.remove(c.Old.Name); err != nil {
			return err
		}
	}
	for _, c := range changes {
		if c.New == nil {
			continue
		}
		if err := a.put(c.New, c.isInPlace()); err != nil {
			return err
		}
	}
	return nil
}

// enter checks that name and its parents are directories, and makes them writable until finish.
func (a *applier) enter(name string) error {
	if a.entered[name] {
		return nil
	}
	if name != "." {
		if err := a.enter(path.Dir(name)); err != nil {
			return err
		}
	}
	info, err := os.Lstat(a.local(name))
	switch {
	case err != nil:
		return err
	case !info.IsDir():
		return &fs.PathError{Op: "open", Path: a.local(name), Err: syscall.ENOTDIR}
	}
	a.entered[name] = true
	if info.Mode()&ownerAccess == ownerAccess {
		return nil
	}
	a.deferred[a.local(name)] = &Entry{Mode: info.Mode()}
	return os.Chmod(a.local(name), info.Mode()|ownerAccess)
}

func (a *applier) remove(name string) error {
	if err := a.enter(path.Dir(name)); err != nil {
		return err
	}
	delete(a.entered, name)
	delete(a.deferred, a.local(name))
	return RemoveAll(a.local(name))
}

// put creates an entry unless it exists, and gives it its attributes.
func (a *applier) put(e *Entry, exists bool) error {
	to := a.local(e.Name)
	if err := a.enter(path.Dir(e.Name)); err != nil {
		return err
	}
	if !exists {
		if err := a.create(e, to); errors.Is(err, fs.ErrExist) {
			return a.explainTaken(e.Name, err)
		} else if err != nil {
			return err
		}
	}

	switch {
	case e.Mode.IsDir():
		if err := a.enter(e.Name); err != nil {
			return err
		}
		a.deferred[to] = e
		return nil
	case e.Mode.IsRegular():
		if err := setAttributes(to, e); err != nil {
			return err
		}
	}
	info, err := os.Lstat(to)
	if err == nil {
		e.Stamp = StampOf(info)
	}
	return err
}

// create fails with fs.ErrExist if the name is taken.
func (a *applier) create(e *Entry, to string) error {
	switch e.Mode.Type() {
	case fs.ModeDir:
		return os.Mkdir(to, ownerAccess)
	case fs.ModeSymlink:
		return os.Symlink(e.Target, to)
	case 0:
		return a.content(e).create(e, to)
	}
	return fmt.Errorf("%q is a special file, which cannot be copied", e.Name)
}

// explainTaken names the entry that the disk takes for name. It returns err if it finds none.
func (a *applier) explainTaken(name string, err error) error {
	taken, _ := os.Lstat(a.local(name))
	siblings, _ := os.ReadDir(a.local(path.Dir(name)))
	for _, sibling := range siblings {
		other := path.Join(path.Dir(name), sibling.Name())
		if info, _ := sibling.Info(); other != name && os.SameFile(info, taken) {
			return fmt.Errorf("this disk takes %+q and %+q for one name, because it ignores case or Unicode form; "+
				"rename one of them", other, name)
		}
	}
	return err
}

// finish gives directories their attributes. Entries come before their parents, whose mode may forbid access.
func (a *applier) finish() (err error) {
	for _, local := range slices.Backward(slices.Sorted(maps.Keys(a.deferred))) {
		err = cmp.Or(err, setAttributes(local, a.deferred[local]))
	}
	return err
}

func setAttributes(local string, e *Entry) error {
	if !e.ModTime.IsZero() {
		if err := os.Chtimes(local, time.Time{}, e.ModTime); err != nil {
			return err
		}
	}
	return os.Chmod(local, e.Mode)
}

// create creates a file with this content. It fails with fs.ErrExist if the name is taken.
func (c Content) create(e *Entry, to string) error {
	if c.Move {
		if _, err := os.Lstat(to); err == nil { // renaming would replace it
			return &fs.PathError{Op: "create", Path: to, Err: fs.ErrExist}
		}
		if os.Rename(c.Path, to) == nil {
			return nil
		}
	}
	if c.Path != "" && clone(c.Path, to) {
		return nil
	}

	f, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	if err := cmp.Or(c.copyTo(f, e.Size), f.Close()); err != nil {
		return fmt.Errorf("copying %q: %w", e.Name, err)
	}
	return nil
}

func (c Content) copyTo(f *os.File, size int64) error {
	if c.Path == "" {
		_, err := io.CopyN(f, c.Reader, size)
		return err
	}
	from, err := os.Open(c.Path)
	if err != nil {
		return err
	}
	defer from.Close()
	_, err = f.ReadFrom(from) // on Linux, this shares blocks where the file system can
	return err
}
