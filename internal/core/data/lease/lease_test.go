package lease

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

func TestLockRules(t *testing.T) {
	type step struct {
		after  time.Duration
		holder string
		op     api.LockOp
		want   bool
	}
	for name, steps := range map[string][]step{
		"one holder at a time": {
			{0, "a", api.LockAcquire, true}, {0, "a", api.LockAcquire, true}, {0, "b", api.LockAcquire, false}, {0, "b", api.LockTest, false},
			{0, "b", api.LockRelease, true}, {0, "b", api.LockAcquire, false}, {0, "a", api.LockRelease, true}, {0, "b", api.LockTest, true},
			{0, "b", api.LockAcquire, true},
		},
		"a renewal extends the lock": {
			{0, "a", api.LockAcquire, true}, {LockTTL - time.Second, "a", api.LockRenew, true}, {LockTTL - time.Second, "b", api.LockAcquire, false},
		},
		"an expired lock is lost once it is taken": {
			{0, "a", api.LockAcquire, true}, {LockTTL, "b", api.LockAcquire, true}, {0, "a", api.LockRenew, false},
			{0, "b", api.LockRelease, true}, {0, "a", api.LockRenew, false},
		},
		"an expired lock that nobody took can be renewed": {
			{0, "a", api.LockAcquire, true}, {time.Hour, "a", api.LockRenew, true}, {0, "b", api.LockAcquire, false},
		},
		"the first waiter is next": {
			{0, "a", api.LockAcquire, true}, {0, "b", api.LockQueue, false}, {0, "c", api.LockQueue, false}, {0, "a", api.LockRenew, true},
			{0, "a", api.LockRelease, true}, {0, "a", api.LockQueue, false}, {0, "c", api.LockQueue, false}, {0, "b", api.LockQueue, true},
		},
		"a waiter that died loses its place": {
			{0, "a", api.LockAcquire, true}, {0, "b", api.LockQueue, false}, {0, "a", api.LockRelease, true}, {queueTTL, "a", api.LockAcquire, true},
		},
		"a waiter can withdraw": {
			{0, "a", api.LockAcquire, true}, {0, "b", api.LockQueue, false}, {0, "b", api.LockRelease, true}, {0, "a", api.LockRelease, true},
			{0, "c", api.LockAcquire, true},
		},
	} {
		state, now := lockState{}, time.Unix(1e9, 0)
		locks := &Locks{Now: func() time.Time { return now }}
		for i, s := range steps {
			now = now.Add(s.after)
			var got bool
			state, got = locks.decide(state, api.LockRequest{Op: s.op, Holder: s.holder})
			if got != s.want {
				t.Errorf("%s: step %d, %+v: got %v", name, i, s, got)
			}
		}
	}
}

// TestLeaseOfAWrongClock checks that a lease lasts as long as usual, whatever its holder's clock says.
func TestLeaseOfAWrongClock(t *testing.T) {
	for name, c := range map[string]struct {
		skew                    time.Duration
		holderKnows, otherKnows bool
	}{
		"fast": {2 * time.Hour, false, true}, "slow": {-2 * time.Hour, false, true}, "fast, then corrected": {2 * time.Hour, false, false},
		"slow, and no voter": {-2 * time.Hour, true, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			holder := &Locks{Now: func() time.Time { return time.Now().Add(c.skew) }, ClocksDiffer: func() bool { return c.holderKnows }}
			other := &Locks{Now: time.Now, ClocksDiffer: func() bool { return c.otherKnows }}
			var state lockState
			for range 5 {
				state, _ = holder.decide(state, api.LockRequest{Op: api.LockAcquire, Holder: "a"})
				if _, ok := other.decide(state, api.LockRequest{Op: api.LockAcquire, Holder: "b"}); ok {
					t.Errorf("%s: a lock was taken from a holder that renews it", name)
				}
				time.Sleep(LockTTL / 2)
			}
			time.Sleep(LockTTL / 2)
			if _, ok := other.decide(state, api.LockRequest{Op: api.LockAcquire, Holder: "b"}); !ok {
				t.Errorf("%s: the lock outlasted its lease", name)
			}
		})
	}
}

