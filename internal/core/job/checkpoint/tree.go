package checkpoint

import (
	"cmp"
	"context"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// tree holds stored entries by their names in the task's directory. Directories may be implied.
type tree map[string]fileset.Entry

// sorted returns the entries, with each directory before its own.
func (t tree) sorted() []fileset.Entry {
	return slices.SortedFunc(maps.Values(t), func(a, b fileset.Entry) int { return cmp.Compare(a.Name, b.Name) })
}

func (t tree) extract(ctx context.Context, get dag.Getter, create shellcmd.CreateFunc) error {
	for _, e := range t.sorted() {
		if err := e.Extract(ctx, get, create); err != nil {
			return err
		}
	}
	return nil
}

// isBelowFile reports whether one of a name's directories is a file or a link instead.
func (t tree) isBelowFile(name string) bool {
	for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
		if e, exists := t[dir]; exists && !e.Folder {
			return true
		}
	}
	return false
}

// state returns the entries of the checkpoint itself, and those that its links lead to. The others are outputs.
func (t tree) state(ownDir string) tree {
	targets := map[string]bool{}
	isState := func(name string) bool {
		for at := name; at != "."; at = path.Dir(at) {
			if targets[at] {
				return true
			}
		}
		return shellcmd.InCheckpoint(name, ownDir)
	}
	for grown := true; grown; {
		grown = false
		for name, e := range t {
			if target, inside := linkTarget(e.File, ownDir); inside && isState(name) && !targets[target] {
				targets[target] = true
				grown = true
			}
		}
	}
	state := maps.Clone(t)
	maps.DeleteFunc(state, func(name string, _ fileset.Entry) bool { return !isState(name) })
	return state
}

// under returns entries as they are named inside a directory.
func under(dir string, entries []fileset.Entry) []fileset.Entry {
	moved := slices.Clone(entries)
	for i := range moved {
		moved[i].Name = path.Join(dir, moved[i].Name)
	}
	return moved
}

// LooksSame reports whether two entries have the same kind and target, and for files the same size and time.
func LooksSame(a, b shellcmd.File) bool {
	if !a.IsRegular() || !b.IsRegular() {
		return a.Folder == b.Folder && path.Clean(a.Link) == path.Clean(b.Link)
	}
	return a.Size == b.Size && modTime(a).Equal(modTime(b))
}

func modTime(f shellcmd.File) time.Time {
	if f.Attrs == nil {
		return time.Time{}
	}
	return f.Attrs.ModTime()
}

func sameContent(a, b fileset.Entry) bool {
	return a.Folder == b.Folder && a.Link == b.Link && a.Content == b.Content
}
