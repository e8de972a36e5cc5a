package consensus

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

var (
	seeds    = flag.Uint64("seeds", 0, "number of histories to simulate (default 15, or 1000 with MESHNODE_TEST_LONG)")
	onlySeed = flag.Int64("seed", -1, "simulate only this history")
)

// counter is the state of the sequential model.
type counter struct {
	version string
	count   int
	deleted bool
}

// input is a read, an increment of the state that the client has read, or a deletion.
type input struct {
	kind    string
	old     counter
	version string
}

type output struct {
	found counter
	err   error // api.ErrMaybe if the operation may have taken effect
}

// The model lets an operation with an unknown outcome take effect when it can. It never returns, so it
// can also come last, which is the same as having no effect.
var model = porcupine.Model{
	Init: func() any { return counter{} },
	Step: func(state, in, out any) (bool, any) {
		c, i, o := state.(counter), in.(input), out.(output)
		unknown := errors.Is(o.err, api.ErrMaybe)
		switch {
		case i.kind == "delete":
			return true, counter{deleted: true}
		case c.deleted || errors.Is(o.err, ErrDeleted):
			return unknown || c.deleted && errors.Is(o.err, ErrDeleted), c
		case i.kind == "read":
			return o.found == c, c
		case i.old.version == c.version:
			return o.err == nil || unknown, counter{version: i.version, count: c.count + 1}
		}
		return o.err != nil, c
	},
}

// workload increments a counter from every node while replicas move, and records the history.
type workload struct {
	*sim
	history    []porcupine.Operation
	increments int // acknowledged
	versions   int
	stopped    bool
}

func (w *workload) note(began time.Time, in input, out output) {
	op := porcupine.Operation{Input: in, Output: out, Call: began.UnixNano(), Return: w.now.UnixNano()}
	switch {
	case errors.Is(out.err, api.ErrUnreachable): // it must have had no effect
		return
	case errors.Is(out.err, api.ErrMaybe):
		op.Return = math.MaxInt64
	}
	w.history = append(w.history, op)
}

// operate runs a read or an increment, and passes on its outcome.
func (w *workload) operate(n *simNode, in input, then func(output)) {
	op := NewRead(w.env(n), n.known)
	if in.kind == "increment" {
		op = NewSwap(w.env(n), n.known, in.old.version, in.version, strconv.AppendInt(nil, int64(in.old.count+1), 10))
	}
	began := w.now
	w.start(n, op, func(ended bool) {
		version, value, err := op.Result()
		count, _ := strconv.Atoi(string(value))
		out := output{counter{version: version, count: count}, err}
		switch {
		case op.proposed && (!ended || errors.Is(err, ErrDeleted)):
			out.err = api.ErrMaybe
		case !ended:
			out.err = api.ErrUnreachable
		case w.rnd.IntN(4) > 0: // otherwise it starts from a stale epoch again
			n.known = op.Config()
		}
		w.note(began, in, out)
		then(out)
	})
}

func (w *workload) runClient(n *simNode) {
	again := func() { w.after(w.upTo(2*time.Second), func() { w.runClient(n) }) }
	if w.stopped {
		return
	}
	if n.down {
		again()
		return
	}
	w.operate(n, input{kind: "read"}, func(read output) {
		if read.err != nil {
			again()
			return
		}
		w.versions++
		w.operate(n, input{"increment", read.found, fmt.Sprint("v", w.versions)}, func(out output) {
			if out.err == nil {
				w.increments++
			}
			again()
		})
	})
}

// runMover starts upkeeps whose views disagree, so that they compete with different successors.
func (w *workload) runMover() {
	if w.stopped {
		return
	}
	v := View{Standings: map[peer.ID]Standing{}}
	for _, n := range w.nodes {
		if w.rnd.IntN(3) == 0 {
			v.Standings[n.id] = Standing(1 + w.rnd.IntN(2))
		} else if w.rnd.IntN(4) > 0 {
			v.Storing = append(v.Storing, n.id)
		}
	}
	n := w.nodes[w.rnd.IntN(len(w.nodes))]
	if u := w.upkeep(n, v); u != nil {
		w.start(n, u, func(bool) {})
	}
	w.after(w.upTo(400*time.Millisecond), w.runMover)
}

func (w *workload) runFaults() {
	if w.stopped {
		return
	}
	switch n := w.nodes[w.rnd.IntN(len(w.nodes))]; w.rnd.IntN(5) {
	case 0:
		for _, n := range w.nodes {
			n.side = w.rnd.IntN(2)
		}
	case 1, 2:
		w.heal()
	default:
		w.kill(n)
		w.after(w.upTo(5*time.Second), func() { n.down = false })
	}
	w.after(w.upTo(2*time.Second), w.runFaults)
}

