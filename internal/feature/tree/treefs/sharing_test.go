package treefs_test

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/lease"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs"
	"github.com/meshnode/meshnode/internal/feature/tree/treefs/treefstest"
)

// flakyLeases is a connection to the lease service that can be cut.
type flakyLeases struct {
	*treefstest.Leases
	cut atomic.Bool
}

func (f *flakyLeases) Lock(ctx context.Context, q api.LockRequest) (bool, error) {
	if f.cut.Load() {
		return false, api.ErrUnreachable
	}
	return f.Leases.Lock(ctx, q)
}

// pair is two file systems over one tree.
type pair struct {
	tree    *treefstest.Tree
	a, b    *treefs.FS
	aLeases *flakyLeases
}

// withPair runs a test in virtual time.
func withPair(t *testing.T, test func(*testing.T, pair)) {
	clustertest.Run(t, func(t *testing.T) {
		leases := treefstest.NewLeases()
		p := pair{tree: treefstest.New(t), aLeases: &flakyLeases{Leases: leases}}
		p.a, p.b = newFS(t, p.tree, treefs.Options{Leases: p.aLeases}), newFS(t, p.tree, treefs.Options{Leases: leases})
		test(t, p)
	})
}

func (p pair) want(t *testing.T, name, content string, conflicts ...string) {
	t.Helper()
	if got, others := p.tree.Content(name), p.tree.Conflicts(); got != content || !slices.Equal(others, conflicts) {
		t.Errorf("%s has %q and the conflicts are %q; want %q and %q", name, got, others, content, conflicts)
	}
}

func wantRead(t *testing.T, h *treefs.Handle, want string) {
	t.Helper()
	if got := read(t, h); got != want {
		t.Errorf("read %q, want %q", got, want)
	}
}

func wantError(t *testing.T, what string, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("%s: got %v, want %v", what, err, want)
	}
}

var whole = treefs.Lock{Owner: 1, Exclusive: true, End: treefs.WholeFile}

func tryLock(t *testing.T, h *treefs.Handle, l treefs.Lock) error {
	_, err := h.Lock(t.Context(), l, false)
	return err
}

func TestConcurrentSavesKeepBothVersions(t *testing.T) {
	for _, start := range []string{"", "start "} {
		withPair(t, func(t *testing.T, p pair) {
			if start != "" {
				put(t, p.a, "/log", start)
			}
			a, b := open(t, p.a, "/log", os.O_WRONLY|os.O_CREATE), open(t, p.b, "/log", os.O_WRONLY|os.O_CREATE)
			write(t, a, "a", treefs.AtEnd)
			write(t, b, "b", treefs.AtEnd)
			closeHandle(t, a)
			wantError(t, "flush", b.Flush(t.Context()), nil)
			write(t, b, "b", treefs.AtEnd) // based on the handle's own save
			closeHandle(t, b)
			p.want(t, "/log", start+"bb", start+"a")
		})
	}
}

func TestOpenIsASnapshotOfTheCurrentVersion(t *testing.T) {
	withPair(t, func(t *testing.T, p pair) {
		_, err := p.b.Stat(t.Context(), "/x")
		wantError(t, "stat", err, fs.ErrNotExist)
		put(t, p.a, "/x", "old")
		old := open(t, p.b, "/x", os.O_RDONLY)
		put(t, p.a, "/x", "newer")
		wantRead(t, open(t, p.b, "/x", os.O_RDONLY), "newer")
		wantError(t, "remove", p.a.Remove(t.Context(), "/x", false), nil)
		_, err = p.b.Open(t.Context(), "/x", os.O_RDONLY, 0)
		wantError(t, "open", err, fs.ErrNotExist)
		wantRead(t, old, "old")

		content := old.Stat().CID
		if !p.aLeases.Retained(content) {
			t.Error("the content of an open file is not retained")
		}
		closeHandle(t, old)
		time.Sleep(time.Second)
		if p.aLeases.Retained(content) {
			t.Error("the content of a closed file is still retained")
		}
	})
}

func TestExclusiveCreate(t *testing.T) {
	withPair(t, func(t *testing.T, p pair) {
		const flags = os.O_WRONLY | os.O_CREATE | os.O_EXCL
		h := open(t, p.a, "/lock", flags)
		_, err := p.b.Open(t.Context(), "/lock", flags, 0o644)
		wantError(t, "second create", err, fs.ErrExist)
		closeHandle(t, h)
		wantError(t, "remove", p.a.Remove(t.Context(), "/lock", false), nil)
		closeHandle(t, open(t, p.b, "/lock", flags))
	})
}

func TestLockRevalidatesAndUnlockSaves(t *testing.T) {
	withPair(t, func(t *testing.T, p pair) {
		// Both create the file. The second must not displace what the first has written by then.
		a, b := open(t, p.a, "/x", os.O_RDWR|os.O_CREATE), open(t, p.b, "/x", os.O_RDWR|os.O_CREATE)
		for i, turn := range [][2]*treefs.Handle{{a, b}, {b, a}, {a, b}} {
			holder, other := turn[0], turn[1]
			wantError(t, "lock", tryLock(t, holder, whole), nil)
			time.Sleep(3 * lease.LockTTL) // renewals keep the lock
			wantError(t, "second lock", tryLock(t, other, whole), treefs.ErrLocked)
			if _, found, err := other.Conflict(t.Context(), whole); !found || err != nil {
				t.Errorf("the other holder's lock is not reported: %v", err)
			}
			write(t, holder, "+", treefs.AtEnd)
			wantError(t, "unlock", holder.Unlock(whole), nil)
			p.want(t, "/x", strings.Repeat("+", i+1))
		}
	})
}

