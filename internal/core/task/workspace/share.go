package workspace

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"

	"github.com/meshnode/meshnode/internal/base/filetree"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// Share makes the directory hold exactly the files that list returns, and writes only those that it lacks. It
// must be the first call after Open. It does not call list if the previous task had the same key, unless that
// is "".
func (d *Dir) Share(key string, list func() ([]File, error)) error {
	isListed := key != "" && key == d.key
	if isListed && len(d.entries) == len(d.files)+1 {
		return nil
	}
	if !isListed {
		d.key = ""
		all, err := list()
		if err == nil {
			d.files, err = treeOf(all)
		}
		if err != nil {
			return err
		}
		d.key = key
	}
	return d.update()
}

// treeOf returns files by name. Of two with one name, the later counts. It adds the directories that lead to them,
// in place of any files and links with those names.
func treeOf(files []File) (map[string]File, error) {
	tree := make(map[string]File, len(files))
	for _, f := range files {
		if f.Name == "." && f.Folder {
			continue
		}
		if !shellcmd.Inside(f.Name) {
			return nil, fmt.Errorf("invalid file name %q", f.Name)
		}
		tree[f.Name] = f
	}
	for _, name := range slices.Collect(maps.Keys(tree)) {
		for dir := path.Dir(name); dir != "." && !tree[dir].Folder; dir = path.Dir(dir) {
			tree[dir] = folder(dir)
		}
	}
	return tree, nil
}

// update applies the difference between the entries that Reset has kept and d.files.
func (d *Dir) update() error {
	var have, want filetree.Listing
	for name, e := range d.entries {
		if name != "." {
			have = append(have, d.unsealed(e.File))
		}
	}
	for _, f := range d.files {
		want = append(want, d.unsealed(f))
	}
	changes := filetree.Diff(have, want)
	err := d.apply(changes, func(e *filetree.Entry) filetree.Content { return filetree.Content{Path: d.files[e.Name].Path} })
	if err != nil {
		return err
	}

	for _, c := range changes {
		if c.New == nil {
			delete(d.entries, c.Old.Name)
			continue
		}
		d.entries[c.New.Name] = &entry{role: shared, stamp: c.New.Stamp}
		d.fresh = d.owner != ""
	}
	for name, f := range d.files {
		d.entries[name].File = f
		d.dirty = true // a directory may have other attributes now
	}
	return nil
}

// unsealed describes a file as it is before Seal, when directories are still private and writable.
func (d *Dir) unsealed(f File) filetree.Entry {
	e := filetree.Entry{Name: f.Name}
	switch {
	case f.Folder:
		e.Mode = fs.ModeDir | 0o700
		return e
	case f.Link != "":
		e.Mode = fs.ModeSymlink
		e.Target = f.Link
		return e
	case f.Attrs != nil:
		e.Mode = f.Attrs.Mode()
		e.ModTime = f.Attrs.ModTime()
		if !f.predated.IsZero() {
			e.ModTime = f.predated
		}
	case f.Exec:
		e.Mode = d.defaultMode(0o755)
	default:
		e.Mode = d.defaultMode(0o644)
	}
	e.Size = f.Size
	e.Content = cmp.Or(f.content, f.Path)
	return e
}

// SetPublic says whether all users may read the entries that have no attributes. It must precede Open.
func (d *Dir) SetPublic(public bool) {
	if public != d.public {
		d.Remove()
	}
	d.public = public
}

func (d *Dir) defaultMode(public fs.FileMode) fs.FileMode {
	if d.public {
		return public
	}
	return public & 0o700
}