func (w *workload) heal() {
	for _, n := range w.nodes {
		n.side = 0
	}
}

// delete tries to delete the register. A failure may have done so too.
func (w *workload) delete(n *simNode, then func(error)) {
	d, began := NewDeletion(w.env(n), n.known), w.now
	w.start(n, d, func(ended bool) {
		var out output
		if !ended || d.Err() != nil {
			out.err = api.ErrMaybe
		}
		w.note(began, input{kind: "delete"}, out)
		then(out.err)
	})
}

// settle ends the faults, and lets every node run its upkeep.
func (w *workload) settle() {
	w.stopped, w.faultRate = true, 0
	w.heal()
	w.runFor(40 * time.Second) // the last duplicates arrive, and the last operations time out
	for range 2 {
		for _, n := range w.nodes {
			if u := w.upkeep(n, w.view()); u != nil {
				w.finish(n, u)
			}
		}
	}
}

// simulate runs one history, and returns what is wrong with it, or "".
func (w *workload) simulate(deletes bool) string {
	w.faultRate = []float64{0, 0.02, 0.1}[w.rnd.IntN(3)]
	for _, n := range w.nodes {
		w.runClient(n)
	}
	w.runMover()
	w.runFaults()
	w.runFor(20 * time.Second)
	if n := w.nodes[w.rnd.IntN(len(w.nodes))]; deletes && !n.down {
		w.delete(n, func(error) {})
	}
	w.runFor(10 * time.Second)
	w.settle()
	problem := w.checkEnd(deletes)
	if result := porcupine.CheckOperationsTimeout(model, w.history, time.Minute); result != porcupine.Ok {
		return fmt.Sprint("the history is not linearizable: ", result)
	}
	if w.violation != "" {
		return w.violation
	}
	return problem
}

// checkEnd checks that the register serves again, and that a deletion then frees all but tombstones.
func (w *workload) checkEnd(deleted bool) string {
	n, done := w.nodes[0], false
	n.known = w.first
	var read output
	w.operate(n, input{kind: "read"}, func(out output) { read, done = out, true })
	w.runUntil(&done)
	if !deleted && (read.err != nil || read.found.count < w.increments) {
		return fmt.Sprintf("the last read found %+v after %d increments", read, w.increments)
	}
	var err error
	done = false
	w.delete(n, func(e error) { err, done = e, true })
	w.runUntil(&done)
	if err != nil {
		return "the last deletion failed"
	}
	w.settle()
	for i, n := range w.nodes {
		if r := n.record(); r != nil && r.Role != Tombstone {
			return fmt.Sprintf("node %d keeps %+v after the deletion", i, r)
		}
	}
	return ""
}

func newWorkload(t *testing.T, seed uint64) *workload {
	replicas := []int{3, 3, 3, 2, 1}[seed%5]
	return &workload{sim: newSim(t, seed, 6, replicas)}
}

func TestCounterIsLinearizableWhileReplicasMove(t *testing.T) {
	from, to := uint64(0), uint64(15)
	switch {
	case *onlySeed >= 0:
		from, to = uint64(*onlySeed), uint64(*onlySeed)+1
	case *seeds > 0:
		to = *seeds
	case os.Getenv("MESHNODE_TEST_LONG") != "":
		to = 1000
	}
	increments, moves := 0, 0
	for seed := from; seed < to; seed++ {
		w := newWorkload(t, seed)
		if problem := w.simulate(seed%3 == 0); problem != "" {
			t.Fatalf("seed %d: %s", seed, problem)
		}
		increments += w.increments
		moves += int(w.newest().Epoch)
	}
	t.Logf("%d increments and %d moves in %d histories", increments, moves, to-from)
	if histories := int(to - from); histories > 1 && (increments < 10*histories || moves < 2*histories) {
		t.Error("the histories are too short to show anything")
	}
}

// Here the old replicas store a seal as an ordinary entry, so a move only copies the value.
func TestSimulationNeedsTheSeal(t *testing.T) {
	for seed := range uint64(40) {
		w := newWorkload(t, seed)
		w.intercept = func(_, _ *simNode, q *Request) bool {
			entry := readEntry(q.Entry)
			if next := successor(entry); next != nil && next.Base != "" && q.Op == scheduler.AskAccept {
				entry.Value = []byte(next.Base)
				q.Entry = protocol.Encode(entry)
			}
			return true
		}
		w.simulate(false)
		if porcupine.CheckOperationsTimeout(model, w.history, time.Minute) == porcupine.Illegal {
			t.Logf("seed %d is not linearizable", seed)
			return
		}
	}
	t.Error("all histories are linearizable without seals")
}
