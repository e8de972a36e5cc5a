package scheduler

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// followers returns the coordinators of committed jobs on a node that ranks second for each, and has just heard the first.
func followers(now time.Time, jobs int, pace *Takeovers) (all []*Steward) {
	m, nodes := simManifest(1, 0, false), []Node{{ID: simID(0), Has: simHas}, {ID: simID(1), Has: simHas}}
	for i := range jobs {
		job := protocol.NewCID(protocol.CodecDagCBOR, protocol.Encode(i))
		plan, fact := NewPlan(job, m), &protocol.Fact{Job: job, Kind: protocol.Committed, Copies: 2}
		plan.AddFact(protocol.Signed{Body: protocol.Encode(fact)}, fact)
		ranked := Stewards(job, 2, []peer.ID{nodes[0].ID, nodes[1].ID})
		s := NewSteward(plan, ranked[1], rand.New(rand.NewPCG(1, 1)))
		s.SetTakeovers(pace)
		s.SetNodes(now, nodes)
		s.Fellow(now, ranked[0])
		all = append(all, s)
	}
	return all
}

func tickAndCountActing(now time.Time, all []*Steward) (acting int) {
	for _, s := range all {
		if s.Tick(now); s.Acting() {
			acting++
		}
	}
	return acting
}

func TestBacklogDelaysAndPacesTakeovers(t *testing.T) {
	start, pace := time.Unix(1e9, 0), &Takeovers{}
	all := followers(start, 1200, pace)
	pace.Observe(start, 0, 5000)
	for _, step := range []struct {
		after  time.Duration
		acting int
	}{
		{maxRankWait - time.Millisecond, 0}, {maxRankWait, takeoverBurst}, {maxRankWait + 100*takeoverGap, takeoverBurst + 100},
		{maxRankWait + RestEvery, 2*takeoverBurst + 100}, {5 * time.Second, len(all)},
	} {
		if got := tickAndCountActing(start.Add(step.after), all); got != step.acting {
			t.Errorf("%d jobs are taken over after %s of silence, want %d", got, step.after, step.acting)
		}
	}
}

func TestOwnLagIsNoSilence(t *testing.T) {
	start, pace := time.Unix(1e9, 0), &Takeovers{}
	all := followers(start, 1, pace)
	const stall = 1500 * time.Millisecond
	pace.Observe(start.Add(stall), stall, 1)
	if tickAndCountActing(start.Add(stall), all) != 0 {
		t.Error("a node takes a job over because it has stalled itself")
	}
	if pace.Pause() != 0 {
		t.Error("a node without a backlog slows its submitters down")
	}

	later := start.Add(stall + protocol.RankWait + waitPerJob)
	if tickAndCountActing(later, all) != 1 {
		t.Error("the job is not taken over after a real silence")
	}
	pace.Observe(later, time.Minute, minBacklog)
	if tickAndCountActing(later, all) != 1 || pace.Pause() != maxPause {
		t.Errorf("after more lag, acting is %v and the pause %s", all[0].Acting(), pace.Pause())
	}
	if pace.Observe(later.Add(lagMemory), 0, minBacklog); pace.Pause() != 0 {
		t.Error("a node that has caught up still slows its submitters down")
	}
}
