package commands

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/workspace"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// keepSets limits the file sets in the cache.
const keepSets = 8

// shareFiles adds to shipped the files that all commands of its job share: the job's file set, and
// what the jobs before a script returned. They stay on the disk until release is called.
func (c *commandLaunch) shareFiles(ctx context.Context, shipped []subprocess.File) (files command.Files, release func(), err error) {
	m := c.manifest
	releaseSet, releaseAfter := func() {}, func() {}
	files = command.Files{Shipped: shipped, Owner: fmt.Sprint(c.owner)}
	if c.Work.Handover.Inherited() != nil { // the script has its copies
		return files, func() {}, nil
	}
	if at := slices.IndexFunc(c.Program.Files, func(f protocol.File) bool { return f.Name == protocol.FileSetName }); at >= 0 {
		root := c.Program.Files[at].CID
		fill := func(to *workspace.Source, claim *workspace.Claim) error { return c.extractSet(ctx, root, to, claim) }
		files.Set, releaseSet, err = c.host.sets.Source(ctx, files.Owner, root, fill)
		if err != nil {
			return files, nil, err
		}
	}
	if m.Traits().Scripts && len(m.After) > 0 && c.host.Returned != nil {
		files.Known = workspace.Knowledge{Overrides: m.Overrides, Fetched: m.Fetched}
		files.After, releaseAfter, err = c.fetchReturned(ctx, files.Owner)
		if err != nil {
			releaseSet()
			return files, nil, err
		}
	}
	return files, func() { releaseSet(); releaseAfter() }, nil
}

// fetchReturned provides the files of a script's dependencies. An owner's jobs with the same dependencies
// share them, but only if they are complete.
func (c *commandLaunch) fetchReturned(ctx context.Context, owner string) (dir string, release func(), err error) {
	fetch := func(key any, partial bool) (string, func(), error) {
		fill := func(to *workspace.Source, _ *workspace.Claim) error {
			return c.host.Returned(ctx, *c.Work, partial, to)
		}
		return c.host.sets.Source(ctx, owner, key, fill)
	}
	dir, release, err = fetch(c.manifest.After, false)
	if errors.Is(err, task.ErrPartial) {
		return fetch(c.Work.Job, true)
	}
	return dir, release, err
}

// extractSet lists a file set in a source. It fetches and writes only the contents that no other source of the
// claim's owner has.
func (c *commandLaunch) extractSet(ctx context.Context, root protocol.CID, to *workspace.Source, claim *workspace.Claim) error {
	prefetch := func(blocks []protocol.CID) { c.host.Inputs.Prefetch(ctx, blocks, c.Work.Inputs) }
	source := fileset.Source{Get: c.Blocks, Prefetch: prefetch, Link: c.host.Link}
	entries, err := source.List(ctx, root)
	if err != nil {
		return c.Blocks.Failure(root, err)
	}

	id := func(e fileset.Entry) string { return fmt.Sprintf("%x %d", string(e.Content), e.Size) }
	var missing []fileset.Entry
	for _, e := range entries {
		if !e.IsRegular() {
			to.Refer(e.File, "")
			continue
		}
		content, mustWrite := claim.Add(id(e))
		to.Refer(e.File, content)
		if mustWrite {
			missing = append(missing, e)
		}
	}

	err = source.Write(ctx, missing, fileset.Target{
		Path:     func(i int) string { return claim.Draft(id(missing[i])) },
		Done:     func(i int, _ bool) error { return claim.Store(id(missing[i])) },
		Progress: func(done, total int64) { c.Work.Preparing("the job's files", done, total) },
	})
	switch {
	case errors.As(err, new(*fs.PathError)): // of this node's disk
		return fmt.Errorf("writing the job's files: %w", err)
	case err != nil:
		return c.Blocks.Failure(root, err)
	}
	return nil
}
