package placement

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

// TestSlowNodesGetTheirCopies checks that a placement succeeds among healthy nodes whose replies
// exceed the hedge delay and arrive a round late.
func TestSlowNodesGetTheirCopies(t *testing.T) {
	nodes := []peer.ID{"a", "b", "c", "d", "e"}
	root := []protocol.CID{protocol.NewCID(protocol.CodecRaw, nil)}
	for seed := range uint64(500) {
		rng := rand.New(rand.NewPCG(seed, 0))
		p := NewPlacement("key", root, 2, nodes, nodes[1:])
		holders := nodes[:1:1]
		const step = timing.HedgeDelay / 10
		due := map[int][]effect.Ask{}
		for i := 0; i < 10_000 && !p.Ended(); i++ {
			now := time.Unix(1e9, 0).Add(time.Duration(i) * step)
			out := p.Tick(now)
			for _, a := range due[i] {
				if a.Question == effect.AskHold {
					holders = append(holders, a.To)
				}
				out = append(out, p.Answered(now, effect.Reply{Ask: a, Boot: 1, Held: []bool{slices.Contains(holders, a.To)}})...)
			}
			for _, e := range out {
				at := i + 5 + rng.IntN(30)
				due[at] = append(due[at], e.(effect.Ask))
			}
		}
		if r := p.Result(); !r.Enough() {
			t.Errorf("seed %d: %d of %d copies after %d rounds: %q", seed, r.Copies, r.Want, p.round, r.Why)
		}
	}
}
