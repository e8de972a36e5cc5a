package scheduler

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// smallJob is the state of a committed job of one task on one of three nodes.
type smallJob struct {
	*Steward
	ranked []peer.ID
}

// newSmallJob returns the job on the coordinator of a rank.
func newSmallJob(now time.Time, rank int) smallJob {
	job, m := protocol.NewCID(protocol.CodecDagCBOR, []byte("small")), simManifest(1, 0, false)
	m.Mode = protocol.Provenance
	ranked := Stewards(job, 3, []peer.ID{simID(0), simID(1), simID(2)})
	var nodes []Node
	for _, id := range ranked {
		nodes = append(nodes, Node{ID: id, Slots: 2, Has: simHas})
	}
	plan, fact := NewPlan(job, m), &protocol.Fact{Job: job, Kind: protocol.Committed, Copies: 3}
	plan.AddFact(protocol.Signed{Body: protocol.Encode(fact)}, fact)
	s := NewSteward(plan, ranked[rank], rand.New(rand.NewPCG(1, 1)))
	s.SetNodes(now, nodes)
	s.Begin(now)
	return smallJob{s, ranked}
}

// finish adds the receipts of a run on the coordinator of a rank.
func (j smallJob) finish(rank int, result protocol.CID) {
	inputs, _ := j.plan.InputsDigest(protocol.Key{})
	r := &protocol.Receipt{Job: j.plan.Job, Worker: j.ranked[rank], Inputs: inputs, Result: result}
	join, _ := j.plan.JoinOf(r)
	j.plan.AddReceipt(protocol.SignedReceipt{Body: protocol.Encode(r), Block: []byte{1}}, r)
	j.plan.AddReceipt(protocol.SignedReceipt{Body: protocol.Encode(join)}, &join)
}

func (j smallJob) settles(now time.Time) bool {
	return slices.ContainsFunc(j.Tick(now), func(e Effect) bool { _, is := e.(Settle); return is })
}

// rivalResults returns two results, of which the first counts before the second.
func rivalResults() (better, worse protocol.CID) {
	a, b := protocol.NewCID(protocol.CodecRaw, []byte("a")), protocol.NewCID(protocol.CodecRaw, []byte("b"))
	return min(a, b), max(a, b)
}

func TestWorkerNeedsFreshConfirmationsFromAll(t *testing.T) {
	start := time.Unix(1e9, 0)
	root, other := rivalResults()
	for name, c := range map[string]struct {
		last  protocol.CID
		after time.Duration
		ends  bool
	}{
		"all confirm":        {root, 0, true},
		"one only stores":    {"", 0, false},
		"one has a rival":    {other, 0, false},
		"one comes too late": {root, confirmTTL, false},
	} {
		j := newSmallJob(start, 1)
		j.finish(1, root)
		early := slices.Concat(j.Confirmed(start, j.ranked[1], j.Confirm(start)), j.Confirmed(start, j.ranked[0], root))
		got := j.Confirmed(start.Add(c.after), j.ranked[2], c.last)
		if len(early) > 0 || (len(got) == 1) != c.ends {
			t.Errorf("%s: got %v, and %v before the last confirmation", name, got, early)
		}
	}
}

func TestCoordinatorLeavesEndToWorker(t *testing.T) {
	start := time.Unix(1e9, 0)
	root, _ := rivalResults()
	j := newSmallJob(start, 0)
	j.finish(1, root)
	if j.settles(start) || !j.settles(start.Add(confirmWait)) {
		t.Errorf("the coordinator does not wait exactly %s for the worker", confirmWait)
	}
}

func TestConfirmedRootHoldsBackItsRival(t *testing.T) {
	start := time.Unix(1e9, 0)
	better, worse := rivalResults()
	j := newSmallJob(start, 0)
	j.finish(1, worse)
	if got := j.Confirm(start); got != worse {
		t.Fatalf("confirmed %q, want %s", got, worse)
	}

	j.finish(2, better)
	if got := j.Confirm(start); got.Defined() || j.plan.Root() != better {
		t.Errorf("confirmed %q beside the root %s", got, j.plan.Root())
	}
	if j.settles(start.Add(confirmTTL)) || !j.settles(start.Add(confirmTTL+confirmWait)) {
		t.Error("the rival is settled while the first worker may still end the job, or never")
	}
}
