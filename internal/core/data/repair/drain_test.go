package repair

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/data/replica/replicatest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

func TestDrainMakesRequestedCopies(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := start(t, 7)
		n := r.nodes[0]
		want := map[protocol.CID]int{n.Write("its pin is on its way"): protocol.DefaultCopies}
		for _, copies := range []int{1, 5} {
			local, remote := n.Write(fmt.Sprint("pinned here ", copies)), n.leased(t, fmt.Sprint("pinned elsewhere ", copies))
			r.pin(local, copies, n)
			r.pin(remote, copies)
			result, obsolete := n.Write(fmt.Sprint("result ", copies)), n.Write(fmt.Sprint("intermediate ", copies))
			r.addJob(fmt.Sprint(copies), copies, job{[]scheduler.Item{{Root: result, Copies: copies}}, []protocol.CID{obsolete}})
			want[local], want[remote], want[result], want[obsolete] = copies, copies, copies, 0
		}
		status, err := n.drainer.Drain(t.Context(), api.DrainOptions{}, nil)
		if err != nil || status.Roots != 7 || status.Held != 7 || status.Moved != status.Bytes || status.Copies != 1 || !status.Left || !r.departed {
			t.Errorf("Drain returned %+v, %v", status, err)
		}
		time.Sleep(time.Minute)
		for root, copies := range want {
			if got := replicatest.Copies(r.nodes[1:], root); got != copies {
				text, _ := n.Store.Get(t.Context(), root)
				t.Errorf("%q has %d copies on other nodes, want %d", text, got, copies)
			}
		}
	})
}

func TestDrainKeepsTheMajorityOfADurableActor(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := start(t, 3)
		r.stranded = 1
		drainer := r.nodes[0].drainer
		status, err := drainer.Drain(t.Context(), api.DrainOptions{}, nil)
		if !errors.Is(err, api.ErrNotDrained) || status.Stranded != 1 || r.departed {
			t.Errorf("Drain returned %+v, %v", status, err)
		}
		_, err = drainer.Drain(t.Context(), api.DrainOptions{Last: true, Stay: true}, nil)
		must(t, err)
		if status, err = drainer.Drain(t.Context(), api.DrainOptions{Force: true}, nil); err != nil || status.Undone() == "" || !r.departed {
			t.Errorf("a forced drain returned %+v, %v", status, err)
		}
	})
}

func TestDrainHandsOverCheckpoints(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := start(t, 2)
		r.checkpoints.err = errors.New("no witness answers")
		drainer := r.nodes[0].drainer
		status, err := drainer.Drain(t.Context(), api.DrainOptions{}, nil)
		if !errors.Is(err, api.ErrNotDrained) || status.Why != r.checkpoints.err.Error() || r.departed {
			t.Errorf("Drain returned %+v, %v", status, err)
		}
		_, err = drainer.Drain(t.Context(), api.DrainOptions{Last: true, Stay: true}, nil)
		must(t, err)
		if !slices.Equal(r.checkpoints.calls, []bool{true, false}) {
			t.Errorf("the two drains asked for copies: %v; want only the full one to", r.checkpoints.calls)
		}
	})
}

func TestDrainSkipsDeadCheckpoints(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := start(t, 2)
		n := r.nodes[0]
		dead, live := n.Write("superseded"), n.leased(t, "newest")
		r.checkpoints.roots = []protocol.CID{dead, live}
		_, err := n.drainer.Drain(t.Context(), api.DrainOptions{}, nil)
		must(t, err)
		ofDead, ofLive := replicatest.Copies(r.nodes[1:], dead), replicatest.Copies(r.nodes[1:], live)
		if ofDead != 0 || ofLive != 1 || !r.checkpoints.pruned {
			t.Errorf("made %d copies of the dead one and %d of the live one; pruned: %t", ofDead, ofLive, r.checkpoints.pruned)
		}
	})
}