func TestInvalidRequests(t *testing.T) {
	long := strings.Repeat("x", 2000)
	for _, q := range []api.LockRequest{
		{Op: "steal", Path: "/x", Holder: "a"},
		{Op: api.LockAcquire, Holder: "a"},
		{Op: api.LockAcquire, Path: long, Holder: "a"},
		{Op: api.LockAcquire, Path: "/x"},
		{Op: api.LockAcquire, Path: "/x", Holder: long},
	} {
		if _, err := new(Locks).Lock(t.Context(), q); !errors.Is(err, api.ErrInput) {
			t.Errorf("%.40v: %v", q, err)
		}
	}
	for _, q := range []api.Retention{{}, {Holder: long}, {Holder: "a", Roots: []protocol.CID{""}}} {
		if err := new(Retainer).Retain(t.Context(), q); !errors.Is(err, api.ErrInput) {
			t.Errorf("%.40v: %v", q.Holder, err)
		}
	}
}

// fakeStore records which roots are protected.
type fakeStore struct {
	mu     sync.Mutex
	guards map[*[]protocol.CID]bool
	leases map[string][]protocol.CID
	full   bool
}

func (s *fakeStore) Guard(roots []protocol.CID) func() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.guards[&roots] = true
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.guards, &roots)
	}
}

func (s *fakeStore) Lease(name string, roots, _ []protocol.CID, _ time.Time) error {
	if s.full {
		return errors.New("the disk is full")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leases[name] = roots
	return nil
}

func (s *fakeStore) Unlease(name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.leases, name)
	return nil
}

func (s *fakeStore) Complete(context.Context, protocol.CID) (bool, error) { return true, nil }
func (s *fakeStore) Has(context.Context, protocol.CID) (bool, error)      { return true, nil }

func (s *fakeStore) protected() []protocol.CID {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := slices.Concat(slices.Collect(maps.Values(s.leases))...)
	for roots := range s.guards {
		all = append(all, *roots...)
	}
	slices.Sort(all)
	return all
}

func TestRetention(t *testing.T) {
	type cids = []protocol.CID
	for _, full := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			store := &fakeStore{guards: map[*cids]bool{}, leases: map[string]cids{}, full: full}
			r := &retained{store: store, holders: map[string]*additions{}}
			for i, step := range []struct {
				q    api.Retention
				want cids
			}{
				{api.Retention{Epoch: 0, Roots: cids{"a"}}, cids{"a"}},
				{api.Retention{Epoch: 0, Roots: cids{"b"}}, cids{"a", "b"}},
				{api.Retention{Epoch: 1, Roots: cids{"c"}}, cids{"a", "b", "c"}}, // overtakes the next one
				{api.Retention{Epoch: 1, Roots: cids{"b"}, Full: true}, cids{"b", "c"}},
				{api.Retention{Epoch: 2, Full: true}, nil},
				{api.Retention{Epoch: 2, Roots: cids{"d"}}, cids{"d"}},
			} {
				if _, err := r.answer(t.Context(), "peer", &step.q); err != nil {
					t.Fatal(err)
				}
				if got := store.protected(); !slices.Equal(got, step.want) {
					t.Errorf("full disk %v, step %d: protected %#v, want %#v", full, i, got, step.want)
				}
				if !full && len(store.guards) > 0 {
					t.Errorf("step %d: some content is protected only until the node restarts", i)
				}
			}
			time.Sleep(RetentionTTL)
			synctest.Wait()
			if got := store.protected(); len(got) > 0 || len(r.holders) > 0 {
				t.Errorf("%#v is still protected after its holder died", got)
			}
		})
	}
}
