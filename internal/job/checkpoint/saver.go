package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/internal/exec/task"
	"github.com/meshnode/meshnode/internal/lifetime"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

const (
	// pollEvery is how often a worker looks for a new checkpoint.
	pollEvery = 250 * time.Millisecond
	// confirmAfter is how long a script must survive a snapshot before the snapshot counts. Killing a
	// script closes its files, which makes a half-written one look complete.
	confirmAfter = 400 * time.Millisecond
	// After a save that took t, the next one waits for restFactor*t, and long enough to stay below
	// maxRate bytes a second. That bounds the load, and the old versions that await collection.
	restFactor = 2
	maxRate    = 4 << 20
	// warnAfter is how long saving must fail before the task's log says so.
	warnAfter = 30 * time.Second
)

// Restore implements task.Checkpoints.
func (s *Service) Restore(ctx context.Context, w task.Work, dir string, note func(string)) (task.Checkpointer, error) {
	found, err := s.find(ctx, w.Manifest, &findRequest{w.Job, w.Task})
	if err != nil {
		return nil, err
	}
	v := &saver{Service: s, work: w, note: note}
	if len(found) == 0 {
		return v, nil
	}
	v.version = found[0].Version
	r, release, err := s.fetchNewest(ctx, found)
	if errors.Is(err, storage.ErrFull) {
		return nil, err
	} else if err != nil {
		return nil, &task.Failed{Kind: protocol.FailInput, Lost: found[0].Root, Text: err.Error()}
	}
	defer release()
	if v.saved, err = s.extract(ctx, r.Root, dir); err != nil {
		return nil, fmt.Errorf("restoring %s: %w", r.name(), err)
	}
	if r != found[0] {
		note("no live node has " + found[0].name())
	}
	note("resuming from " + r.name())
	return v, nil
}

// Has reports whether a task has a checkpoint.
func (s *Service) Has(ctx context.Context, job protocol.CID, m *protocol.Manifest, k protocol.Key) (bool, error) {
	found, err := s.find(ctx, m, &findRequest{job, k})
	return len(found) > 0, err
}

// Fetch copies a task's newest reachable checkpoint to this node, and protects it from garbage
// collection until release is called. It returns the zero CID if the task has no checkpoint.
func (s *Service) Fetch(ctx context.Context, job protocol.CID, m *protocol.Manifest, k protocol.Key) (root protocol.CID, release func(), err error) {
	found, err := s.find(ctx, m, &findRequest{job, k})
	if err != nil || len(found) == 0 {
		return "", func() {}, err
	}
	r, release, err := s.fetchNewest(ctx, found)
	return r.Root, release, err
}

// fetchNewest fetches the first of the records whose content is reachable, and guards that content.
func (s *Service) fetchNewest(ctx context.Context, found []record) (_ record, release func(), err error) {
	for _, r := range found {
		release = s.cfg.Store.Guard([]protocol.CID{r.Root})
		if err = s.cfg.Replicas.FetchDAG(ctx, r.Root); err == nil {
			return r, release, nil
		}
		if release(); errors.Is(err, storage.ErrFull) {
			return record{}, nil, fmt.Errorf("fetching %s: %w", r.name(), err)
		}
	}
	return record{}, nil, fmt.Errorf("no live node has %s: %w", found[0].name(), err)
}

// extract writes a local checkpoint to dir, and returns its listing there.
func (s *Service) extract(ctx context.Context, archive protocol.CID, dir string) (listing, error) {
	file, err := storage.NewFile(ctx, s.cfg.Store, archive)
	if err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	if err := extract(root, file); err != nil {
		return nil, err
	}
	return list(root)
}

// saver saves the checkpoints of one run of a script. It implements task.Checkpointer.
type saver struct {
	*Service
	work task.Work
	note func(string)

	version int64   // of the task's newest checkpoint
	saved   listing // of that checkpoint
}

// Watch implements task.Checkpointer.
func (v *saver) Watch(ctx context.Context, dir string) {
	succeeded, warned := time.Now(), false
	for pause := pollEvery; lifetime.Sleep(ctx, pause); {
		began := time.Now()
		size, err := v.save(ctx, dir, true)
		if pause = pollEvery; size > 0 {
			pause = max(pause, restFactor*(time.Since(began)-confirmAfter), time.Duration(size/maxRate)*time.Second)
		}
		switch {
		case err == nil:
			succeeded = time.Now()
		case ctx.Err() != nil || warned:
		case time.Since(succeeded) >= warnAfter || errors.Is(err, errTooLarge):
			v.note("warning: the latest checkpoint is not safe yet: " + err.Error())
			warned = true
		}
	}
}

// Save implements task.Checkpointer.
func (v *saver) Save(ctx context.Context, dir string) {
	if _, err := v.save(ctx, dir, false); err != nil && ctx.Err() == nil {
		v.note("warning: the latest checkpoint is not safe: " + err.Error())
	}
}

// save stores and replicates the checkpoint in dir if it has changed, and returns the bytes that it
// read, even if it fails. Running means that the script has not exited.
func (v *saver) save(ctx context.Context, dir string, running bool) (size int64, err error) {
	root, err := os.OpenRoot(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	defer root.Close()
	files, err := list(root)
	if err != nil || len(files) == 0 || files.equal(v.saved) {
		return 0, err
	}
	if running {
		if files, err = awaitQuiet(ctx, root, files); err != nil {
			return 0, err
		}
	}
	hold := v.cfg.Store.Hold()
	defer hold.Release()
	r := record{Job: v.work.Job, Task: v.work.Task, Version: v.version + 1}
	if r.Root, err = store(ctx, hold, root, files); err != nil {
		return files.size(), err
	}
	if running {
		// The directory leaves the task's directory as soon as the script has exited.
		if !lifetime.Sleep(ctx, confirmAfter) {
			return 0, ctx.Err()
		}
		if _, err := root.Lstat(shellcmd.CheckpointDir); err != nil {
			return 0, err
		}
	}
	m := v.work.Manifest
	if err := v.records.put(r, m.KeepUntil); err != nil {
		return files.size(), err
	}
	v.version = r.Version
	if err := v.replicate(ctx, r, v.witnesses(r.Job, m.Region, m.Copies), m.Copies); err != nil {
		return files.size(), fmt.Errorf("copying it to other nodes: %w", err)
	}
	if v.saved == nil {
		v.note("saved the first checkpoint")
	}
	v.saved = files
	return files.size(), nil
}

// store stores a snapshot of the listed files.
func store(ctx context.Context, put storage.Putter, root *os.Root, files listing) (protocol.CID, error) {
	r, w := io.Pipe()
	written := make(chan error, 1)
	go func() {
		err := snapshot(w, root, files)
		_ = w.CloseWithError(err) // always returns nil
		written <- err
	}()
	archive, _, err := storage.Write(ctx, put, r)
	_ = r.CloseWithError(err)
	if failed := <-written; failed != nil {
		return "", failed
	}
	return archive, err
}
