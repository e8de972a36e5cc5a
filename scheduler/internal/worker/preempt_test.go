package worker

import (
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/effect/effecttest"
)

// script awards a script a second after the last event, and returns the number of tasks that start.
func (n *gpuNode) script(job protocol.CID, needs protocol.Needs, preemptible bool) int {
	n.now = n.now.Add(time.Second)
	needs.Script, needs.Kinds = true, oneSlot.Kinds
	_, starts := grants(n.award(job, needs, protocol.Turn{Script: true, Preemptible: preemptible, Cores: needs.Cores, Memory: needs.Memory}))
	return starts
}

// wantStops lets some time pass, and checks which jobs are stopped.
func (n *gpuNode) wantStops(want ...protocol.CID) {
	n.Helper()
	var stopped []protocol.CID
	for range 6 {
		n.now = n.now.Add(preemptAfter)
		for _, e := range n.w.Tick(n.now, "self", nil, protocol.Needs{}) {
			if s, ok := e.(effect.Stop); ok {
				stopped = append(stopped, s.Job)
			}
		}
	}
	if slices.Sort(stopped); !slices.Equal(stopped, want) {
		n.Fatalf("the worker stopped %#v, want %#v", stopped, want)
	}
}

func TestPreemptionStopsWhatIsInTheWay(t *testing.T) {
	license := protocol.Needs{Resources: []protocol.Amount{{Name: "license", N: 1}}}
	for name, c := range map[string]struct {
		needs protocol.Needs
		stops []protocol.CID
	}{
		"a slot":          {oneSlot, []protocol.CID{"young"}},
		"a GPU":           {oneGPU, []protocol.CID{"gpu"}},
		"memory":          {protocol.Needs{Memory: 4 * gib}, []protocol.CID{"memory"}},
		"a license":       {license, []protocol.CID{"license"}},
		"a GPU and slots": {protocol.Needs{Cores: 2, MilliGPUs: 1000}, []protocol.CID{"gpu", "young"}},
		"too many GPUs":   {twoGPUs, nil},
		"too many slots":  {protocol.Needs{Cores: 5}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			n := newGPUNode(t, 5)
			n.w = NewWorkerWith(protocol.Needs{Cores: 5, Memory: 8 * gib, GPUs: make([]protocol.GPU, 2), Resources: license.Resources}, n.w.thief.rng)
			n.script("gpu", oneGPU, true)
			n.script("memory", protocol.Needs{Memory: 6 * gib}, true)
			n.script("license", license, true)
			n.script("young", oneSlot, true)
			n.script("ordinary", oneGPU, false)
			n.script("urgent", c.needs, false)
			n.wantStops(c.stops...)
			for _, job := range c.stops {
				if back := n.w.Ended(n.now, job, protocol.Key{}, 0)[0].(effect.GaveBack); !back.Preempted {
					t.Errorf("the task was returned as %+v", back)
				}
			}
			if runs := len(n.w.Live("urgent")) > 0; runs != (len(c.stops) > 0) {
				t.Errorf("the waiting task runs: %v", runs)
			}
		})
	}
}

func TestTaskThatPreemptsStaysAndBlocksNoOther(t *testing.T) {
	n := newGPUNode(t, 4)
	n.script("sweep", twoGPUs, true)
	n.script("urgent", oneGPU, false)
	n.wantStops("sweep")
	if n.script("small", oneSlot, false) != 1 {
		t.Error("a task that fits waits for the grace period")
	}
	n.w.Asked(n.now, "thief", &protocol.Steal{Slots: 1, Has: protocol.Needs{Kinds: oneSlot.Kinds, Cores: 1, GPUs: make([]protocol.GPU, 1)}})
	if len(n.w.stolen) > 0 {
		t.Error("the task was stolen")
	}
}

func TestBuiltinStagesOfAPreemptibleJobStopNothing(t *testing.T) {
	n := newGPUNode(t, 1)
	n.script("sweep", oneSlot, true)
	for range 3 {
		n.award("other", protocol.Needs{}, protocol.Turn{Preemptible: true})
	}
	n.wantStops()
}

