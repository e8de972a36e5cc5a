package rootfs

import (
	"fmt"
	"os"
	"slices"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/feature/sandbox/overlay"
	"github.com/meshnode/meshnode/internal/feature/sandbox/pathset"
)

// AddTree adds a place that shows a detached mount of a directory, which the caller keeps open until the
// command has exited. Unlike other places, it is required: a command does not start without it. No other
// place is made at or below it.
func (l *Layout) AddTree(path string, tree *os.File, readOnly bool) {
	l.trees = append(l.trees, tree)
	l.Places = append(l.Places, Place{Path: path, ReadOnly: readOnly, Tree: len(l.trees)})
}

// inTree reports whether a path is at or below that of a tree.
func (l *Layout) inTree(path string) bool {
	return slices.ContainsFunc(l.Places, func(p Place) bool { return p.Tree > 0 && pathset.Within(path, p.Path) })
}

// MissingTree returns an error unless all trees of the layout were placed.
func (l *Layout) MissingTree(p Placement) error {
	for _, r := range slices.Backward(p.Refused) { // a tree follows other places of the same path
		isTree := slices.ContainsFunc(l.Places, func(place Place) bool { return place.Tree > 0 && place.Path == r.Path })
		if isTree && !slices.Contains(p.Placed, r.Path) {
			err := fmt.Errorf("nothing can be mounted at %s, because %s", r.Path, r.Reason)
			if l.Root != nil && r.ByRoot {
				return cause.Mark(err, overlay.ErrConflict)
			}
			return err
		}
	}
	return nil
}

// ReadOnlyTrees returns the paths of the trees that the command cannot write.
func (l *Layout) ReadOnlyTrees() (paths []string) {
	for _, p := range l.Places {
		if p.Tree > 0 && p.ReadOnly {
			paths = append(paths, p.Path)
		}
	}
	return paths
}

// Trees returns the mounts that AddTree was given, in order.
func (l *Layout) Trees() []*os.File { return l.trees }
