package node

import (
	"context"

	"github.com/meshnode/meshnode/api"
)

type (
	// TrashEntry is what one action has taken out of the shared tree. See [api.TrashEntry].
	TrashEntry = api.TrashEntry
	// RestoreOptions configures Tree.Restore. See [api.RestoreOptions].
	RestoreOptions = api.RestoreOptions
	// RestoreStep is what a restore would do at one path. See [api.RestoreStep].
	RestoreStep = api.RestoreStep
)

// RemovePermanently is like Remove, but skips the trash. Earlier versions of the paths stay there.
func (t *Tree) RemovePermanently(ctx context.Context, name string, all bool) error {
	return t.n.core.Files.RemovePermanently(ctx, name, all)
}

// Trash lists what was removed or overwritten at and below a path in the last seven days, the latest first. If there is
// nothing, the path is taken as a path.Match pattern.
func (t *Tree) Trash(ctx context.Context, name string) ([]TrashEntry, error) {
	return t.n.core.Files.Trash(ctx, name)
}

// Restore undoes the latest loss at a path, or at each path that a pattern matches. For a directory that exists, it
// brings back what was removed from that directory, but nothing of an earlier one with its name, and no overwritten
// version. O.Force changes only whether files are replaced. Progress, which may be nil, counts paths.
//
// Restore fails with fs.ErrNotExist if there is no such entry. If some paths have other files now, or no live node has
// some content, it restores the rest and fails with fs.ErrExist or ErrNotFound. The entry then stays in the trash.
func (t *Tree) Restore(ctx context.Context, name string, o RestoreOptions, progress Progress) (Transferred, error) {
	return t.n.core.Files.Restore(ctx, name, o, progress)
}

// PlanRestore returns what Restore would do now, sorted by path, and changes nothing. It leaves out the paths that
// already have their old content.
func (t *Tree) PlanRestore(ctx context.Context, name string, o RestoreOptions) ([]RestoreStep, error) {
	return t.n.core.Files.PlanRestore(ctx, name, o)
}

// EmptyTrash deletes the entries that Trash would list, frees their space, and returns them.
func (t *Tree) EmptyTrash(ctx context.Context, name string) ([]TrashEntry, error) {
	return t.n.core.Files.EmptyTrash(ctx, name)
}
