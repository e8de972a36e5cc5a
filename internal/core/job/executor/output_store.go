package executor

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

const (
	// roomPoll is how often a run that waits for space tries again.
	roomPoll = time.Second
	// pollsPerEviction says how often it first has the garbage removed, which users may have made meanwhile.
	pollsPerEviction = 10
)

// OutputStore stores the output of one run, and protects it from collection until Release. If the
// store is full, a write waits for space for as long as scheduler.OutputWait allows. The rest of the
// output meanwhile stays with the program. An OutputStore is safe for concurrent use.
type OutputStore struct {
	Note func(string) // tells the user who follows the run; may be nil
	// Canceled, if set, is closed when the run is canceled. It then no longer waits for space.
	Canceled <-chan struct{}

	cfg      *Config
	hold     *storage.Hold
	receipt  *protocol.Receipt // identifies the run
	manifest *protocol.Manifest
	began    time.Time
	stored   atomic.Int64 // the bytes that the run has added to the store

	first    sync.Once // sets the fields below when the store is first found full
	wait     time.Duration
	deadline time.Time
}

// NewOutputStore returns the store for a run that began at the given time.
func (x *Executor) NewOutputStore(o *Outcome, began time.Time) *OutputStore {
	return &OutputStore{cfg: &x.Config, hold: x.Store.Hold(), receipt: &o.Receipt, manifest: o.Manifest, began: began}
}

// Release ends the protection of the output.
func (s *OutputStore) Release() { s.hold.Release() }

// Adder implements storage.Adder.
func (s *OutputStore) Adder() storage.Putter { return s }

// Add implements storage.Adder.
func (s *OutputStore) Add(ctx context.Context, codec uint64, data []byte) (c protocol.CID, err error) {
	err = s.write(ctx, len(data), func() (isNew bool, err error) {
		c, isNew, err = s.hold.AddNew(ctx, codec, data)
		return isNew, err
	})
	return c, err
}

// Put implements storage.Putter.
func (s *OutputStore) Put(ctx context.Context, c protocol.CID, data []byte) error {
	return s.write(ctx, len(data), func() (bool, error) { return s.hold.PutNew(ctx, c, data) })
}

// write calls put, which stores size bytes, until it succeeds or the run may wait no longer.
func (s *OutputStore) write(ctx context.Context, size int, put func() (isNew bool, err error)) error {
	for polls := 1; ; polls++ {
		var isNew bool
		err := s.cfg.Replicas.Space.OverTrash(ctx, func() (err error) {
			isNew, err = put()
			return err
		})
		if err == nil && isNew {
			s.stored.Add(int64(size))
		}
		if !errors.Is(err, storage.ErrFull) || lifetime.IsClosed(s.Canceled) {
			return err
		}
		if quota := s.cfg.Store.Quota(); quota > 0 && s.stored.Load()+int64(size) >= quota {
			text := fmt.Sprintf("it is larger than the whole store of node %s, %s, and the output of a task must fit on its node: "+
				"use smaller splits or more partitions, or raise --store-quota", s.cfg.Cluster.Name(), quantity.FormatBytes(quota))
			return cause.Reword(err, text)
		}
		switch s.first.Do(func() { s.beginWait(err) }); {
		case s.wait == 0:
			return fmt.Errorf("after %s of output, which must all fit on the task's node: %w", quantity.FormatBytes(s.stored.Load()), err)
		case time.Now().After(s.deadline):
			return fmt.Errorf("node %s had no space for %s: %w", s.cfg.Cluster.Name(), s.wait, err)
		case !lifetime.Sleep(ctx, roomPoll):
			return ctx.Err()
		case polls%pollsPerEviction == 0:
			s.cfg.Replicas.Space.Evict(ctx)
		}
	}
}

// beginWait sets the deadline, and reports the wait if there is one.
func (s *OutputStore) beginWait(full error) {
	s.wait = scheduler.OutputWait(s.manifest, s.receipt.Task.Stage, time.Since(s.began).Round(time.Second))
	s.deadline = time.Now().Add(s.wait)
	if s.wait == 0 {
		return
	}
	var q replica.Reclaim
	if !s.manifest.Policy.Once { // its results could not be recomputed
		q.Job = s.receipt.Job
	}
	s.cfg.Group.Run(func(ctx context.Context) { s.cfg.Replicas.Space.ReclaimFor(ctx, q, s.cfg.Cluster.ID()) }) // the coordinator takes the run to be well
	s.cfg.Logger.Warn("a task is waiting for space for its output", "job", s.receipt.Job, "task", s.receipt.Task, "limit", s.wait, "why", full)
	if s.Note != nil {
		s.Note(fmt.Sprintf("waiting up to %s for space for the output on node %s: %v", s.wait, s.cfg.Cluster.Name(), full))
	}
}
