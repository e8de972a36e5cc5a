package scheduler

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// bidders returns a coordinator with 20 nodes, the last of which hold the input.
func bidders(strategy protocol.Strategy) (*Steward, time.Time) {
	m := simManifest(1, 0, false)
	m.Policy.Strategy, m.Bytes = strategy, 100<<20
	s, now := aloneCoordinator(20, m)
	s.SetSources([]peer.ID{s.cluster.live[18].ID, s.cluster.live[19].ID})
	s.cluster.live[3].Has.Cores, s.cluster.live[3].Slots = 64, 64
	for i := range s.cluster.live {
		s.cluster.live[i].Load = i / 10 // the holders are busier
	}
	return s, now
}

func TestStrategiesChooseWhomToAsk(t *testing.T) {
	for strategy, want := range map[protocol.Strategy]func(s *Steward, asked []peer.ID) bool{
		protocol.ByLoad:     func(s *Steward, asked []peer.ID) bool { return holds(s, asked, 18, 19) && len(idle(s, asked)) == 2 },
		protocol.ByLocality: func(s *Steward, asked []peer.ID) bool { return holds(s, asked, 18, 19) },
		protocol.ByResource: func(s *Steward, asked []peer.ID) bool { return asked[0] == s.cluster.live[3].ID },
		protocol.AtRandom:   func(s *Steward, asked []peer.ID) bool { return len(asked) == protocol.OfferFanout },
	} {
		s, now := bidders(strategy)
		s.plan.Manifest.Bytes = 100 << 10 // cheap enough to move
		s.Begin(now)
		for _, o := range s.offers.open {
			if !want(s, o.asked) || len(o.asked) != protocol.OfferFanout {
				t.Errorf("%s asked %v", strategy, o.asked)
			}
		}
	}
}

func holds(s *Steward, asked []peer.ID, nodes ...int) bool {
	for _, n := range nodes {
		if !slices.Contains(asked, s.cluster.live[n].ID) {
			return false
		}
	}
	return true
}

func idle(s *Steward, asked []peer.ID) []peer.ID {
	return slices.DeleteFunc(slices.Clone(asked), func(id peer.ID) bool {
		return s.cluster.live[slices.IndexFunc(s.cluster.live, func(n Node) bool { return n.ID == id })].Load > 0
	})
}

func TestStrategiesChooseWhoIsGivenTheTask(t *testing.T) {
	bids := []*protocol.Bid{
		{Tasks: 1, Start: time.Second},
		{Tasks: 1, Start: 2 * time.Second, Missing: 0, Free: protocol.Needs{Cores: 8}},
		{Tasks: 1, Missing: 1 << 30},
	}
	for strategy, want := range map[protocol.Strategy]int{protocol.ByLoad: 0, protocol.ByResource: 1, protocol.ByLocality: 0} {
		m := simManifest(1, 0, false)
		m.Policy.Strategy = strategy
		s, _ := aloneCoordinator(3, m)
		o := &offer{keys: []protocol.Key{{}}, bids: map[peer.ID]*protocol.Bid{}}
		for i, b := range bids {
			o.asked = append(o.asked, s.cluster.live[i].ID)
			o.bids[s.cluster.live[i].ID] = b
		}
		if got := s.selector.choose(s.selector.bidders(o), time.Second, false); got.id != s.cluster.live[want].ID {
			t.Errorf("%s chose %+v", strategy, got.bid)
		}
	}
}

// TestRandomStrategyIsUniform checks that the random strategy gives all nodes a similar share.
func TestRandomStrategyIsUniform(t *testing.T) {
	m := simManifest(1, 0, false)
	m.Policy.Strategy = protocol.AtRandom
	s, _ := aloneCoordinator(4, m)
	got := map[peer.ID]int{}
	for range 4000 {
		o := &offer{keys: []protocol.Key{{}}, bids: map[peer.ID]*protocol.Bid{}}
		for i, n := range s.cluster.live {
			o.asked = append(o.asked, n.ID)
			o.bids[n.ID] = &protocol.Bid{Tasks: 1, Start: time.Duration(i) * time.Hour}
		}
		got[s.selector.choose(s.selector.bidders(o), time.Second, false).id]++
	}
	for id, n := range got {
		if n < 850 || n > 1150 {
			t.Errorf("node %s was chosen %d times of 4000", id, n)
		}
	}
}

