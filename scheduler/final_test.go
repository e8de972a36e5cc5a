package scheduler

import (
	"fmt"
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"
	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/protocol"
)

// finishAlone runs all remaining tasks on one worker, and declares the job final. Outputs in same do
// not depend on the worker.
func finishAlone(s *Steward, worker peer.ID, salt int, same func(protocol.Key) bool) {
	p := s.plan
	for !p.Root().Defined() {
		for _, k := range p.Ready(pageTasks, func(protocol.Key) bool { return false }) {
			inputs, _ := p.InputsDigest(k)
			output := fmt.Sprint(k, inputs, salt)
			if !same(k) {
				output += string(worker)
			}
			produce(p, k, worker, 1, output)
		}
	}
	f := &protocol.Fact{Job: p.Job, Kind: protocol.Final, By: worker, Root: p.Root()}
	p.AddFact(protocol.Signed{Body: protocol.Encode(f)}, f)
}

// exchange delivers one node's announcement to another, and all the messages that follow from it.
func exchange(from, to *Steward, reply bool) {
	merge := func(s *Steward, d *protocol.Done) {
		for _, f := range d.Facts {
			s.plan.AddFact(f, decoded[protocol.Fact](f.Body))
		}
		for _, r := range d.Receipts {
			s.plan.AddReceipt(r, decoded[protocol.Receipt](r.Body))
		}
		for facts := s.plan.Uphold(); len(facts) > 0; facts = s.plan.Uphold() {
			for _, f := range facts {
				recordFacts(s.plan, []Effect{Record{Fact: f}})
			}
		}
	}
	for _, e := range from.Ending().Announce(to.self, true, reply) {
		switch m := e.(Send).Message.(type) {
		case *protocol.Done:
			merge(to, m)
		case *protocol.Announce:
			for _, d := range to.plan.Ledger.LackedBy(m) {
				merge(from, d)
			}
			if m.Reply && (to.plan.Ledger.Lacks(m) || to.Ending().Diverged()) {
				exchange(to, from, false)
			}
		}
	}
}

// checkConvergence finishes a job on several nodes that cannot reach each other. After some exchanges,
// all of them must have the results of the node with the lowest root, and keep them after a restart.
func checkConvergence(t rapid.TB, m *protocol.Manifest, sides, salt, rounds int, same func(protocol.Key) bool) {
	m.Mode = protocol.Provenance
	var nodes []*Steward
	for i := range sides {
		id := peer.ID([]byte{0, 1, byte(i)})
		s := NewSteward(NewPlan(protocol.NewCID(protocol.CodecDagCBOR, []byte("job")), m), id, nil)
		finishAlone(s, id, salt, same)
		nodes = append(nodes, s)
	}
	winner := nodes[0]
	for _, s := range nodes {
		if s.plan.Root() < winner.plan.Root() {
			winner = s
		}
	}
	want := results(winner.plan)
	for range rounds {
		for _, s := range nodes[1:] { // only one side of each pair starts exchanges
			if s.Ending().Version() != nodes[0].Ending().Version() {
				exchange(s, nodes[0], true)
			}
		}
	}
	for i, s := range nodes {
		if _, _, known := s.plan.Outcome(); !known || s.Ending().Version() != winner.Ending().Version() ||
			!slices.EqualFunc(results(s.plan), want, slices.Equal) {
			t.Fatalf("node %d has %d of %d tasks and root %s, want the results of root %s", i, s.plan.Done(), m.Tasks(), s.plan.Root(), winner.plan.Root())
		}
		again := (&sim{m: m, job: s.plan.Job, opens: map[string]any{}}).derive(s.plan.Ledger.Everything())
		if !slices.EqualFunc(results(again), want, slices.Equal) {
			t.Fatalf("node %d derives other results after a restart", i)
		}
	}
}

func TestSidesConvergeOnOneResult(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := simManifest(rapid.IntRange(1, 12).Draw(t, "splits"), rapid.IntRange(0, 3).Draw(t, "partitions"), false)
		random := rapid.IntRange(1, 3).Draw(t, "one random task in")
		checkConvergence(t, m, rapid.IntRange(2, 4).Draw(t, "sides"), rapid.Int().Draw(t, "salt"), 10, func(k protocol.Key) bool { return k.Index%random != 0 })
	})
}
