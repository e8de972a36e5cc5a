package checkpoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/protocol"
)

// publisher writes the records of one run, and keeps them ahead of those of other runs. It is safe for
// concurrent use.
//
// Each side of a partition may have a run, and no holder can tell which goes on. The runs settle that:
//   - A live run whose record is not the newest publishes its state again with a higher version. The last
//     run alive thus has the newest record, even if its rival has failed or died without a word.
//   - A superseded run withdraws its records. The survivor's then count at once.
//
// Invariant: the content of last is on this node, whichever records its holders keep.
type publisher struct {
	service *Service
	work    task.Work

	mu      sync.Mutex
	version int64  // the highest that the run knows of
	base    int64  // see record.Base
	last    record // what the run has last published, or else restored; zero if neither
	release func() // ends the guard of last; nil without one
}

// resume notes the checkpoint that the run has restored, and takes over its guard.
func (p *publisher) resume(r record, release func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.last, p.release = r, release
	p.base = r.Version
	if r.Run == p.work.Run { // an earlier attempt of this run has saved it
		p.base = r.Base
	}
}

func (p *publisher) close() {
	p.service.saves.forget(p)

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.release != nil {
		p.release()
	}
}

// publish makes a local file set the run's newest checkpoint on enough nodes.
func (p *publisher) publish(ctx context.Context, root protocol.CID) error {
	p.mu.Lock()
	r, err := p.advance(root)
	p.mu.Unlock()
	if err != nil {
		return err
	}
	if err := p.service.sendRecord(ctx, r, p.work.Manifest); err != nil {
		return err
	}
	p.service.saves.note(p, time.Now())
	return nil
}

// advance stores the run's next record on this node. The caller holds mu.
func (p *publisher) advance(root protocol.CID) (record, error) {
	w := p.work
	r := record{Job: w.Job, Task: w.Task, Version: p.version + 1, Root: root, Run: w.Run, Base: p.base}
	if err := p.service.storeRecord(r, w.Manifest); err != nil {
		return r, err
	}

	release := p.service.cfg.Store.Guard([]protocol.CID{root})
	if p.release != nil {
		p.release()
	}
	p.version, p.last, p.release = r.Version, r, release
	return r, nil
}

// defend keeps the run's record the newest until ctx is canceled. A run that has resumed begins at once,
// because the run whose checkpoint it has may still be alive, and withdraw.
func (p *publisher) defend(ctx context.Context, resumed bool) {
	// The runs of an array start together. A random phase keeps them from asking their witnesses all at once.
	if !resumed && !lifetime.Sleep(ctx, maintainEvery/2+rand.N(maintainEvery)) {
		return
	}
	var err error
	var failures retries
	for {
		err = p.overtake(ctx, err != nil)
		if err != nil && ctx.Err() == nil {
			p.service.cfg.Logger.Debug("failed to publish a checkpoint again", "job", p.work.Job, "error", err)
		}
		failures.note(time.Now(), resendRetry, err)
		if !lifetime.Sleep(ctx, max(maintainEvery, failures.pause)) {
			return
		}
	}
}

// overtake publishes the run's state again if another run has the newest record, or if the last call failed.
func (p *publisher) overtake(ctx context.Context, failed bool) error {
	s, w := p.service, p.work
	found, err := s.find(ctx, w.Manifest, &findRequest{w.Job, w.Task})
	if err != nil || len(found) == 0 {
		return err
	}
	newest := found[0]
	needsNone := newest.Run == w.Run || newest.Version == 0 // every run has version 0 from the manifest
	if needsNone && !failed {
		return nil
	}

	// A node that has just woken may not know yet that its run must stop.
	st, err := s.cfg.JobState(ctx, w.Job)
	if err != nil || isOver(st, s.cfg.Cluster.Clock.Now()) {
		return err
	}
	if _, err := s.cfg.Store.Add(ctx, protocol.CodecDagPB, emptyDir); err != nil {
		return err
	}

	p.mu.Lock() // so that no newer checkpoint is published in between
	p.version = max(p.version, newest.Version)
	r, err := p.advance(cmp.Or(p.last.Root, noState))
	p.mu.Unlock()
	if err != nil {
		return err
	}
	return s.sendRecord(ctx, r, w.Manifest)
}

// withdraw declares the run's records void. The run must publish none afterward.
func (p *publisher) withdraw(ctx context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.last.Run != p.work.Run || p.last.Withdrawn {
		return nil
	}
	p.last.Withdrawn = true
	return errors.Join(
		p.service.storeRecord(p.last, p.work.Manifest),
		p.service.sendRecord(ctx, p.last, p.work.Manifest),
	)
}

// storeRecord stores a record that this node is about to send.
func (s *Service) storeRecord(r record, m *protocol.Manifest) error {
	return s.records.put(r, m.KeepUntil, s.newDelivery(s.cfg.Cluster.ID(), r.Job, m))
}

// sendRecord replicates a stored record to its job's witnesses. If that fails, Run tries again.
func (s *Service) sendRecord(ctx context.Context, r record, m *protocol.Manifest) error {
	if err := s.replicate(ctx, r, s.witnesses(r.Job, m.Region, m.Copies), r.copies(m.Copies)); err != nil {
		s.records.setDelivery(r, delivery{})
		return fmt.Errorf("copying it to other nodes: %w", err)
	}
	return nil
}
