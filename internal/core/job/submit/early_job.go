package submit

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// commitBackoff spaces the attempts to commit an early job.
var commitBackoff = backoff.Policy{First: retryDelay, Max: time.Minute}

// earlyJob is the state of one early job.
type earlyJob struct {
	*EarlyConfig
	id       protocol.CID
	manifest *protocol.Manifest
	doc      []byte
	hold     *storage.Hold // of the inputs, some of which are read in place
	unguard  func()        // releases the inputs that the caller had stored, and may no longer hold
	relayed  bool          // the workers fetch the files before the holders; see scheduler.Steward.Supply
	yielded  bool          // an attempt has given way to a worker; only run uses it
	spread   int64         // the size of those if they do not fit in this node's store, and are placed from where they are
	resumed  bool          // the node has restarted, so those that were read in place are gone
	admitted bool          // the mesh had room for the copies of spread inputs; only run uses it
	urgent   chan struct{} // asks for an attempt now

	mu   sync.Mutex
	next *attempt
}

// attempt is the outcome of an attempt to commit, or of the last one.
type attempt struct {
	done chan struct{} // closed when err is set
	err  error
}

// run returns when the job is committed, or needs no commit. It makes the first attempt after the delay,
// or when the job has ended with something to retry, because no task competes for the link then.
func (j *earlyJob) run(ctx context.Context, delay time.Duration) {
	timer := time.NewTimer(delay)
	defer timer.Stop()
	inputChanged := j.hold.Changed()
	var due, tried bool
	var pause time.Duration
	for {
		use, changed := j.Engine.InputUse(ctx, j.id)
		switch {
		case use == scheduler.InputsUnused:
			return
		case use == scheduler.InputsSpare: // the user has the result, and is free to change the files
		case j.hold.Err() != nil:
			j.Engine.Fail(ctx, j.id, j.hold.Err().Error())
			return
		case due || use == scheduler.InputsForRetry && !tried:
			switch err := j.commit(ctx, changed); {
			case err == nil:
				return
			case j.resumed && errors.Is(err, api.ErrNotFound):
				j.Engine.Fail(ctx, j.id, "its submitter restarted before the job's inputs were copied; "+
					"some of its tasks or commands may have run; submit it again")
				return
			case errors.Is(err, errYielded):
				j.yielded = true
			case !errors.Is(err, errOvertaken):
				pause = commitBackoff.Next(pause)
				j.Logger.Warn("failed to commit a running job", "job", j.id, "retry", pause, "error", err)
				j.Engine.CommitFailed(ctx, j.id, err.Error())
				j.report(err, false)
				timer.Reset(pause)
				due, tried = false, true
			}
			continue
		}
		select {
		case <-timer.C:
			due = true
		case <-j.urgent:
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
func (j *earlyJob) commit(ctx context.Context, changed <-chan struct{}) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer lifetime.Start(ctx, func(ctx context.Context) {
		for use := scheduler.InputsNeeded; use.NeedCopies() && lifetime.Await(ctx, changed); {
			use, changed = j.Engine.InputUse(ctx, j.id)
		}
		cancel(errOvertaken)
	})()
	err := j.prepare(ctx)
	if err == nil {
		err = j.copyAfterWorkers(ctx)
	}
	if j.admitted && errors.Is(err, storage.ErrFull) { // a part of the input would only take the tasks' space
		j.admitted = false
		j.Replicas.Renew(ctx, j.id, time.Time{})
	}
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// supplyPoll is how often a commit checks whether workers are fetching the job's files.
const supplyPoll = 50 * time.Millisecond

// errYielded interrupts the commit of a queued job whose first task has started. The holders keep what they have got.
var errYielded = errors.New("a worker is fetching the job's files")

// copyAfterWorkers commits the job, but lets the workers of a relayed one fetch its files first. It gives way to a
// later worker only once, so that tasks which keep failing cannot prevent the commit.
func (j *earlyJob) copyAfterWorkers(ctx context.Context) error {
	if !j.relayed {
		return commit(ctx, j.Cluster, j.Replicas, j.manifest, j.doc)
	}
	waits, relays := j.Engine.Supply(ctx, j.id)
	for waits {
		if !lifetime.Sleep(ctx, supplyPoll) {
			return ctx.Err()
		}
		waits, relays = j.Engine.Supply(ctx, j.id)
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if len(relays) == 0 && !j.yielded {
		defer lifetime.Start(ctx, func(ctx context.Context) {
			for lifetime.Sleep(ctx, supplyPoll) {
				if waits, _ := j.Engine.Supply(ctx, j.id); waits {
					cancel(errYielded)
				}
			}
		})()
	}
	err := commit(ctx, j.Cluster, j.Replicas, j.manifest, j.doc, relays...)
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// prepare stores the inputs that are read in place, unless they are spread. It fails with storage.ErrFull
// if their copies would leave no room for the job's tasks, which then continue without a commit.
func (j *earlyJob) prepare(ctx context.Context) error {
	if j.spread == 0 {
		return j.Replicas.Space.WithRoom(ctx, func() error { return j.snapshot(storage.WithClass(ctx, protocol.SpaceStandby)) })
	}
	if j.admitted { // the pieces of earlier attempts take a part of the room
		return nil
	}
	needed := j.spread * int64(min(j.manifest.Copies, len(j.Cluster.Storing())))
	room := j.Replicas.Space.RoomForCopies(ctx)
	if room < needed {
		j.Replicas.Space.ReclaimAll(ctx)
		room = j.Replicas.Space.RoomForCopies(ctx)
	}
	j.admitted = room >= needed
	if !j.admitted {
		err := fmt.Errorf("their copies take %s, and the storing nodes have room for %s", quantity.FormatBytes(needed), quantity.FormatBytes(room))
		return cause.Mark(err, storage.ErrFull)
	}
	return nil
}

func (j *earlyJob) snapshot(ctx context.Context) error {
	if err := j.hold.Snapshot(ctx); err != nil {
		return fmt.Errorf("storing the inputs of job %s: %w", j.id, err)
	}
	return nil
}

// hurry asks for the commit without further delay.
func (j *earlyJob) hurry() { lifetime.Signal(j.urgent) }

// await hurries the commit, and returns when an attempt has failed or the job is no longer tracked.
func (j *earlyJob) await(ctx context.Context) error {
	j.mu.Lock()
	a := j.next
	j.mu.Unlock()
	j.hurry()
	if !lifetime.Await(ctx, a.done) {
		return ctx.Err()
	}
	return a.err
}

// report passes an outcome to those who await it. Later callers get the last one too.
func (j *earlyJob) report(err error, last bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.next.err = err
	close(j.next.done)
	if !last {
		j.next = &attempt{done: make(chan struct{})}
	}
}
