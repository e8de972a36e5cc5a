package repair

import (
	"context"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/data/lease"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// survives runs two collections, because a periodic one only marks unused blocks, and reports whether
// the node still holds root.
func (n *node) survives(t *testing.T, root protocol.CID, o storage.CollectOptions) bool {
	t.Helper()
	for range 2 {
		_, err := n.collector.Collect(t.Context(), o)
		must(t, err)
	}
	return n.Holds(root)
}

// leased stores a file as a placement for a pin would.
func (n *node) leased(t *testing.T, text string) protocol.CID {
	t.Helper()
	root := n.Write(text)
	must(t, n.Replicas.Leases.TakeForPin(root))
	return root
}

var collectAll = storage.CollectOptions{All: true}

func TestLeaseLastsUntilHigherRanksConfirm(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := start(t, 4)
		order := r.ranked(cidOf("text"))
		n := order[2]
		root := n.leased(t, "text")
		r.pin(root, 2)
		order[0].Write("text")
		order[3].Write("text") // ranks lower, and so does not count
		for range 2 * replica.PinLease / collectEvery {
			time.Sleep(collectEvery)
			if !n.survives(t, root, storage.CollectOptions{}) {
				t.Fatal("a periodic collection removed a needed copy")
			}
		}
		if !n.survives(t, root, collectAll) {
			t.Fatal("a full collection removed a needed copy")
		}
		order[1].Write("text")
		if n.survives(t, root, collectAll) {
			t.Error("the copy remains although two higher-ranked nodes have theirs")
		}
	})
}

func TestLeaseLastsWhilePinsAreUnknown(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := start(t, 1)
		n := r.nodes[0]
		root := n.leased(t, "text")
		r.listErr = scheduler.ErrNotReached
		time.Sleep(replica.PinLease + time.Minute) // as if the node had been off
		if !n.survives(t, root, collectAll) {
			t.Fatal("content was collected although its pins could not be listed")
		}
		r.listErr = nil
		r.pin(root, 0)
		if n.survives(t, root, collectAll) {
			t.Error("the content remains after its pin was deleted")
		}
	})
}

// TestLaptopKeepsLeasesWhileAServerIsAway lets a laptop see no pin of one root, and only an old deletion of
// another's.
func TestLaptopKeepsLeasesWhileAServerIsAway(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := startLab(t, 2, 1)
		laptop := r.nodes[2]
		r.pin(cidOf("added again"), 0)
		time.Sleep(time.Minute)
		roots := []protocol.CID{laptop.leased(t, "new"), laptop.leased(t, "added again")}

		r.Kill(0)
		time.Sleep(replica.PinLease + time.Minute)
		for i, root := range roots {
			if !laptop.survives(t, root, collectAll) {
				t.Errorf("file %d was collected although a server may have its pin", i)
			}
		}

		r.Restart(0)
		time.Sleep(time.Minute)
		for i, root := range roots {
			if laptop.survives(t, root, collectAll) {
				t.Errorf("file %d remains although no server has its pin", i)
			}
		}
	})
}

// TestLeaseAwaitsASilentWriter loses the writer, which may only have stalled before its pin.
func TestLeaseAwaitsASilentWriter(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := start(t, 3)
		root, failed := r.nodes[0].leased(t, "text"), r.nodes[0].leased(t, "failed")
		r.nodes[2].Replicas.Writes.Mark(root)
		r.nodes[1].Replicas.Writes.Mark(failed)(context.Canceled)
		r.Kill(2)
		if !r.nodes[0].survives(t, root, collectAll) || r.nodes[0].Holds(failed) {
			t.Error("want only the content of the write that is known to have failed to be collected")
		}
	})
}

func TestLeaseOfAnAbandonedWriteEnds(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := start(t, 2)
		root := r.nodes[0].leased(t, "text")
		end := r.nodes[1].Replicas.Writes.Mark(root)
		if !r.nodes[0].survives(t, root, collectAll) {
			t.Fatal("content was collected while another node was writing it")
		}
		if end(context.Canceled); r.nodes[0].survives(t, root, collectAll) {
			t.Error("the content remains although no node will pin it")
		}
	})
}

// TestLeaseAwaitsPin places content whose pin is not written yet. The tombstone of an earlier pin
// must not end the lease.
func TestLeaseAwaitsPin(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := start(t, 1)
		n := r.nodes[0]
		r.pin(cidOf("added again"), 0)
		time.Sleep(time.Minute)
		roots := []protocol.CID{n.leased(t, "new"), n.leased(t, "added again")}
		defer n.Replicas.Writes.Mark(roots...)(nil)
		for i, root := range roots {
			if !n.survives(t, root, collectAll) {
				t.Errorf("file %d was collected during its lease", i)
			}
		}
		time.Sleep(replica.PinLease + time.Second)
		for i, root := range roots {
			if n.survives(t, root, collectAll) {
				t.Errorf("file %d remains although its pin never came", i)
			}
		}
	})
}

func TestDryRunKeepsLease(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := start(t, 1)
		n := r.nodes[0]
		root := n.leased(t, "text")
		r.pin(root, 0)
		held, leases := n.survives(t, root, storage.CollectOptions{All: true, DryRun: true}), 0
		must(t, n.Store.Leases(func(storage.Lease) error { leases++; return nil }))
		if !held || leases != 1 {
			t.Errorf("after a dry run, the content is held: %t, with %d leases", held, leases)
		}
	})
}

// TestStalePinKeepsNothing leaves a pin on a former replica, which does not see its deletion.
func TestStalePinKeepsNothing(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := start(t, 4)
		n := r.ranked(cidOf("text"))[3]
		root := n.leased(t, "text")
		r.pin(root, 3, n)
		if !n.survives(t, root, collectAll) {
			t.Fatal("pinned content was collected")
		}
		r.pin(root, 0)
		r.listErr = scheduler.ErrNotReached
		if !n.survives(t, root, collectAll) {
			t.Fatal("content was collected although its pins could not be listed")
		}
		r.listErr = nil
		if n.survives(t, root, collectAll) {
			t.Error("the content remains after its pin was deleted")
		}
	})
}

func TestContentOfAKilledProgramIsNoFileAndExpires(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		n := start(t, 1).nodes[0]
		root := n.Write("text")
		must(t, n.Store.Lease(lease.OpenPrefix+"holder", []protocol.CID{root}, nil, time.Now().Add(lease.RetentionTTL)))
		if u, err := n.collector.localUsage(t.Context()); err != nil || u.Files != 0 || u.Writes == 0 {
			t.Errorf("the usage is %+v, %v; want only writes", u, err)
		}
		if !n.survives(t, root, collectAll) {
			t.Fatal("open content was collected")
		}
		time.Sleep(lease.RetentionTTL + time.Second)
		if n.survives(t, root, collectAll) {
			t.Error("the content remains after its retention has expired")
		}
	})
}

func TestWrongSystemClockEndsNoLease(t *testing.T) {
	for _, offset := range []time.Duration{-24 * time.Hour, 24 * time.Hour} {
		clustertest.Run(t, func(t *testing.T) {
			n := start(t, 1).nodes[0]
			n.Cluster.Clock.SetOffset(offset)
			for clock, now := range map[string]time.Time{"mesh": n.Cluster.Clock.Now(), "system": time.Now()} {
				root := n.Write(clock)
				must(t, n.Store.Lease(lease.OpenPrefix+clock, []protocol.CID{root}, nil, now.Add(time.Hour)))
				if !n.survives(t, root, collectAll) {
					t.Errorf("a lease by the %s's clock has ended early, with the mesh's ahead by %v", clock, offset)
				}
			}
		})
	}
}
