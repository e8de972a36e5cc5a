package scheduler

import (
	"math/rand/v2"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// finishedOn returns a coordinator that knows only its own node's run of a script.
func finishedOn(id peer.ID) *Steward {
	p := NewPlan(protocol.NewCID(protocol.CodecDagCBOR, []byte("job")), scriptManifest(1))
	inputs, _ := p.InputsDigest(protocol.Key{})
	run := protocol.Receipt{Job: p.Job, Worker: id, Inputs: inputs, Result: protocol.NewCID(protocol.CodecRaw, []byte(id))}
	join, _ := p.JoinOf(&run)
	for _, r := range []*protocol.Receipt{&run, &join} {
		p.AddReceipt(protocol.SignedReceipt{Body: protocol.Encode(r)}, r)
	}
	return NewSteward(p, id, nil)
}

// TestOneOfSeveralProposalsEndsTheJob interleaves the steps of three coordinators that each have another root.
func TestOneOfSeveralProposalsEndsTheJob(t *testing.T) {
	for seed := range uint64(500) {
		all := []*Steward{finishedOn("a"), finishedOn("b"), finishedOn("c")}
		var steps [][]func()
		finals := 0
		for i, s := range all {
			var root protocol.CID
			isOpposed := false
			ask := func(other *Steward) func() { return func() { isOpposed = other.Proposer().Opposes(root) || isOpposed } }
			end := func() {
				if s.Proposer().End(noon) && !isOpposed {
					f := s.plan.FinalFact(1)
					s.plan.AddFact(protocol.Signed{Body: protocol.Encode(f)}, &f)
					finals++
				}
			}
			steps = append(steps, []func(){func() { root = s.Proposer().Propose().Root }, ask(all[(i+1)%3]), ask(all[(i+2)%3]), end})
		}

		for rng, left := rand.New(rand.NewPCG(seed, 0)), 4*len(all); left > 0; {
			if i := rng.IntN(len(all)); len(steps[i]) > 0 {
				steps[i][0]()
				steps[i] = steps[i][1:]
				left--
			}
		}
		if finals != 1 {
			t.Fatalf("seed %d: %d coordinators have ended the job", seed, finals)
		}
	}
}