func TestDrainLastSkipsSafeJobs(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := start(t, 4)
		n := r.nodes[0]
		r.nodes[1].Write("safe")
		safe, single := n.Write("safe"), n.Write("single")
		r.addJob("safe", 2, job{needed: []scheduler.Item{{Root: safe, Copies: 2}}})
		unsafe := r.addJob("unsafe", 1, job{needed: []scheduler.Item{{Root: single, Copies: 1}}})
		time.Sleep(time.Minute)
		status, err := n.drainer.Drain(t.Context(), api.DrainOptions{Last: true, Stay: true}, nil)
		must(t, err)
		if !slices.Equal(r.sent, []protocol.CID{unsafe}) || status.Roots != 1 {
			t.Errorf("the drain sent the ledgers %v and examined %d roots, want only those of the unsafe job", r.sent, status.Roots)
		}
		if h := status.Handover; h.Count != 0 || len(h.To) != 1 || !slices.Equal(h.To[0].Roots, []protocol.CID{single}) {
			t.Errorf("the handover is %+v", h)
		}
		r.wantCopies("the only copy of a result", single, 2)
	})
}

// TestDrainLastCopiesLeasedContent covers the only copies of content whose pins are elsewhere.
func TestDrainLastCopiesLeasedContent(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := start(t, 3)
		n := r.nodes[0]
		overdue := n.leased(t, "overdue")
		time.Sleep(replica.PinLease + time.Minute) // as if the node had been off
		plain, input := n.leased(t, "plain"), n.leased(t, "input")
		r.addJob("ended", 1, job{obsolete: []protocol.CID{input}})
		_, err := n.drainer.Drain(t.Context(), api.DrainOptions{Last: true, Stay: true}, nil)
		must(t, err)
		r.wantCopies("leased content", plain, 2)
		r.wantCopies("content whose lease awaits renewal", overdue, 2)
		r.wantCopies("content that an ended job also read", input, 2)
	})
}

func TestDrainEndsWhenLastPeerDisappears(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := start(t, 2)
		n := r.nodes[0]
		root := n.leased(t, "text")
		r.handAll = func(ctx context.Context) error {
			r.Kill(1)
			<-ctx.Done()
			return ctx.Err()
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		status, err := n.drainer.Drain(ctx, api.DrainOptions{Last: true}, nil)
		if !errors.Is(err, api.ErrNotDrained) || r.departed {
			t.Fatalf("Drain returned %v; the node left: %t", err, r.departed)
		}
		if !slices.Equal(status.Handover.Only, []protocol.CID{root}) {
			t.Errorf("the handover is %+v, want the file that is only here", status.Handover)
		}
	})
}

func TestDrainNeedsAnotherNode(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := start(t, 1)
		n := r.nodes[0]
		n.Write("text")
		if _, err := n.drainer.Drain(t.Context(), api.DrainOptions{}, nil); !errors.Is(err, api.ErrNowhere) || n.Cluster.Leaving() {
			t.Errorf("Drain returned %v; the node is draining: %t", err, n.Cluster.Leaving())
		}
		if status, err := n.drainer.Drain(t.Context(), api.DrainOptions{Force: true}, nil); err != nil || status.Short != 1 || !r.departed {
			t.Errorf("a forced drain returned %+v, %v", status, err)
		}
	})
}

func TestUndrainCancelsDrain(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := start(t, 2)
		n, undrained := r.nodes[0], make(chan error, 1)
		r.handAll = func(ctx context.Context) error {
			go func() { undrained <- n.drainer.Undrain(t.Context()) }()
			<-ctx.Done()
			return ctx.Err()
		}
		_, err := n.drainer.Drain(t.Context(), api.DrainOptions{Force: true}, nil)
		must(t, <-undrained)
		if !errors.Is(err, api.ErrNotDrained) || r.departed || n.Cluster.Leaving() {
			t.Errorf("Drain returned %v; left: %t, draining: %t", err, r.departed, n.Cluster.Leaving())
		}
	})
}

func TestDrainWaitsForProcesses(t *testing.T) {
	for _, now := range []bool{false, true} {
		clustertest.Run(t, func(t *testing.T) {
			drainer, exit := start(t, 3).nodes[0].drainer, time.Now().Add(time.Minute)
			drainer.Processes = func() int {
				if time.Now().Before(exit) {
					return 1
				}
				return 0
			}
			_, err := drainer.Drain(t.Context(), api.DrainOptions{Now: now}, nil)
			if early := time.Now().Before(exit); err != nil || early != now {
				t.Errorf("now=%v: Drain returned %v, before the process exited: %v", now, err, early)
			}
		})
	}
}
