package worker

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
)

// TestHugeEstimatesInQueue checks that tasks estimated at months affect neither a worker's bids nor
// the order of later tasks.
func TestHugeEstimatesInQueue(t *testing.T) {
	w := NewWorker(1, 1<<40, rand.New(rand.NewPCG(1, 1)))
	now := time.Unix(1e9, 0)
	months := protocol.Turn{Submitter: "m", Estimate: protocol.MaxEstimate, Cores: protocol.MaxCores}
	for i := range maxQueue {
		w.Awarded(now, "s", &protocol.Award{Job: "m", Turn: months, Tasks: []protocol.Awarded{{Task: protocol.Key{Index: i}}}}, noNeeds)
	}
	bid := w.Offered(now, "s", &protocol.Offer{Job: protocol.NewCID(protocol.CodecRaw, []byte("j")), Tasks: 1}, 0, "")[0].(effect.Send).Message
	if _, err := protocol.DecodeMessage(protocol.EncodeMessage(bid)); err != nil {
		t.Fatalf("%+v: %v", bid, err)
	}
	if next := w.order.next["m"]; next < protocol.MaxEstimate {
		t.Errorf("their submitter was charged %s for thousands of months", next)
	}
	for len(w.running) > 0 {
		x := w.running[0]
		w.Ended(now, x.job, x.task, 0)
		w.Told(x.job, x.task)
	}
	if w.order.now != 0 || len(w.order.next) > 0 {
		t.Errorf("an idle worker has virtual time %s, and remembers %d submitters", w.order.now, len(w.order.next))
	}
}

// TestStolenTasksKeepTheirTurns checks that stolen tasks of two stages each arrive with their own
// resource needs.
func TestStolenTasksKeepTheirTurns(t *testing.T) {
	w := NewWorker(1, 1<<40, rand.New(rand.NewPCG(1, 1)))
	now := time.Unix(1e9, 0)
	for stage := range 2 {
		a := &protocol.Award{Job: "j", Turn: protocol.Turn{Memory: int64(1 + stage)}}
		for i := range 4 {
			a.Tasks = append(a.Tasks, protocol.Awarded{Task: protocol.Key{Stage: stage, Index: i}})
		}
		w.Awarded(now, "s", a, noNeeds)
	}
	w.queue = append(w.queue[2:], w.queue[:2]...) // put both stages in the stolen half
	last := 0
	for _, e := range w.Asked(now, "t", &protocol.Steal{Number: 1, Slots: 1, Has: protocol.Needs{Kinds: []protocol.ProgramKind{protocol.Wasm}, Cores: 1}}) {
		m := e.(effect.Send).Message.(*protocol.Loot)
		if m.Last {
			last++
		}
		for _, x := range m.Tasks {
			if m.Turn.Memory != int64(1+x.Task.Stage) {
				t.Errorf("task %s is handed over as one that takes %d bytes", x.Task, m.Turn.Memory)
			}
		}
	}
	if last != 1 {
		t.Errorf("%d messages are the last", last)
	}
}

// TestResultsThatAreNotCopied checks that a worker starts no more tasks while its results cannot be
// copied, and resumes as soon as one has been.
func TestResultsThatAreNotCopied(t *testing.T) {
	w := NewWorker(1, 1<<40, rand.New(rand.NewPCG(1, 1)))
	now := time.Unix(1e9, 0)
	for i := range maxEnding + 2 {
		w.Awarded(now, "s", &protocol.Award{Job: "j", Tasks: []protocol.Awarded{{Task: protocol.Key{Index: i}}}}, noNeeds)
	}
	ran := 0
	for ; len(w.running) > 0; ran++ {
		w.Ended(now, "j", w.running[0].task, time.Second)
	}
	if ran != maxEnding || len(w.Tick(now, "self", nil, protocol.Needs{})) > 0 {
		t.Fatalf("%d tasks have run, at most %d may be unreported", ran, maxEnding)
	}
	w.Told("j", protocol.Key{})
	if w.Tick(now, "self", nil, protocol.Needs{}); len(w.running) != 1 {
		t.Error("nothing runs, though a result has been copied")
	}
}
