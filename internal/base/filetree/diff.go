package filetree

import (
	"cmp"
	"io/fs"
	"slices"
)

// Change turns one entry into another of the same name. Old is nil for a new name, and New for a removed one.
type Change struct{ Old, New *Entry }

func (c Change) name() string { return cmp.Or(c.New, c.Old).Name }

// Diff returns the changes that turn one listing into another, sorted by name. They point into the listings.
//
// Two files are equal if their modes, times and Content are. If either lacks a Content, their stamps decide,
// so those of from must have been settled. The times of directories and links do not count.
func Diff(from, to Listing) (changes []Change) {
	rest := make(map[string]*Entry, len(from))
	for i := range from {
		rest[from[i].Name] = &from[i]
	}
	for i := range to {
		e := &to[i]
		if old := rest[e.Name]; old == nil || !old.equals(e) {
			changes = append(changes, Change{Old: old, New: e})
		}
		delete(rest, e.Name)
	}
	for _, old := range rest {
		changes = append(changes, Change{Old: old})
	}
	slices.SortFunc(changes, func(a, b Change) int { return cmp.Compare(a.name(), b.name()) })
	return changes
}

func (e *Entry) equals(o *Entry) bool {
	switch {
	case e.Mode.Type() == fs.ModeSymlink:
		return o.Mode.Type() == fs.ModeSymlink && e.Target == o.Target
	case e.Mode != o.Mode:
		return false
	case e.Mode.IsDir():
		return true
	case e.Content != "" && o.Content != "":
		return e.Content == o.Content && e.ModTime.Equal(o.ModTime)
	}
	return e.Stamp != Stamp{} && e.Stamp == o.Stamp
}

// isInPlace reports whether a change only sets the mode and the time of an entry.
func (c Change) isInPlace() bool {
	switch {
	case c.Old == nil || c.New == nil || c.Old.Mode.Type() != c.New.Mode.Type():
		return false
	case c.New.Mode.IsDir():
		return true
	}
	sameContent := c.New.Content != "" && c.New.Content == c.Old.Content
	return c.New.Mode.IsRegular() && sameContent && !c.New.ModTime.IsZero()
}
