package envtree

import (
	"maps"
	"os"
	"slices"

	"github.com/meshnode/meshnode/internal/base/filetree"
)

// List is like Scan for given files: the local path of each name, and the text of further ones. It leaves out
// those that are not regular files, because images often delete the tests of packages.
func List(paths, texts map[string]string) (*Listing, error) {
	var entries []entry
	for _, name := range slices.Sorted(maps.Keys(paths)) {
		info, err := os.Stat(paths[name])
		switch {
		case filetree.IsAbsent(err):
		case err != nil:
			return nil, err
		case info.Mode().IsRegular():
			entries = append(entries, entry{name: name, path: paths[name], info: info})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		entries = append(entries, entry{name: name, text: texts[name]})
	}
	return newListing(entries), nil
}

// newListing adds the entries' bytecode. That gets sets of its own, because any import may add to it.
func newListing(entries []entry) *Listing {
	l := &Listing{}
	for _, group := range [][]entry{entries, bytecodeOf(entries)} {
		for part := range slices.Chunk(group, partFiles) {
			l.Parts = append(l.Parts, part)
		}
	}
	return l
}

// Size returns the bytes of the local files.
func (p Part) Size() (size int64) {
	for _, e := range p {
		if e.info != nil && !e.info.IsDir() {
			size += e.info.Size()
		}
	}
	return size
}
