package engine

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
	"github.com/meshnode/meshnode/internal/data/replica"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// roomPoll is how often a run that waits for space tries again.
const roomPoll = time.Second

// outputStore stores the output of one run, and protects it from collection until Release. If the
// store is full, a write waits for space for as long as scheduler.OutputWait allows. The rest of the
// output meanwhile stays with the program. An outputStore is safe for concurrent use.
type outputStore struct {
	*deps
	hold     *storage.Hold
	receipt  *protocol.Receipt // identifies the run
	manifest *protocol.Manifest
	began    time.Time
	note     func(string) // tells the user who follows the run; may be nil
	stored   atomic.Int64 // the bytes that the run has added to the store

	first    sync.Once // sets the fields below when the store is first found full
	wait     time.Duration
	deadline time.Time
}

// newOutputStore returns the store for a run that began at the given time.
func (x *executor) newOutputStore(o *outcome, began time.Time) *outputStore {
	return &outputStore{deps: x.deps, hold: x.Store.Hold(), receipt: &o.receipt, manifest: o.manifest, began: began}
}

// Release ends the protection of the output.
func (s *outputStore) Release() { s.hold.Release() }

// Adder implements storage.Adder.
func (s *outputStore) Adder() storage.Putter { return s }

// Add implements storage.Adder.
func (s *outputStore) Add(ctx context.Context, codec uint64, data []byte) (c protocol.CID, err error) {
	err = s.write(ctx, len(data), func() (isNew bool, err error) {
		c, isNew, err = s.hold.AddNew(ctx, codec, data)
		return isNew, err
	})
	return c, err
}

// Put implements storage.Putter.
func (s *outputStore) Put(ctx context.Context, c protocol.CID, data []byte) error {
	return s.write(ctx, len(data), func() (bool, error) { return s.hold.PutNew(ctx, c, data) })
}

// write calls put, which stores size bytes, until it succeeds or the run may wait no longer.
func (s *outputStore) write(ctx context.Context, size int, put func() (isNew bool, err error)) error {
	for {
		isNew, err := put()
		if err == nil && isNew {
			s.stored.Add(int64(size))
		}
		if !errors.Is(err, storage.ErrFull) {
			return err
		}
		if quota := s.Store.Quota(); quota > 0 && s.stored.Load()+int64(size) >= quota {
			text := fmt.Sprintf("it is larger than the whole store of node %s, %s, and the output of a task must fit on its node: "+
				"use smaller splits or more partitions, or raise --store-quota", s.Cluster.Name(), quantity.FormatBytes(quota))
			return cause.Reword(err, text)
		}
		switch s.first.Do(func() { s.beginWait(err) }); {
		case s.wait == 0:
			return fmt.Errorf("after %s of output, which must all fit on the task's node: %w", quantity.FormatBytes(s.stored.Load()), err)
		case time.Now().After(s.deadline):
			return fmt.Errorf("node %s had no space for %s: %w", s.Cluster.Name(), s.wait, err)
		case !lifetime.Sleep(ctx, roomPoll):
			return ctx.Err()
		}
	}
}

// beginWait sets the deadline, and reports the wait if there is one.
func (s *outputStore) beginWait(full error) {
	s.wait = scheduler.OutputWait(s.manifest, s.receipt.Task.Stage, time.Since(s.began).Round(time.Second))
	if s.deadline = time.Now().Add(s.wait); s.wait == 0 {
		return
	}
	var q replica.Reclaim
	if !s.manifest.Policy.Once { // its results could not be recomputed
		q.Job = s.receipt.Job
	}
	s.Group.Run(func(ctx context.Context) { s.Replicas.Space.ReclaimFor(ctx, q, s.id) }) // the coordinator takes the run to be well
	s.Logger.Warn("a task is waiting for space for its output", "job", s.receipt.Job, "task", s.receipt.Task, "limit", s.wait, "why", full)
	if s.note != nil {
		s.note(fmt.Sprintf("waiting up to %s for space for the output on node %s: %v", s.wait, s.Cluster.Name(), full))
	}
}

// reportLate stores and reports an inline result that did not fit in the store with its batch.
func (x *executor) reportLate(ctx context.Context, o outcome) {
	store := x.newOutputStore(&o, time.Now().Add(-o.receipt.Took))
	defer store.Release()
	switch err := store.Put(ctx, o.receipt.Result, o.receipt.Block); {
	case err == nil:
		x.publish(ctx, []outcome{o}, o.receipt.Log.Defined())
	case ctx.Err() == nil:
		o.release()
		run := x.failure(&o.receipt, fmt.Errorf("storing the output: %w", err))
		x.loop.post(ctx, func(now time.Time) { x.loop.publishFailure(now, o.receipt.Job, run) })
	}
}
