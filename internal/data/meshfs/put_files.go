package meshfs

import (
	"cmp"
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/fanout"
	"github.com/meshnode/meshnode/storage"
)

// namingBatches is the number of batches that are named at once. With one, nothing would be sent while
// a batch waits for its last name and checks its folders.
const namingBatches = 2

// pendingFile is a local file that is about to be saved.
type pendingFile struct {
	*save
	local  string
	before api.FileInfo // what its path held when a forced put began
}

// placedBatch is files whose content has been replicated.
type placedBatch struct {
	files   []*pendingFile
	copies  int    // the lowest number of any file
	release func() // ends the protection of the local content
}

// saveFiles replicates and names files in batches. It names earlier batches while it replicates the
// next.
func (p *upload) saveFiles(ctx context.Context, sources []source) error {
	var read []*pendingFile
	if p.o.Force { // it replaces only the versions that existed when it began, so it reads them all first
		read = newPending(sources)
		if err := fanout.Do(ctx, parallelNames, read, func(ctx context.Context, f *pendingFile) (err error) {
			f.before, err = p.t.beginSave(ctx, f.save)
			return pathError("put", f.Info.Path, err)
		}); err != nil {
			return err
		}
	}
	naming, ctx := errgroup.WithContext(ctx)
	naming.SetLimit(namingBatches)
	for batch := range slices.Chunk(sources, batchSize) {
		var files []*pendingFile
		if p.o.Force {
			files, read = read[:len(batch)], read[len(batch):]
		} else {
			files = newPending(batch)
		}
		placed, err := p.place(ctx, files)
		if err != nil {
			return cmp.Or(naming.Wait(), err) // a failure to name cancels ctx
		}
		naming.Go(func() error {
			defer placed.release()
			return p.name(ctx, placed)
		})
	}
	return naming.Wait()
}

func newPending(sources []source) []*pendingFile {
	files := make([]*pendingFile, len(sources))
	for i, s := range sources {
		files[i] = &pendingFile{save: newSave(s.info), local: s.local}
	}
	return files
}

// place imports files and replicates their content. It includes the files that name will skip, so
// putting a file again restores content that was lost.
func (p *upload) place(ctx context.Context, files []*pendingFile) (placedBatch, error) {
	hold := p.t.cfg.Store.Hold()
	defer hold.Release()
	if err := p.importFiles(ctx, hold, files); err != nil {
		return placedBatch{}, err
	}
	infos := make([]api.FileInfo, len(files))
	for i, f := range files {
		infos[i] = f.Info
	}
	roots := rootsOf(infos)
	release := p.t.cfg.Store.Guard(roots)
	copies, err := p.t.cfg.Replicas.PlacePinned(ctx, roots, p.o.Copies)
	if err != nil {
		release()
		return placedBatch{}, err
	}
	return placedBatch{files, copies, release}, nil
}

// importFiles stores the content of files in hold, the small ones first.
func (p *upload) importFiles(ctx context.Context, hold *storage.Hold, files []*pendingFile) error {
	paths := make([]string, len(files))
	for i, f := range files {
		paths[i] = f.local
	}
	all, err := hold.ImportSmall(ctx, paths)
	if err != nil {
		return err
	}
	for i, imported := range all {
		p.record(files[i], imported)
	}
	p.report(0)
	for _, f := range files {
		if f.Info.CID.Defined() {
			continue
		}
		imported, err := p.t.cfg.Content.ImportChecked(ctx, hold, f.local, p.report)
		if err != nil {
			return err
		}
		p.record(f, imported)
	}
	return nil
}

func (p *upload) record(f *pendingFile, imported storage.Imported) {
	f.Info.CID, f.Info.Size = imported.Root, imported.Bytes
	p.imported += imported.Bytes
}

// report reports the progress, given the bytes that have been imported of the current file.
func (p *upload) report(bytes int64) {
	if p.progress != nil {
		p.progress(p.imported+bytes, p.total)
	}
}

// name writes the names of a batch.
func (p *upload) name(ctx context.Context, batch placedBatch) error {
	saves := changed(batch.files)
	err := p.t.saveAll(ctx, saves, p.isCreated)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.done.Skipped += len(batch.files) - len(saves); err != nil || len(saves) == 0 {
		return err
	}
	if wanted := min(p.o.Copies, len(p.t.cfg.Storing())); p.done.CopiesWanted == 0 || batch.copies-wanted < p.done.Copies-p.done.CopiesWanted {
		p.done.Copies, p.done.CopiesWanted = batch.copies, wanted
	}
	for _, s := range saves {
		p.done.Files++
		p.done.Bytes += s.Info.Size
	}
	return nil
}

// changed returns the saves of the files that the tree did not have yet, so that a forced put
// resumes an interrupted one.
func changed(files []*pendingFile) (saves []*save) {
	for _, f := range files {
		if was, is := f.before, f.Info; was.CID != is.CID || was.Copies != is.Copies || was.Mode != is.Mode {
			saves = append(saves, f.save)
		}
	}
	return saves
}
