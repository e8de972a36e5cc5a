package batch

import (
	"context"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/merge"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/internal/core/job/checkpoint"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
)

// A file that a retry names counts instead of the versions of its checkpoints and its dependencies. A file that only
// comes along, in a folder or an update, may be an output that is ahead of the checkpoint. If the checkpoint has
// another version of it, the retry is refused. So it is if the checkpoint has changed a file that the user has removed.

// listChanges sets e.named and e.inFolders. Sent has the entries of job.sharedFiles before any was replaced.
func (e *edit) listChanges(c *shellcmd.Command, sent map[string]fileset.Entry) {
	e.workDir = c.WorkDir()
	e.named, e.inFolders = merge.Listing{}, merge.Listing{}
	for name, r := range e.files {
		version := checkpoint.VersionOf(fileset.Entry{Size: r.Size, Content: r.CID})
		old, wasSent := sent[name]
		switch {
		case name == e.script || !isBelowAny(name, e.folders):
			e.named[path.Join(e.workDir, name)] = version
		case !wasSent || checkpoint.VersionOf(old) != version:
			e.inFolders[path.Join(e.workDir, name)] = version
		default:
			r.unchanged = true
		}
	}
	for name := range e.update.changed {
		if e.files[name] == nil {
			e.inFolders[path.Join(e.workDir, name)] = checkpoint.VersionOf(e.update.shared[name])
		}
	}
}

// fromWorkDir returns the sorted paths from the working directory to some entries of the task's directory.
func (e *edit) fromWorkDir(names []string) (paths []string) {
	for _, name := range names {
		relative, _ := filepath.Rel(e.workDir, name) // both are relative
		paths = append(paths, relative)
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// override makes the named files count instead of those of the retry's dependencies. It does not require
// protocol.LevelOverrides, because no conflict is known, and a mesh of earlier workers must still take every retry.
//
// The files that have changed in the retry's folders no longer count as only fetched, unless the submitter's
// directory knows better.
func (e *edit) override(m *protocol.Manifest, current *api.CurrentFiles) {
	changed := map[string]bool{}
	for _, name := range e.fromWorkDir(slices.Collect(maps.Keys(e.inFolders))) {
		changed[name] = true
		for dir := range merge.Parents(name) {
			changed[dir] = true
		}
	}
	m.Fetched = slices.DeleteFunc(slices.Clone(m.Fetched), func(name string) bool { return changed[name] })
	inherits := len(m.After) > 0 && m.Traits().Scripts
	if inherits && current != nil && current.Comparison != nil {
		m.Fetched = current.Comparison.Fetched
		for _, o := range current.Comparison.Overrides {
			isSame := func(old protocol.Override) bool { return old.Job == o.Job && slices.Equal(old.Paths, o.Paths) }
			if !slices.ContainsFunc(m.Overrides, isSame) {
				m.Overrides = append(slices.Clip(m.Overrides), o)
			}
		}
	}

	if inherits && len(e.named) > 0 {
		named := protocol.Override{Paths: e.fromWorkDir(slices.Collect(maps.Keys(e.named)))}
		m.Overrides = append(slices.Clip(m.Overrides), named)
	}
}

// rebase replaces each of some local checkpoints with one that lacks the named files. It fails if a checkpoint has
// its own version of another file that has changed.
func (s *Service) rebase(ctx context.Context, roots map[int]protocol.CID, e *edit) error {
	if err := s.checkRemovals(ctx, roots, e); err != nil {
		return err
	}
	if len(e.named)+len(e.inFolders) == 0 {
		return nil
	}
	var contested []string
	for i, root := range roots {
		var conflicts []string
		root, _, err := s.Checkpoints.Rebase(ctx, root, e.named, merge.Ours, e.put)
		if err == nil {
			roots[i], conflicts, err = s.Checkpoints.Rebase(ctx, root, e.inFolders, merge.Theirs, e.put)
		}
		if err != nil {
			return fmt.Errorf("replacing files in a checkpoint: %w", err)
		}
		contested = append(contested, conflicts...)
	}

	if len(contested) > 0 {
		return fmt.Errorf("%w: both you and the checkpoint have changed %s; name each with --file to resume with your version, "+
			"or pass --resume=false to start over", api.ErrInput, quoteNames(e.fromWorkDir(contested)))
	}
	return nil
}

// checkRemovals fails if one of some local checkpoints would bring back a file that the user has removed.
func (s *Service) checkRemovals(ctx context.Context, roots map[int]protocol.CID, e *edit) error {
	if len(e.update.gone) == 0 {
		return nil
	}
	removals := merge.Listing{}
	for name := range e.update.gone {
		removals[path.Join(e.workDir, name)] = checkpoint.Removed
	}
	var contested []string
	for _, root := range roots {
		_, conflicts, err := s.Checkpoints.Rebase(ctx, root, removals, merge.Theirs, e.put)
		if err != nil {
			return fmt.Errorf("reading a checkpoint: %w", err)
		}
		contested = append(contested, conflicts...)
	}

	if len(contested) > 0 {
		return fmt.Errorf("%w: you have removed %s, which the checkpoint has changed; pass --resume=false to start over, "+
			"or retry the job from another directory to resume with its stored files", api.ErrInput, quoteNames(e.fromWorkDir(contested)))
	}
	return nil
}

// maxNamed bounds the files that an error names.
const maxNamed = 8

func quoteNames(names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = strconv.Quote(name)
	}
	return quantity.JoinUpTo(quoted, ", ", maxNamed)
}
