package checkpoint

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/meshnode/meshnode/internal/data/fileset"
	"github.com/meshnode/meshnode/internal/exec/shellcmd"
	"github.com/meshnode/meshnode/internal/exec/task"
	"github.com/meshnode/meshnode/internal/exec/workspace"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Restore implements task.Checkpoints.
func (s *Service) Restore(ctx context.Context, w task.Work, to *workspace.Source, note func(string)) (task.Checkpointer, error) {
	all, err := s.find(ctx, w.Manifest, &findRequest{w.Job, w.Task})
	if err != nil {
		return nil, err
	}
	v := &saver{Service: s, note: note, spool: &spool{dir: s.cfg.Scratch}}
	v.publisher = publisher{service: s, work: w}
	if len(all) > 0 {
		v.publisher.version = all[0].Version
	}
	found := all.resumable()
	if len(found) == 0 {
		return v, nil
	}
	r, release, err := s.fetchNewest(ctx, found)
	if errors.Is(err, storage.ErrFull) {
		return nil, err
	} else if err != nil {
		return nil, &task.Failed{Kind: protocol.FailInput, Lost: found[0].Root, Text: err.Error()}
	}
	v.publisher.resume(r, release)
	if err := v.extract(ctx, r.Root, to); err != nil {
		v.Close()
		return nil, fmt.Errorf("restoring %s: %w", r.name(), err)
	}
	if r != found[0] {
		note("no live node has " + found[0].name())
	}
	note("resuming from " + r.name())
	if len(v.doubts) > 0 {
		warning := "the script resumed from a checkpoint that it wrote while these outputs were changing, " +
			"so check them for missing or repeated parts: " + strings.Join(v.doubts, ", ")
		to.Warnings = append(to.Warnings, warning)
		note("warning: " + warning)
	}
	return v, nil
}

// Has reports whether a task has a checkpoint.
func (s *Service) Has(ctx context.Context, job protocol.CID, m *protocol.Manifest, k protocol.Key) (bool, error) {
	found, err := s.find(ctx, m, &findRequest{job, k})
	return len(found.resumable()) > 0, err
}

// Fetch copies a task's newest reachable checkpoint to this node, and protects it from garbage
// collection until release is called. It returns the zero CID if the task has no checkpoint.
func (s *Service) Fetch(ctx context.Context, job protocol.CID, m *protocol.Manifest, k protocol.Key) (root protocol.CID, release func(), err error) {
	found, err := s.find(ctx, m, &findRequest{job, k})
	found = found.resumable()
	if err != nil || len(found) == 0 {
		return "", func() {}, err
	}
	r, release, err := s.fetchNewest(ctx, found)
	return r.Root, release, err
}

// fetchNewest fetches the first of the records whose content is reachable, and guards that content.
func (s *Service) fetchNewest(ctx context.Context, found history) (_ record, release func(), err error) {
	for _, r := range found {
		release = s.cfg.Store.Guard([]protocol.CID{r.Root})
		if err = s.cfg.Replicas.FetchDAG(ctx, r.Root); err == nil {
			return r, release, nil
		}
		release()
		if errors.Is(err, storage.ErrFull) {
			return record{}, nil, fmt.Errorf("fetching %s: %w", r.name(), err)
		}
	}
	return record{}, nil, fmt.Errorf("no live node has %s: %w", found[0].name(), err)
}

// extract adds the files of a local checkpoint to a source, and makes the rest the state of v.
func (v *saver) extract(ctx context.Context, root protocol.CID, to *workspace.Source) (err error) {
	var doubts, removed bytes.Buffer
	v.versions = versions{}
	create := shellcmd.CreateFunc(func(f shellcmd.File) (io.WriteCloser, error) {
		switch {
		case f.Name == stdoutName:
			return keepOpen{v.spool}, nil
		case f.Name == doubtsName:
			return keepOpen{&doubts}, nil
		case f.Name == removedName:
			return keepOpen{&removed}, nil
		case f.Name == runDir:
			return nil, nil
		}
		w, err := to.Create(f)
		if err != nil {
			return nil, err
		}
		w = v.versions.restore(f, w)
		if strings.HasPrefix(f.Name+"/", shellcmd.CheckpointDir+"/") {
			v.saved = append(v.saved, entry{File: f, version: v.versions[f.Name]})
		}
		return w, nil
	})
	if archive, notFile := storage.NewFile(ctx, v.cfg.Store, root); notFile == nil {
		doubts.WriteString("all of them, which an earlier release did not save")
		err = fileset.ReadTar(archive, func(e fileset.Entry, content io.Reader) error { return create.Copy(e.File, content) })
	} else {
		err = fileset.Extract(ctx, v.cfg.Store, root, create)
	}
	isNUL := func(r rune) bool { return r == 0 }
	v.doubts = strings.FieldsFunc(doubts.String(), isNUL)
	to.Removed = strings.FieldsFunc(removed.String(), isNUL)
	v.restored = v.spool.size()
	v.root = root
	return cmp.Or(err, v.spool.failure())
}

type keepOpen struct{ io.Writer }

func (keepOpen) Close() error { return nil }
