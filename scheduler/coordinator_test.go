package scheduler

import (
	"crypto/rand"
	mathrand "math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/worker"
)

func testKey(t *testing.T) crypto.PrivKey {
	t.Helper()
	key, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// aloneCoordinator returns the active coordinator of a job in a mesh whose nodes reply only when the
// test does.
func aloneCoordinator(nodes int, m *protocol.Manifest) (*Steward, time.Time) {
	job := protocol.NewCID(protocol.CodecDagCBOR, []byte("job"))
	plan := NewPlan(job, m)
	var ids []peer.ID
	for i := range nodes {
		ids = append(ids, peer.ID(rune('a'+i)))
	}
	self := Stewards(job, 3, ids)[0]
	s := NewSteward(plan, self, mathrand.New(mathrand.NewPCG(1, 1)))
	now := time.Unix(1e9, 0)
	fact := &protocol.Fact{Job: job, Kind: protocol.Committed, At: now}
	plan.AddFact(protocol.Signed{Body: protocol.Encode(fact)}, fact)
	var live []Node
	for _, id := range ids {
		live = append(live, Node{ID: id, Slots: 1, Has: protocol.Needs{Kinds: []protocol.ProgramKind{protocol.Wasm}, Cores: 1}})
	}
	s.SetNodes(now, live)
	return s, now
}

func awards(effects []Effect) map[peer.ID]int {
	out := map[peer.ID]int{}
	for _, e := range effects {
		if send, ok := e.(Send); ok {
			if a, ok := send.Message.(*protocol.Award); ok {
				out[send.To] += len(a.Tasks)
			}
		}
	}
	return out
}

func TestOfferBidAward(t *testing.T) {
	s, now := aloneCoordinator(3, simManifest(2, 0, false))
	asked := 0
	var out []Effect
	for _, e := range s.Begin(now) {
		send, ok := e.(Send)
		if !ok {
			continue
		}
		if o, ok := send.Message.(*protocol.Offer); ok {
			asked++
			out = append(out, s.Bid(now, send.To, &protocol.Bid{Job: o.Job, Reservation: o.Reservation, Tasks: 1})...)
		}
	}
	if asked < 3 {
		t.Fatalf("%d nodes asked", asked)
	}
	total := 0
	for _, n := range awards(out) {
		total += n
	}
	if total != 2 || len(s.claims.primary.of) != 2 {
		t.Fatalf("%d tasks awarded, %d claimed, want 2", total, len(s.claims.primary.of))
	}
}

func TestSilentClaimIsOfferedAgain(t *testing.T) {
	s, now := aloneCoordinator(3, simManifest(1, 0, false))
	s.Begin(now)
	k := protocol.Key{}
	s.offers.open = map[uint64]*offer{}
	s.Pinged(now, "a", 1, []protocol.Key{k}, 1)
	if effects := s.Tick(now.Add(protocol.ClaimTTL - time.Millisecond)); len(s.offers.open) > 0 {
		t.Fatalf("a live claim was offered again: %v", effects)
	}
	s.Tick(now.Add(protocol.ClaimTTL))
	if len(s.offers.open) != 1 {
		t.Fatal("a silent claim was not offered again")
	}
}

func TestRestartedWorkerLosesItsClaims(t *testing.T) {
	s, now := aloneCoordinator(3, simManifest(1, 0, false))
	s.Begin(now)
	s.Pinged(now, "a", 1, []protocol.Key{{}}, 1)
	s.Pinged(now, "a", 2, nil, 0)
	if len(s.claims.primary.of) != 0 {
		t.Fatal("a node that has forgotten everything kept its claim")
	}
}

func failedRun(s *Steward, by peer.ID, kind protocol.FailKind, code int) {
	digest, _ := s.plan.InputsDigest(protocol.Key{})
	f := &protocol.Fact{
		Job: s.plan.Job, Kind: protocol.FailedRun, By: by, At: time.Unix(int64(s.plan.Ledger.size()), 0),
		Run: &protocol.Failure{Inputs: digest, Kind: kind, Code: code, Text: "exited", Tail: []byte("because\n")},
	}
	s.plan.AddFact(protocol.Signed{Body: protocol.Encode(f)}, f)
	s.FailedRun(time.Time{}, by, f.Run)
}

func concluded(effects []Effect) string {
	for _, e := range effects {
		if c, ok := e.(Conclude); ok {
			return c.Text
		}
	}
	return ""
}

func TestFailureOnTwoNodesFailsJob(t *testing.T) {
	s, now := aloneCoordinator(3, simManifest(1, 0, false))
	s.Begin(now)
	failedRun(s, "a", protocol.FailExit, 3)
	if text := concluded(s.Tick(now)); text != "" {
		t.Fatalf("one node's failure failed the job: %s", text)
	}
	failedRun(s, "b", protocol.FailExit, 4)
	if text := concluded(s.Tick(now)); text != "" {
		t.Fatalf("two different failures failed the job: %s", text)
	}
	failedRun(s, "c", protocol.FailExit, 3)
	text := concluded(s.Tick(now))
	if !strings.Contains(text, "because") || !strings.Contains(text, "0/0") {
		t.Fatalf("the verdict %q names neither task nor log", text)
	}
}

func TestHostFailuresAreAttempts(t *testing.T) {
	for retries, want := range map[int]int{0: protocol.DefaultRetries, 1: 1, protocol.MaxRetries: protocol.MaxRetries} {
		m := simManifest(1, 0, false)
		m.Policy.Retries = retries
		s, now := aloneCoordinator(1, m)
		s.Begin(now)
		for i := range want {
			if text := concluded(s.Tick(now)); text != "" {
				t.Fatalf("failed after %d attempts of %d: %s", i, want, text)
			}
			failedRun(s, "a", protocol.FailHost, 0)
		}
		if concluded(s.Tick(now)) == "" {
			t.Fatalf("with %d retries the job never fails", retries)
		}
	}
}

func TestSecondCoordinator(t *testing.T) {
	s, now := aloneCoordinator(3, simManifest(1, 0, false))
	second := NewSteward(s.plan, s.Stewards()[1], mathrand.New(mathrand.NewPCG(1, 1)))
	second.SetNodes(now, s.cluster.live)
	second.Tick(now)
	if second.Acting() {
		t.Fatal("the second coordinator is active at once")
	}
	second.Fellow(now.Add(500*time.Millisecond), s.self)
	second.Tick(now.Add(protocol.RankWait + 400*time.Millisecond))
	if second.Acting() {
		t.Fatal("the second coordinator is active while the first sends heartbeats")
	}
	second.Tick(now.Add(protocol.RankWait + 600*time.Millisecond))
	if !second.Acting() {
		t.Fatal("the second coordinator is passive although the first is silent")
	}
	second.Fellow(now.Add(2*time.Second), s.self)
	second.Tick(now.Add(2 * time.Second))
	if second.Acting() {
		t.Fatal("the second coordinator stays active although the first is back")
	}
}

// TestLostPartOfTheRootRunsAgain checks that a job recovers if a part of its result is lost after
// the root is known but before it is copied.
func TestLostPartOfTheRootRunsAgain(t *testing.T) {
	s, now := aloneCoordinator(3, simManifest(2, 0, false))
	s.Begin(now)
	for _, k := range []protocol.Key{{Index: 0}, {Index: 1}, {Stage: 1}} {
		digest, _ := s.plan.InputsDigest(k)
		r := &protocol.Receipt{Job: s.plan.Job, Task: k, Inputs: digest, Result: protocol.NewCID(protocol.CodecRaw, []byte(k.String()))}
		s.plan.AddReceipt(protocol.SignedReceipt{Body: protocol.Encode(r)}, r)
	}
	s.offers.open = map[uint64]*offer{}
	s.plan.Lose(protocol.Key{Index: 1})
	s.Tick(now.Add(protocol.ClaimTTL))
	if len(s.offers.open) != 1 {
		t.Fatal("the lost part was not offered again: the job waits forever")
	}
}

// TestAwardOmitsFinishedTasks checks that a receipt or claim that arrives between the offer and the
// award keeps its task from running again.
func TestAwardOmitsFinishedTasks(t *testing.T) {
	s, now := aloneCoordinator(1, simManifest(3, 0, false))
	s.cluster.live[0].Slots = 3
	var o *protocol.Offer
	for _, e := range s.Begin(now) {
		if send, ok := e.(Send); ok {
			o, _ = send.Message.(*protocol.Offer)
		}
	}
	if o == nil || o.Tasks != 3 {
		t.Fatalf("offered %+v, want all 3 tasks", o)
	}
	done := protocol.Key{Index: 0}
	digest, _ := s.plan.InputsDigest(done)
	r := &protocol.Receipt{Job: s.plan.Job, Task: done, Inputs: digest, Result: protocol.NewCID(protocol.CodecRaw, []byte("a")), Worker: "z"}
	s.plan.AddReceipt(protocol.SignedReceipt{Body: protocol.Encode(r)}, r)
	s.Received(now, r)
	s.Pinged(now, "z", 1, []protocol.Key{{Index: 1}}, 1)
	if got := awards(s.Bid(now, s.self, &protocol.Bid{Job: o.Job, Reservation: o.Reservation, Tasks: 3})); got[s.self] != 1 {
		t.Fatalf("%d tasks awarded, want 1: one is done, one is claimed", got[s.self])
	}
}

// gave delivers the receipt of a short task to a coordinator.
func gave(s *Steward, now time.Time, by peer.ID, k protocol.Key) {
	digest, _ := s.plan.InputsDigest(k)
	r := &protocol.Receipt{
		Job: s.plan.Job, Task: k, Inputs: digest, Result: protocol.NewCID(protocol.CodecRaw, []byte(k.String())), Worker: by, Took: worker.ShortTask / 10,
	}
	s.plan.AddReceipt(protocol.SignedReceipt{Body: protocol.Encode(r)}, r)
	s.Received(now, r)
}

// offeredStages returns the stages that a coordinator offers when it begins.
func offeredStages(s *Steward, now time.Time) (stages []int) {
	s.Begin(now)
	for _, o := range s.offers.open {
		stages = append(stages, o.keys[0].Stage)
	}
	return stages
}

// TestServedClaimsTakeNoRoom checks that a node gets more tasks while it still claims finished
// ones, and that its claim counts when it recomputes a lost result.
func TestServedClaimsTakeNoRoom(t *testing.T) {
	s, now := aloneCoordinator(1, simManifest(3, 1, false))
	done := []protocol.Key{{Index: 0}, {Index: 1}, {Index: 2}}
	for _, k := range done {
		gave(s, now, s.self, k)
	}
	s.Pinged(now, s.self, 1, done, 0)
	if got := offeredStages(s, now); !slices.Equal(got, []int{1}) {
		t.Fatalf("stages %v are offered, not the next one", got)
	}
	s.plan.Lose(done[0])
	if s.Pinged(now, s.self, 1, done[:1], 1); !s.assigner.taken(done[0]) {
		t.Fatal("the claim on a lost result does not count")
	}
}

// TestConcatIsOfferedToBusyNode checks that the concatenation of short tasks' results is offered to
// a node that still has some of them queued.
func TestConcatIsOfferedToBusyNode(t *testing.T) {
	s, now := aloneCoordinator(1, simManifest(3000, 0, false))
	for i := range 2000 {
		gave(s, now, s.self, protocol.Key{Index: i})
	}
	s.Pinged(now, s.self, 1, []protocol.Key{{Index: 2000}, {Index: 2001}, {Index: 2002}}, 1)
	if got := offeredStages(s, now); !slices.Equal(got, []int{1}) {
		t.Fatalf("stages %v are offered, want the concat stage", got)
	}
}

// TestResultOfOtherInputsDoesNotCount checks rule R9 for a neighbor in a span, and for another
// table of splits.
func TestResultOfOtherInputsDoesNotCount(t *testing.T) {
	s, now := aloneCoordinator(1, simManifest(2, 0, false))
	k, other := protocol.Key{}, protocol.NewCID(protocol.CodecRaw, []byte("other"))
	for _, digest := range []protocol.Digest{protocol.InputsDigest(1, []protocol.CID{simSplits}), protocol.InputsDigest(0, []protocol.CID{other})} {
		r := &protocol.Receipt{Job: s.plan.Job, Task: k, Inputs: digest, Result: other, Worker: "z"}
		if s.plan.AddReceipt(protocol.SignedReceipt{Body: protocol.Encode(r)}, r); s.plan.isDone(k) {
			t.Fatal("a result of other inputs counts")
		}
	}
	if gave(s, now, s.self, k); !s.plan.isDone(k) {
		t.Fatal("the result of the right inputs does not count")
	}
}
