package credfile

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
)

// maxListed bounds the entries that a message names.
const maxListed = 20

// Withheld is a local entry that stays behind, because the user has named only its directory or a pattern.
type Withheld struct {
	Path   string
	Reason string // see [Reason]
}

// Check reports whether an entry stays behind when its directory is stored. A link never does, because it is stored
// without content. Nor does a node's key, for which the whole directory is refused.
func Check(local string) (Withheld, bool) {
	info, err := os.Lstat(local)
	if err != nil || info.Mode().Type() == fs.ModeSymlink || datadir.IsKey(local) {
		return Withheld{}, false
	}
	reason := Reason(local, info)
	return Withheld{local, reason}, reason != ""
}

// CheckTarget is like [Check] for a path that is stored with the content that it leads to.
func CheckTarget(local string) (Withheld, bool) {
	info, err := os.Stat(local)
	if err != nil { // storing it reports the error
		return Withheld{}, false
	}
	reason := Reason(local, info)
	return Withheld{local, reason}, reason != ""
}

// Below applies [Check] to everything below a path. It leaves unreadable entries to the caller's own walk, and so
// fails only if ctx ends.
func Below(ctx context.Context, path string) (found []Withheld, err error) {
	top := path + string(filepath.Separator) // so that a link to a directory is followed
	err = filepath.WalkDir(top, func(local string, d fs.DirEntry, err error) error {
		if err != nil || local == top || ctx.Err() != nil {
			return ctx.Err()
		}
		withheld, isWithheld := Check(local)
		if !isWithheld {
			return nil
		}
		found = append(found, withheld)
		if d.IsDir() {
			return fs.SkipDir
		}
		return nil
	})
	return found, err
}

// Paths returns the paths of entries.
func Paths(entries []Withheld) (paths []string) {
	for _, e := range entries {
		paths = append(paths, e.Path)
	}
	return paths
}

// List describes entries for a message.
func List(entries []Withheld) string {
	var texts []string
	for _, e := range entries {
		texts = append(texts, e.Path+" "+e.Reason)
	}
	return quantity.JoinUpTo(texts, ", ", maxListed)
}

// RefuseInputs fails with api.ErrInput if there are any entries, which a job would read as its input. Leaving them
// out would change its result.
func RefuseInputs(entries []Withheld) error {
	if len(entries) == 0 {
		return nil
	}
	return fmt.Errorf("%w: every member could read the job's input, and %s; move such an entry elsewhere, "+
		"or share it on purpose with meshnode put and read it from the tree", api.ErrInput, List(entries))
}

// RefuseMatches is like [RefuseInputs] for the paths that a pattern or a directory has selected. It follows links.
func RefuseMatches(paths []string) error {
	var found []Withheld
	for _, local := range paths {
		if withheld, isWithheld := CheckTarget(local); isWithheld {
			found = append(found, withheld)
		}
	}
	return RefuseInputs(found)
}
