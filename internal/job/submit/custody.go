package submit

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// maxCommitBackoff bounds the delay between two attempts to commit an early job.
const maxCommitBackoff = time.Minute

// custody is the state of one early job.
type custody struct {
	*CustodianConfig
	id       protocol.CID
	manifest *protocol.Manifest
	doc      []byte
	hold     *storage.Hold // of the inputs, some of which are read in place
	spread   int64         // the size of those if they do not fit in this node's store, and are placed from where they are
	resumed  bool          // the node has restarted, so those that were read in place are gone
	admitted bool          // the mesh had room for the copies of spread inputs; only run uses it
	urgent   chan struct{} // asks for an attempt now

	mu   sync.Mutex
	next *attempt
}

// attempt is the outcome of an attempt to commit, or of the whole custody.
type attempt struct {
	done chan struct{} // closed when err is set
	err  error
}

// run returns when the job is committed, or needs no commit. It makes the first attempt after the delay,
// or when the job has ended with something to retry, because no task competes for the link then.
func (c *custody) run(ctx context.Context, delay time.Duration) {
	timer := time.NewTimer(delay)
	defer timer.Stop()
	inputChanged := c.hold.Changed()
	for due, tried, backoff := false, false, retryDelay; ; {
		use, changed := c.Engine.InputUse(ctx, c.id)
		switch {
		case use == scheduler.InputsUnused:
			return
		case use == scheduler.InputsSpare: // the user has the result, and is free to change the files
		case c.hold.Err() != nil:
			c.Engine.Fail(ctx, c.id, c.hold.Err().Error())
			return
		case due || use == scheduler.InputsForRetry && !tried:
			switch err := c.commit(ctx, changed); {
			case err == nil:
				return
			case c.resumed && errors.Is(err, api.ErrNotFound):
				c.Engine.Fail(ctx, c.id, "its submitter restarted before the job's inputs were copied; "+
					"some of its tasks or commands may have run; submit it again")
				return
			case !errors.Is(err, errOvertaken):
				c.Logger.Warn("failed to commit a running job", "job", c.id, "retry", backoff, "error", err)
				c.Engine.CommitFailed(ctx, c.id, err.Error())
				c.report(err, false)
				timer.Reset(backoff)
				due, tried, backoff = false, true, min(2*backoff, maxCommitBackoff)
			}
			continue
		}
		select {
		case <-timer.C:
			due = true
		case <-c.urgent:
			due = true
		case <-inputChanged:
			inputChanged = nil
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// errOvertaken interrupts the commit of a job that has succeeded meanwhile.
var errOvertaken = errors.New("the job no longer needs its inputs")

// commit makes one attempt to commit the job. It gives up if the job stops needing its inputs, which
// leaves the link to the result.
func (c *custody) commit(ctx context.Context, changed <-chan struct{}) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer lifetime.Start(ctx, func(ctx context.Context) {
		for use := scheduler.InputsNeeded; use.NeedCopies() && lifetime.Await(ctx, changed); {
			use, changed = c.Engine.InputUse(ctx, c.id)
		}
		cancel(errOvertaken)
	})()
	err := c.prepare(ctx)
	if err == nil {
		err = commit(ctx, c.Cluster, c.Replicas, c.manifest, c.doc)
	}
	if c.admitted && errors.Is(err, storage.ErrFull) { // a part of the input would only take the tasks' space
		c.admitted = false
		c.Replicas.Renew(ctx, c.id, time.Time{})
	}
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// prepare stores the inputs that are read in place, unless they are spread. It fails with storage.ErrFull
// if their copies would leave no room for the job's tasks, which then continue without a commit.
func (c *custody) prepare(ctx context.Context) error {
	if c.spread == 0 {
		return c.Replicas.Space.WithRoom(ctx, func() error { return c.snapshot(storage.WithClass(ctx, protocol.SpaceStandby)) })
	}
	if c.admitted { // the pieces of earlier attempts take a part of the room
		return nil
	}
	needed := c.spread * int64(min(c.manifest.Copies, len(c.Cluster.Storing())))
	room := c.Replicas.Space.RoomForCopies(ctx)
	if room < needed {
		c.Replicas.Space.ReclaimAll(ctx)
		room = c.Replicas.Space.RoomForCopies(ctx)
	}
	c.admitted = room >= needed
	if !c.admitted {
		err := fmt.Errorf("their copies take %s, and the storing nodes have room for %s", quantity.FormatBytes(needed), quantity.FormatBytes(room))
		return cause.Mark(err, storage.ErrFull)
	}
	return nil
}

func (c *custody) snapshot(ctx context.Context) error {
	if err := c.hold.Snapshot(ctx); err != nil {
		return fmt.Errorf("storing the inputs of job %s: %w", c.id, err)
	}
	return nil
}

// hurry asks for the commit without further delay.
func (c *custody) hurry() { lifetime.Signal(c.urgent) }

// await hurries the commit, and returns when an attempt has failed or the custody has ended.
func (c *custody) await(ctx context.Context) error {
	c.mu.Lock()
	a := c.next
	c.mu.Unlock()
	if c.hurry(); !lifetime.Await(ctx, a.done) {
		return ctx.Err()
	}
	return a.err
}

// report passes an outcome to those who await it. Later callers get the last one too.
func (c *custody) report(err error, last bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.next.err = err
	close(c.next.done)
	if !last {
		c.next = &attempt{done: make(chan struct{})}
	}
}