// TestSlowNodesGetFewerTasks checks that a node that takes far longer than predicted gets fewer
// tasks.
func TestSlowNodesGetFewerTasks(t *testing.T) {
	s, _ := aloneCoordinator(2, simManifest(1, 0, false))
	a, b := s.cluster.live[0].ID, s.cluster.live[1].ID
	for range 20 {
		s.selector.pace.note(a, time.Second, 5*time.Second)
		s.selector.pace.note(b, time.Second, time.Second)
	}
	o := &offer{keys: []protocol.Key{{}}, asked: []peer.ID{a, b}, bids: map[peer.ID]*protocol.Bid{a: {Tasks: 1}, b: {Tasks: 1, Start: time.Second}}}
	if got := s.selector.choose(s.selector.bidders(o), time.Second, false); got.id != b {
		t.Error("a node that always starts later than it bids was preferred")
	}
}

func TestHistoryExplainsTask(t *testing.T) {
	s, now := aloneCoordinator(2, simManifest(2, 0, false))
	s.Begin(now)
	k := protocol.Key{Index: 1}
	for id, o := range s.offers.open {
		for range 3 {
			s.Bid(now, o.asked[0], &protocol.Bid{Job: s.plan.Job, Reservation: id, Refusal: "it does not allow exec"})
		}
	}
	var kinds []string
	for _, e := range s.Story(&k, 0) {
		kinds = append(kinds, string(e.Kind))
		if len(e.Tasks) > 1 {
			t.Errorf("an event of other tasks: %+v", e)
		}
	}
	if got := strings.Join(kinds, ","); !strings.HasPrefix(got, "steward,offered,refused") {
		t.Errorf("the history of %s: %s", k, got)
	}
	for range 3 * protocol.MaxStory {
		s.history.note(now, protocol.Event{Kind: protocol.EventLost, Tasks: []protocol.Key{{Index: s.auction.rng.IntN(1000)}}})
	}
	if n := len(s.history.events); n > protocol.MaxStory {
		t.Errorf("the history has %d events", n)
	}
	if n := len(s.Story(nil, 0)); n > protocol.MaxStoryPage {
		t.Errorf("a page has %d events", n)
	}
}

func TestNowExplainsWaitingTask(t *testing.T) {
	s, now := aloneCoordinator(2, simManifest(2, 0, false))
	k, last := protocol.Key{}, protocol.Key{Stage: 1}
	expect := func(k protocol.Key, state, text string) {
		t.Helper()
		if got := s.Now(now, &k); got.State != state || !strings.Contains(got.Text, text) {
			t.Errorf("task %s is %q: %q, want %q: %q", k, got.State, got.Text, state, text)
		}
	}
	s.Begin(now)
	expect(k, "offered", "to ")
	expect(last, "waiting", "2 of its 2 input tasks are not done, such as 0/0")
	s.Pinged(now, "a", 1, []protocol.Key{k, {Index: 1}}, 1)
	now = now.Add(1500 * time.Millisecond)
	expect(k, "running", "for 1.5s")
	expect(protocol.Key{Index: 1}, "queued", "on ")
	receive(s, now, k, "a", time.Second)
	expect(k, "done", "by ")
	s.plan.Manifest.Stages[0].Steps[0].Kind = protocol.Exec
	s.SetNodes(now, s.cluster.live) // a real manifest never changes, so the capable nodes are remembered
	s.claims.primary, s.offers.open = newClaimIndex(), map[uint64]*offer{}
	expect(protocol.Key{Index: 1}, "ready", "does not allow exec")
}

// TestIdleNodesEachGetOne distributes two tasks of a stage without finished tasks to two idle
// nodes. One node holds all inputs, and the other has been slow before.
func TestIdleNodesEachGetOne(t *testing.T) {
	m := simManifest(2, 0, false)
	m.Bytes = 512 << 10
	for range 20 { // the choice has a random component
		s, now := aloneCoordinator(2, m)
		s.SetSources([]peer.ID{s.cluster.live[0].ID})
		s.selector.pace[s.cluster.live[1].ID] = paceBound
		o := &offer{keys: []protocol.Key{{Index: 0}, {Index: 1}}, bids: map[peer.ID]*protocol.Bid{}}
		for i := range s.cluster.live {
			o.asked = append(o.asked, s.cluster.live[i].ID)
			o.bids[s.cluster.live[i].ID] = &protocol.Bid{Tasks: 2, Free: protocol.Needs{Cores: 1}}
		}
		s.offers.open[1] = o
		s.auction.award(now, 1)
		if a, b := s.claims.primary.of[o.keys[0]].by, s.claims.primary.of[o.keys[1]].by; a == b || a == "" || b == "" {
			t.Fatalf("they went to %q and %q", a, b)
		}
	}
}
