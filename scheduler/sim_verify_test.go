package scheduler

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// noQuorum breaks verification: one receipt suffices, and no sample is drawn.
const noQuorum mutation = "a verified job accepts the first result"

// verifiedClasses lists the scenarios in which verified jobs run.
var verifiedClasses = []string{
	"quiet", "lossy", "crashes", "partition", "hangs", "coordinators in turn", "all coordinators at once", "everyone is coordinator",
	"lost blocks", "lost thefts", "stuck tasks", "short tasks",
}

// verifiedScenario returns a scenario with a verified job and fewer faulty workers than its quorum.
// The faulty workers collude: they return the same wrong result.
func verifiedScenario(seed uint64) scenario {
	rng, name := rand.New(rand.NewPCG(seed, 41)), verifiedClasses[seed%uint64(len(verifiedClasses))]
	index := slices.IndexFunc(classes, func(c class) bool { return c.name == name })
	c := newScenario(seed*uint64(len(classes)) + uint64(index))
	policy := &c.m.Policy
	switch rng.IntN(4) {
	case 0:
		policy.SpotCheck = []float64{0.05, 0.5}[rng.IntN(2)]
	case 1:
		policy.Verify = 3
	default:
		policy.Verify = 2
	}
	c.size = min(max(c.size, 2*policy.Quorum()+4), 12) // enough honest nodes survive
	c.faulty, c.wrongShare = policy.Quorum()-1, []float64{0, 0.1, 1}[rng.IntN(3)]
	c.limit *= 4
	return c
}

// falsify returns the result that this node reports instead of the right one.
func (n *simNode) falsify(result protocol.CID) protocol.CID {
	if n.index >= n.s.faulty || n.s.rng.Float64() >= n.s.wrongShare {
		return result
	}
	wrong := protocol.NewCID(protocol.CodecRaw, []byte("wrong "+result))
	n.s.seen.wrong[wrong] = true
	return wrong
}

func (n *simNode) drawSample(e Sample) {
	f := protocol.Fact{Kind: protocol.Sampled, Root: e.Root}
	for i := range f.Seed {
		f.Seed[i] = byte(n.s.rng.Uint32())
	}
	n.state(f)
}

// confirmed reports whether a quorum of different nodes signed the result that counts for task k.
func confirmed(p *Plan, k protocol.Key) bool {
	result, _ := p.Result(k)
	workers := map[peer.ID]bool{}
	for _, e := range p.Ledger.tasks.get(k).receipts {
		if e.open.Result == result {
			workers[e.open.Worker] = true
		}
	}
	return len(workers) >= p.Manifest.Policy.Quorum()
}

// verified checks I13 after a receipt for task k. With Verify, a result counts only if it is right
// and has its quorum.
func (j *journal) verified(n *simNode, k protocol.Key) {
	result, _ := n.plan.Result(k)
	if n.s.m.Policy.Verify > 0 && result.Defined() && (j.wrong[result] || !confirmed(n.plan, k)) {
		j.object("I13: node %x accepts a result of task %s that is wrong or lacks its quorum", n.id, k)
	}
}

// spotChecked checks I13 when a node declares a job final. With SpotCheck, the root has a sample,
// whose tasks have their quorum, and no result of an outvoted node stands alone.
func (j *journal) spotChecked(n *simNode, root protocol.CID) {
	if n.s.m.Policy.SpotCheck == 0 {
		return
	}
	facts := n.plan.Ledger.facts.job[protocol.Sampled]
	at := slices.IndexFunc(facts, func(s statement) bool { return s.open.Root == root })
	if at < 0 {
		j.object("I13: node %x accepts a root that has no sample", n.id)
		return
	}
	for _, k := range n.plan.votes.quorums.sample(facts[at].open.Seed) {
		if result, _ := n.plan.Result(k); j.wrong[result] || !confirmed(n.plan, k) {
			j.object("I13: node %x accepts a root although the sampled task %s is not confirmed", n.id, k)
		}
	}
	if len(n.plan.votes.distrusted) > 0 && root != sequentialRoot(n.s.m) {
		j.object("I13: node %x accepts a wrong root although the faulty node was outvoted", n.id)
	}
}

// runVerified runs a scenario, and also checks that only faulty workers were outvoted.
func runVerified(c scenario) (*sim, error) {
	s := newSim(c)
	if err := s.run(); err != nil {
		return s, err
	}
	all := s.derive(s.union())
	for _, id := range all.Distrusted() {
		if s.nodes[id].index >= c.faulty {
			return s, fmt.Errorf("the honest node %x was outvoted", id)
		}
	}
	want := c.m.Tasks()*max(1, c.m.Policy.Verify) + len(all.votes.quorums.sampled)
	if c.class == "quiet" && len(s.seen.wrong) == 0 && s.seen.starts != want {
		return s, fmt.Errorf("I10: %d runs without any fault, want %d", s.seen.starts, want)
	}
	return s, nil
}

func TestCheckersCatchMissingQuorum(t *testing.T) {
	t.Parallel()
	for _, policy := range []protocol.Policy{{Verify: 2}, {SpotCheck: 0.05}} {
		c := verifiedScenario(0)
		c.m.Policy, c.faulty, c.mutation = policy, 1, noQuorum
		if _, err := runVerified(c); err == nil || !strings.HasPrefix(err.Error(), "I13") {
			t.Errorf("with %+v, the checkers returned %v", policy, err)
		}
	}
}
