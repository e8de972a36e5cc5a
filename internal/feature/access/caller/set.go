package caller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/rights"
	"github.com/meshnode/meshnode/internal/feature/access/locate"
	"github.com/meshnode/meshnode/internal/feature/sandbox/tenant"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxJobs limits the jobs that a node acts for at once.
	maxJobs = 1024
	// idleCheck is how often a delegate is checked for use. It ends if it had none between two checks.
	idleCheck = 15 * time.Second
)

// confirmBackoff spaces the attempts to confirm a job.
var confirmBackoff = backoff.Policy{First: 50 * time.Millisecond, Max: 500 * time.Millisecond}

// Set holds the callers of a node.
//
// Invariant: a confined command never gets the owner's Caller, and only that of a job of its own submitter.
type Set struct {
	owner *Caller
	group *lifetime.Group

	mu   sync.Mutex
	jobs map[protocol.CID]*delegate
}

// delegate is the Caller of a job.
type delegate struct {
	*Caller
	valid context.Context // its cause says why the delegation has ended

	// Set.mu guards these.
	calls int  // of Do, in progress
	used  bool // since the last check
}

// NewSet returns a Set that lasts as long as group, and must be closed.
func NewSet(f *locate.Finder, group *lifetime.Group) *Set {
	return &Set{owner: newCaller(f, group), group: group, jobs: map[protocol.CID]*delegate{}}
}

// Close ends the owner's connections. Those of jobs end with the group.
func (s *Set) Close() { s.owner.Dialer.Close() }

// Do calls f with the Caller of a request, and with a context that also ends with that one's rights. It
// fails with api.ErrNoAccess and the error of f.
func (s *Set) Do(ctx context.Context, f func(context.Context, *Caller) error) error {
	job, err := s.jobOf(ctx)
	if err != nil {
		return err
	}
	if !job.Defined() {
		return f(ctx, s.owner)
	}
	d, err := s.await(ctx, job)
	if err != nil {
		return err
	}
	defer s.release(d)

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(d.valid, cancel)()
	if err := f(ctx, d.Caller); err != nil {
		return cmp.Or(context.Cause(d.valid), err)
	}
	return nil
}

// jobOf returns the job that a request acts for, or the zero CID for the owner.
func (s *Set) jobOf(ctx context.Context) (protocol.CID, error) {
	job, _ := ctx.Value(jobKey{}).(protocol.CID)
	submitter := s.submitterOf(ctx, job)
	if t, confined := tenant.FromContext(ctx); confined {
		if submitter == "" || t != tenant.Of(submitter, t.Network) {
			return "", fmt.Errorf("%w: $MESHNODE_JOB does not name a job of this task's submitter", api.ErrNoAccess)
		}
		return job, nil
	}
	// An unknown job belongs to another mesh, in whose task this node runs.
	if submitter == "" || submitter == s.owner.Finder.Cluster.ID() {
		return "", nil
	}
	return job, nil
}

// submitterOf returns "" unless this node has the job's manifest, as each of its workers does.
func (s *Set) submitterOf(ctx context.Context, job protocol.CID) peer.ID {
	if !job.Defined() {
		return ""
	}
	signed, err := s.owner.Finder.Store.Get(ctx, job)
	if err != nil {
		return ""
	}
	m, err := protocol.OpenManifest(signed)
	if err != nil {
		return ""
	}
	return m.Submitter
}

// await returns the delegate of a job, once its coordinators know that it runs on this node. The caller
// must release it.
func (s *Set) await(ctx context.Context, job protocol.CID) (*delegate, error) {
	s.mu.Lock()
	known := s.acquire(job)
	s.mu.Unlock()
	if known != nil {
		return known, nil
	}

	finder := s.owner.Finder
	for pause := confirmBackoff.First; ; pause = confirmBackoff.Next(pause) {
		d, err := finder.Confirm(ctx, finder.Cluster.ID(), job)
		switch {
		case err == nil:
			return s.add(d)
		case !errors.Is(err, rights.ErrUnconfirmed):
			return nil, err
		case !lifetime.Sleep(ctx, pause):
			return nil, cause.Mark(fmt.Errorf("%w: %w", ctx.Err(), err), api.ErrPortClosed)
		}
	}
}

// acquire counts a call of a job's delegate, or returns nil. The caller holds s.mu.
func (s *Set) acquire(job protocol.CID) *delegate {
	d := s.jobs[job]
	if d != nil {
		d.calls++
	}
	return d
}

func (s *Set) release(d *delegate) {
	s.mu.Lock()
	defer s.mu.Unlock()
	d.calls--
	d.used = true
}

// add starts and acquires a delegate, which lasts until it is idle or the delegation ends.
func (s *Set) add(d *rights.Delegation) (*delegate, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if known := s.acquire(d.Job); known != nil {
		return known, nil
	}
	if len(s.jobs) >= maxJobs {
		return nil, fmt.Errorf("the tasks of %d jobs already connect through this node; cancel some", maxJobs)
	}

	balancers := lifetime.NewGroup()
	valid, end := context.WithCancelCause(context.Background())
	added := &delegate{Caller: newCaller(s.owner.Finder.For(d), balancers), valid: valid, calls: 1}
	s.jobs[d.Job] = added
	s.group.Run(func(ctx context.Context) {
		stop := lifetime.Start(ctx, func(ctx context.Context) { end(s.owner.Finder.AwaitEnd(ctx, d)) })
		for !s.retire(d.Job) {
			lifetime.Sleep(valid, idleCheck)
		}
		stop()
		balancers.Stop()
		added.Dialer.Close()
		balancers.Wait()
	})
	return added, nil
}

// retire removes a job's delegate if it has ended, or was unused since the last call. It reports whether it did.
func (s *Set) retire(job protocol.CID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.jobs[job]
	wasUsed := d.used
	d.used = d.calls > 0 || !d.Dialer.IsIdle()
	if d.valid.Err() == nil && (wasUsed || d.used) {
		return false
	}
	delete(s.jobs, job)
	return true
}