func TestLocksHoldAcrossOpenVersions(t *testing.T) {
	withPair(t, func(t *testing.T, p pair) {
		put(t, p.b, "/x", "v1")
		old, reader := open(t, p.a, "/x", os.O_RDWR), open(t, p.a, "/x", os.O_RDONLY)
		put(t, p.b, "/x", "v2")
		newer := open(t, p.a, "/x", os.O_RDWR)
		first, second := treefs.Lock{Owner: 1, Exclusive: true}, treefs.Lock{Owner: 2, Exclusive: true, Start: 1, End: 1}
		wantError(t, "first byte", tryLock(t, old, first), nil)
		wantError(t, "second byte", tryLock(t, newer, second), nil)
		wantError(t, "both bytes", tryLock(t, old, whole), treefs.ErrLocked)
		write(t, old, "A", 0)
		write(t, newer, "B", 1)
		closeHandle(t, old)
		closeHandle(t, newer)
		p.want(t, "/x", "AB")
		wantRead(t, reader, "v1")
	})
}

func TestLocalLockRules(t *testing.T) {
	withPair(t, func(t *testing.T, p pair) {
		h := open(t, p.a, "/x", newFile)
		wantError(t, "lock", tryLock(t, h, treefs.Lock{Owner: 1, Exclusive: true, Start: 10, End: 39}), nil)
		wantError(t, "unlock the middle", h.Unlock(treefs.Lock{Owner: 1, Start: 20, End: 29}), nil)
		wantError(t, "downgrade the end", tryLock(t, h, treefs.Lock{Owner: 1, Start: 35, End: 39}), nil)
		for l, want := range map[treefs.Lock]bool{
			{Start: 0, End: 9}: false, {Start: 9, End: 10}: true, {Start: 19, End: 19}: true,
			{Start: 20, End: 29, Exclusive: true}: false, {Start: 30, End: 30}: true,
			{Start: 35, End: 50}: false, {Start: 39, End: 50, Exclusive: true}: true,
			{Flock: true, Exclusive: true, End: treefs.WholeFile}: false, whole: false,
		} {
			if _, found, err := h.Conflict(t.Context(), l); found != want || err != nil {
				t.Errorf("%+v: conflict %v, %v; want %v", l, found, err, want)
			}
		}
	})
}

func TestLostLockDoesNotOverwrite(t *testing.T) {
	withPair(t, func(t *testing.T, p pair) {
		put(t, p.a, "/x", "start")
		a, b := open(t, p.a, "/x", os.O_RDWR), open(t, p.b, "/x", os.O_RDWR)
		wantError(t, "lock", tryLock(t, a, whole), nil)
		write(t, a, " a", treefs.AtEnd)
		p.aLeases.cut.Store(true)
		began := time.Now()
		_, err := b.Lock(t.Context(), whole, true)
		if waited := time.Since(began); err != nil || waited < lease.LockTTL || waited > lease.LockTTL+time.Second {
			t.Fatalf("taking over took %v: %v", waited, err)
		}
		p.aLeases.cut.Store(false)
		wantError(t, "unlock", a.Unlock(whole), treefs.ErrLockLost)
		wantError(t, "flush after the unlock", a.Flush(t.Context()), treefs.ErrLockLost)
		write(t, b, " b", treefs.AtEnd)
		closeHandle(t, b)

		wantError(t, "new lock", tryLock(t, a, whole), nil)
		write(t, a, " again", treefs.AtEnd)
		closeHandle(t, a)
		p.want(t, "/x", "start b again")
	})
}

func TestLockNeedsTheNode(t *testing.T) {
	withPair(t, func(t *testing.T, p pair) {
		p.aLeases.cut.Store(true)
		wantError(t, "lock", tryLock(t, open(t, p.a, "/x", newFile), whole), treefs.ErrNoLock)
	})
}

func TestLockFollowsRenameAndEndsWithRemoval(t *testing.T) {
	withPair(t, func(t *testing.T, p pair) {
		wantError(t, "lock", tryLock(t, open(t, p.a, "/x", newFile), whole), nil)
		wantError(t, "rename", p.a.Rename(t.Context(), "/x", "/y", true), nil)
		moved := open(t, p.b, "/y", os.O_RDWR)
		wantError(t, "lock at the new path", tryLock(t, moved, whole), treefs.ErrLocked)
		wantError(t, "lock at the old path", tryLock(t, open(t, p.b, "/x", newFile), whole), nil)
		wantError(t, "remove", p.a.Remove(t.Context(), "/y", false), nil)
		wantError(t, "lock after the removal", tryLock(t, moved, whole), nil)
	})
}

func TestInterruptedWaiterLeavesTheQueue(t *testing.T) {
	withPair(t, func(t *testing.T, p pair) {
		a, b := open(t, p.a, "/x", newFile), open(t, p.b, "/x", newFile)
		wantError(t, "lock", tryLock(t, a, whole), nil)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := b.Lock(ctx, whole, true)
		wantError(t, "wait", err, context.DeadlineExceeded)
		wantError(t, "unlock", a.Unlock(whole), nil)
		wantError(t, "lock again", tryLock(t, a, whole), nil)
	})
}
