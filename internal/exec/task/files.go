package task

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/meshnode/meshnode/internal/data/fileset"
	"github.com/meshnode/meshnode/internal/exec/command"
	"github.com/meshnode/meshnode/internal/exec/filecache"
	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/internal/exec/tenant"
	"github.com/meshnode/meshnode/internal/exec/workspace"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Files fetches a program's files to the local disk. They stay until release is called.
func (r *Runner) Files(ctx context.Context, get storage.Getter, files []protocol.File) (local []subprocess.File, release func(), err error) {
	t := &tracker{Getter: get}
	defer t.end()
	return r.fetchFiles(ctx, t, files)
}

func (r *Runner) fetchFiles(ctx context.Context, get *tracker, files []protocol.File) (local []subprocess.File, release func(), err error) {
	var releases []func()
	release = func() {
		for _, r := range releases {
			r()
		}
	}
	for _, f := range files {
		if f.Name == protocol.FileSetName {
			continue // see shareFiles
		}
		path, done, err := fetchFile(ctx, r.files, get, f.CID)
		if err != nil {
			release()
			return nil, nil, err
		}
		releases = append(releases, done)
		local = append(local, subprocess.File{Name: f.Name, Path: path, Exec: f.Exec})
	}
	return local, release, nil
}

// shareFiles adds to shipped the files that all commands of its job share: the job's file set, and
// what the jobs before a script returned. They stay on the disk until release is called.
func (t *running) shareFiles(ctx context.Context, p *protocol.Program, shipped []subprocess.File) (files command.Files, release func(), err error) {
	m, releaseSet, releaseAfter := t.w.Manifest, func() {}, func() {}
	files = command.Files{Shipped: shipped, Owner: fmt.Sprint(tenant.Of(m.Submitter, m.Require.Network))}
	if at := slices.IndexFunc(p.Files, func(f protocol.File) bool { return f.Name == protocol.FileSetName }); at >= 0 {
		root := p.Files[at].CID
		fill := func(to *workspace.Source, claim *workspace.Claim) error { return t.extractSet(ctx, root, to, claim) }
		files.Set, releaseSet, err = t.r.sets.Source(ctx, files.Owner, root, fill)
		if err != nil {
			return files, nil, err
		}
	}
	if m.Traits().Scripts && len(m.After) > 0 && t.r.cfg.Returned != nil {
		files.Overrides = m.Overrides
		files.After, releaseAfter, err = t.fetchReturned(ctx, files.Owner)
		if err != nil {
			releaseSet()
			return files, nil, err
		}
	}
	return files, func() { releaseSet(); releaseAfter() }, nil
}

// ErrPartial reports that a job lacks some of the files that other jobs with its dependencies may have.
var ErrPartial = errors.New("the files of an earlier job are missing")

// fetchReturned provides the files of a script's dependencies. An owner's jobs with the same dependencies
// share them, but only if they are complete.
func (t *running) fetchReturned(ctx context.Context, owner string) (dir string, release func(), err error) {
	fetch := func(key any, partial bool) (string, func(), error) {
		fill := func(to *workspace.Source, _ *workspace.Claim) error { return t.r.cfg.Returned(ctx, t.w, partial, to) }
		return t.r.sets.Source(ctx, owner, key, fill)
	}
	dir, release, err = fetch(t.w.Manifest.After, false)
	if errors.Is(err, ErrPartial) {
		return fetch(t.w.Job, true)
	}
	return dir, release, err
}

// extractSet lists a file set in a source. It fetches and writes only the contents that no other source of the
// claim's owner has.
func (t *running) extractSet(ctx context.Context, root protocol.CID, to *workspace.Source, claim *workspace.Claim) error {
	prefetch := func(blocks []protocol.CID) { t.r.cfg.Inputs.Prefetch(ctx, blocks, t.w.Inputs) }
	source := fileset.Source{Get: t.get, Prefetch: prefetch, Link: t.r.cfg.Link}
	entries, err := source.List(ctx, root)
	if err != nil {
		return t.get.failure(root, err)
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
		Progress: func(done, total int64) { t.w.Preparing("the job's files", done, total) },
	})
	switch {
	case errors.As(err, new(*fs.PathError)): // of this node's disk
		return fmt.Errorf("writing the job's files: %w", err)
	case err != nil:
		return t.get.failure(root, err)
	}
	return nil
}

// fetchFile returns the path of a local copy of file c. The copy stays until release is called.
func fetchFile(ctx context.Context, k *filecache.Cache, g *tracker, c protocol.CID) (path string, release func(), err error) {
	return k.Provide(ctx, c, func(path string) error { return loadFile(ctx, g, c, path, k.Limit()) })
}

// loadFile atomically writes file c to path.
func loadFile(ctx context.Context, g *tracker, c protocol.CID, path string, limit int64) error {
	f, err := storage.NewFile(ctx, g, c)
	if err != nil {
		return g.failure(c, err)
	}
	if f.Size() > limit {
		return &Failed{Kind: protocol.FailLoad, Text: fmt.Sprintf("the program's file %s has %d bytes; the limit is %d", c, f.Size(), limit)}
	}
	temp, err := os.CreateTemp(filepath.Dir(path), "new-*")
	if err == nil {
		defer os.Remove(temp.Name()) // fails harmlessly after the rename
		_, err = io.Copy(temp, g.reader(c, f))
		err = errors.Join(err, temp.Close())
	}
	if err == nil {
		err = os.Rename(temp.Name(), path)
	}
	if err != nil {
		return fmt.Errorf("writing a program's file: %w", err)
	}
	return nil
}
