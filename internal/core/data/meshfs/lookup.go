package meshfs

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/meshfs/namespace"
	"github.com/meshnode/meshnode/protocol"
)

// Stat describes a path.
func (t *Tree) Stat(ctx context.Context, name string) (api.FileInfo, error) {
	clean, err := namespace.Clean(name)
	if err != nil {
		return api.FileInfo{}, err
	}
	e, err := t.lookup(ctx, clean)
	return e.Info, pathError("stat", clean, err)
}

// lookup returns the entry that a clean path shows. It fails with fs.ErrNotExist.
func (t *Tree) lookup(ctx context.Context, clean string) (namespace.Entry, error) {
	stored, err := t.cfg.Entries.Read(ctx, entryName(clean))
	if err != nil {
		return namespace.Entry{}, err
	}
	changed := t.clock.observe(stored)
	current, _ := namespace.View(clean, stored.FileState())
	if current != nil {
		current.Changed = changed
	}
	if current == nil && clean == "/" { // the root has an entry only to record its time
		return namespace.Entry{Key: "/", Info: api.FileInfo{Path: "/", Kind: api.KindFolder, Mode: 0o755}}, nil
	}
	if current == nil {
		current, err = t.conflictAt(ctx, clean)
	}
	switch {
	case err != nil:
		return namespace.Entry{}, err
	case current == nil:
		return namespace.Entry{}, fs.ErrNotExist
	}
	return *current, nil
}

// conflictAt returns the conflict file that appears at a path, or nil.
func (t *Tree) conflictAt(ctx context.Context, clean string) (*namespace.Entry, error) {
	if _, may := namespace.ConflictOf(clean); !may {
		return nil, nil
	}
	all, err := t.children(ctx, path.Dir(clean))
	if i := slices.IndexFunc(all, func(e namespace.Entry) bool { return e.Info.Path == clean && e.IsConflict() }); i >= 0 {
		return &all[i], nil
	}
	return nil, err
}

// List returns the contents of a directory, sorted by name.
func (t *Tree) List(ctx context.Context, name string) ([]api.FileInfo, error) {
	clean, err := namespace.Clean(name)
	if err != nil {
		return nil, err
	}
	if err := t.checkDir(ctx, clean); err != nil {
		return nil, pathError("list", clean, err)
	}
	all, err := t.children(ctx, clean)
	var infos []api.FileInfo
	for _, e := range all {
		infos = append(infos, e.Info)
	}
	return infos, err
}

// children returns the entries directly below a path, whether or not it is a directory.
func (t *Tree) children(ctx context.Context, clean string) ([]namespace.Entry, error) {
	stored, err := t.cfg.Entries.ListDir(ctx, dirPrefix(clean))
	if err != nil {
		return nil, pathError("list", clean, err)
	}
	states := make(map[string]protocol.FileState, len(stored))
	for key, e := range stored {
		if !e.Deleted {
			states[key] = e.FileState()
		}
	}
	all := namespace.Dir(states)
	for i, e := range all {
		all[i].Changed = t.clock.observe(stored[e.Key])
	}
	return all, nil
}

func dirPrefix(clean string) string { return strings.TrimSuffix(clean, "/") + "/" }

// checkDir fails with fs.ErrNotExist or api.ErrNotFolder unless a path is a directory.
func (t *Tree) checkDir(ctx context.Context, clean string) error {
	if clean == "/" {
		return nil
	}
	e, err := t.lookup(ctx, clean)
	if err == nil && e.Info.Kind != api.KindFolder {
		return api.ErrNotFolder
	}
	return err
}

// checkParent is checkDir for the directory that contains a path. The error names that directory.
func (t *Tree) checkParent(ctx context.Context, clean string) error {
	parent := path.Dir(clean)
	return pathError("open", parent, t.checkDir(ctx, parent))
}

// notADir reports whether err is a definite answer of checkDir.
func notADir(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, api.ErrNotFolder)
}