func TestOnlyUrgedRequestsPreempt(t *testing.T) {
	caller := Caller{Urges: true}
	for name, ask := range map[string]func(*gpuNode, uint64){
		"slot":  func(n *gpuNode, id uint64) { n.w.AskSlot(n.now, id, caller) },
		"lease": func(n *gpuNode, id uint64) { n.w.AskLease(n.now, id, caller, oneGPU) },
	} {
		t.Run(name, func(t *testing.T) {
			n := newGPUNode(t, 2)
			n.script("old", oneGPU, true)
			n.script("young", oneGPU, true)
			ask(n, 1)
			ask(n, 2)
			n.wantStops()
			if !n.w.Urge(2, true) {
				t.Error("the request cannot preempt")
			}
			n.wantStops("young")
			if effects := n.w.Ended(n.now, "young", protocol.Key{}, 0); len(effects) != 2 || effects[1] != (effect.Granted{Slot: 2}) {
				t.Errorf("the end of the script has the effects %v", effects)
			}
			n.wantStops()
		})
	}
}

func TestPoolWorkerDoesNotExitForAPreemptibleScript(t *testing.T) {
	n := newGPUNode(t, 2)
	n.w.AskLease(n.now, 1, Caller{}, twoGPUs)
	n.w.Offered(n.now, "s", &protocol.Offer{Job: "sweep", Tasks: 1, Needs: oneGPU, Turn: protocol.Turn{Script: true, Preemptible: true}}, 0, "")
	if !n.w.Waiting() || n.w.LeaseWanted(n.now.Add(busyLeaseTurn), 1, false) {
		t.Error("the script must wait, and the pool worker must stay")
	}
}

func TestOfferThatContradictsItsPreemptibleTicket(t *testing.T) {
	n := newGPUNode(t, 1)
	n.script("ordinary", oneSlot, false)
	for _, job := range []protocol.CID{"a", "b"} {
		turn := protocol.Turn{Script: true, Preemptible: true, Submitted: n.now}
		n.w.Offered(n.now, "s", &protocol.Offer{Job: job, Tasks: 1, Needs: oneGPU, Turn: turn}, 0, "")
	}
	noScript := &protocol.Offer{Job: "b", Tasks: 1, Needs: oneGPU}
	if bid := effecttest.Sent[*protocol.Bid](t, n.w.Offered(n.now, "s", noScript, 0, "")); bid.Tasks > 0 {
		t.Errorf("a full node bid for %d tasks", bid.Tasks)
	}
}

func TestPreemptedTaskKnowsTheOtherJob(t *testing.T) {
	n := newGPUNode(t, 4)
	n.script("sweep", twoGPUs, true)
	n.script("urgent", oneGPU, false)
	n.wantStops("sweep")
	if by := n.w.PreemptedBy("sweep", n.w.running[0].task); by != "urgent" {
		t.Errorf("the sweep was preempted by %#v", by)
	}
}

func TestWaitingScriptIsGivenUpAfterASleep(t *testing.T) {
	n := newGPUNode(t, 4)
	n.script("sweep", twoGPUs, true)
	n.script("urgent", oneGPU, false)
	n.wantStops("sweep")
	if claims := n.w.Claims(n.now); len(claims[0].Unstarted) != 0 || len(claims[1].Unstarted) != 1 {
		t.Errorf("the claims are %+v", claims)
	}
	if n.w.Woke(n.now, protocol.UnstartedTTL); len(n.w.queue) > 0 {
		t.Error("the script would start, although its claim has expired")
	}
}

func TestDrainStopsOnlyPreemptibleScripts(t *testing.T) {
	n := newGPUNode(t, 4)
	n.script("sweep", oneSlot, true)
	n.script("ordinary", oneSlot, false)
	if out := n.w.Drain(false); len(out) != 1 || out[0].(effect.Stop).Job != "sweep" {
		t.Errorf("the drain has the effects %+v", out)
	}
}
