package repair

import (
	"fmt"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/testkit/replay"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/member"
	"github.com/meshnode/meshnode/scheduler/internal/rendezvous"
)

// The times of the repair simulation, in seconds.
const (
	simGrace   = 600
	maxViewLag = 5
	// lastCopyTime is how long a last copy may remain after a fault. It covers one retry.
	lastCopyTime = 90
	// settleTime covers the grace period, and the retries before a failure is left to the audit.
	settleTime = 2*simGrace + 240
)

const maxSimNodes = 12

var repairEpoch = time.Unix(1_700_000_000, 0)

func seconds(d time.Duration) int { return int(d / time.Second) }

// nodeSet is a set of simulated nodes, one bit for each.
type nodeSet uint16

func (s nodeSet) size() int { return bits.OnesCount16(uint16(s)) }

// simGroup is a bucket of pins, which every node knows. Or it is a job or a bucket of pieces, which only
// their holders know.
type simGroup struct {
	key          string
	job, running bool
	pieces       bool
	want         int
	items        []*simItem
	known        nodeSet
}

type simItem struct {
	Item
	group   *simGroup
	holders nodeSet // the disks that have it, including those of stopped nodes
	auditBy int     // when the audit will have found a loss that no node could notice
}

// repairSim simulates 2 to 12 nodes that each run a Repair with a lagging view of the members. A
// run is a series of episodes with faults. After each one, the mesh must settle.
type repairSim struct {
	rng      *rand.Rand
	mutation mutation
	verbose  bool
	now      int
	err      error

	nodes      []*repairNode
	joined     nodeSet // the nodes that started later
	downSince  map[peer.ID]time.Time
	capacities rendezvous.Capacities
	ranking    rendezvous.Portables // nil except in a lab
	groups     []*simGroup
	items      map[protocol.CID]*simItem

	disturbed int  // the time of the last fault
	inGrace   bool // only last copies may be duplicated
	atNight   bool // nothing may be copied
}

func (s *repairSim) time() time.Time { return repairEpoch.Add(time.Duration(s.now) * time.Second) }

func (s *repairSim) failf(format string, args ...any) {
	if s.err == nil {
		s.err = fmt.Errorf("at %d s: %s", s.now, fmt.Sprintf(format, args...))
	}
}

func (s *repairSim) logf(format string, args ...any) {
	if s.verbose && s.err == nil {
		fmt.Printf("%6d %s\n", s.now, fmt.Sprintf(format, args...))
	}
}

func (s *repairSim) node(id peer.ID) *repairNode { return s.nodes[id[0]-'a'] }

func (s *repairSim) group(key string) *simGroup {
	return s.groups[slices.IndexFunc(s.groups, func(g *simGroup) bool { return g.key == key })]
}

func (s *repairSim) nodesWhere(f func(*repairNode) bool) (set nodeSet) {
	for _, n := range s.nodes {
		if f(n) {
			set |= n.bit
		}
	}
	return set
}

// rank returns the true members in the rank order of a group.
func (s *repairSim) rank(g *simGroup) []peer.ID {
	var ids []peer.ID
	for _, n := range s.nodes {
		if n.member() {
			ids = append(ids, n.id)
		}
	}
	return s.order(g.key, ids)
}

// victim returns a random member, or nil if there is only one.
func (s *repairSim) victim() *repairNode {
	members := slices.DeleteFunc(slices.Clone(s.nodes), func(n *repairNode) bool { return !n.member() })
	if len(members) < 2 {
		return nil
	}
	return members[s.rng.IntN(len(members))]
}

func (s *repairSim) membersChanged() {
	s.logf("members %b, up %b", s.nodesWhere((*repairNode).member), s.nodesWhere(func(n *repairNode) bool { return n.up }))
	s.disturbed = max(s.disturbed, s.now)
	for _, n := range s.nodes {
		if n.refreshAt == 0 {
			n.refreshAt = s.now + 1 + s.rng.IntN(maxViewLag)
		}
	}
}

func (s *repairSim) run(duration int) {
	for end := s.now + duration; s.now < end && s.err == nil; {
		s.now++
		for _, n := range s.nodes {
			if !n.up {
				continue
			}
			if n.refreshAt != 0 && s.now >= n.refreshAt {
				n.refresh()
			}
			for priority := range n.lanes {
				if s.now >= n.lanes[priority].at && n.responds() {
					n.step(RepairPriority(priority))
				}
			}
		}
		if s.now%10 == 0 && s.now > s.disturbed+lastCopyTime {
			s.checkLastCopies()
		}
	}
}

func (s *repairSim) copyTo(to *repairNode, item *simItem) {
	s.logf("copy %s (%b) to %s", string(item.Root), item.holders, string(to.id))
	if have := (item.holders & s.nodesWhere((*repairNode).member)).size(); s.inGrace && have >= safeCopies && item.Kind != ItemLedger {
		s.failf("%s has %d copies, and gets another during the grace period", string(item.Root), have)
	}
	if s.atNight {
		s.failf("%s is copied to %s, although no copy was lost", string(item.Root), string(to.id))
	}
	if item.holders |= to.bit; item.group.job {
		to.track(item.group, 0, time.Time{})
	} else if item.group.pieces {
		to.piecesChanged(item.group)
	}
}

func (s *repairSim) join() {
	if i := len(s.nodes); i < maxSimNodes {
		n := &repairNode{s: s, id: peer.ID(rune('a' + i)), bit: 1 << i}
		s.capacities[n.id] = 1 << s.rng.IntN(4)
		if s.nodes = append(s.nodes, n); s.now > 0 {
			s.joined |= n.bit
		}
		n.start()
	}
}

// write adds an item with min(requested, live) copies, and returns their number. It fails and
// returns 0 if there is no room for them.
func (s *repairSim) write(g *simGroup, item Item) int {
	order := s.rank(g)
	copies := min(item.Copies, len(order))
	if !item.Ranked {
		s.rng.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
		s.ranking.Last(order)
	}
	order = slices.DeleteFunc(order, func(id peer.ID) bool { return s.node(id).full && item.Kind != ItemLedger })
	if len(order) < copies {
		return 0
	}
	item.Root = protocol.CID(fmt.Sprintf("%s/%d", g.key, len(g.items)))
	if item.Owner == "" { // a lease on a piece does not say when it was written
		item.Written = s.time()
	}
	stored := &simItem{Item: item, group: g}
	for _, id := range order[:copies] {
		stored.holders |= s.node(id).bit
	}
	s.logf("write %s %+v to %b", string(item.Root), item, stored.holders)
	g.items, s.items[item.Root] = append(g.items, stored), stored
	return copies
}

func (s *repairSim) pin() {
	g := s.groups[s.rng.IntN(simBuckets)]
	if s.write(g, Item{Copies: 1 + s.rng.IntN(5), Primary: true, Ranked: true}) == 0 {
		return
	}
	for _, n := range s.nodes {
		if n.up {
			n.track(g, min(safeCopies, len(s.rank(g))), s.time())
		}
	}
}

const simBuckets = 4

// spread adds a file of several segments.
func (s *repairSim) spread() {
	item := Item{Owner: protocol.CID(fmt.Sprint("file", len(s.items))), Copies: 1 + s.rng.IntN(4), Primary: true, Ranked: true}
	for range 2 + s.rng.IntN(3) {
		g := s.groups[simBuckets+s.rng.IntN(simBuckets)]
		if s.write(g, item) == 0 {
			return
		}
		for _, n := range s.nodes {
			if g.items[len(g.items)-1].holders&n.bit != 0 {
				n.piecesChanged(g)
			}
		}
		s.run(s.rng.IntN(3))
	}
}

// submit adds a running job with intermediate results, or an ended job with a result and a ledger.
func (s *repairSim) submit() {
	g := &simGroup{key: fmt.Sprint("job", len(s.groups)), job: true, running: s.rng.IntN(4) == 0}
	item := Item{Job: protocol.CID(g.key), Copies: safeCopies}
	if !g.running {
		g.want = 1 + s.rng.IntN(5)
		item.Copies, item.Primary = g.want, true
	}
	copies := s.write(g, item)
	if copies == 0 {
		return
	}
	if s.write(g, item); !g.running {
		s.write(g, Item{Kind: ItemLedger, Copies: g.want, Primary: true, Ranked: true})
	}
	s.groups = append(s.groups, g)
	for _, n := range s.nodes {
		if slices.ContainsFunc(g.items, func(item *simItem) bool { return item.holders&n.bit != 0 }) {
			n.track(g, copies, s.time())
		}
	}
}

func (s *repairSim) collect() {
	for _, n := range s.nodes {
		if n.responds() {
			n.collect()
		}
	}
}

// outage stops one node. Nothing but last copies may be duplicated during its grace period.
func (s *repairSim) outage() {
	n := s.victim()
	if n == nil {
		return
	}
	n.stop()
	s.inGrace = s.nodesWhere(func(n *repairNode) bool { return n.full }) == 0
	s.run(simGrace - s.rng.IntN(2)*s.rng.IntN(simGrace))
	if s.inGrace = false; s.rng.IntN(2) == 0 {
		n.start()
	}
}

// churn stops one node for good while another keeps leaving and returning. That must not delay the
// repair of the groups that the second node has no part in.
func (s *repairSim) churn() {
	if s.nodesWhere((*repairNode).member).size() < 4 {
		return
	}
	s.victim().stop()
	s.run(lastCopyTime)
	flapping := s.victim()
	unaffected := slices.DeleteFunc(slices.Clone(s.groups), func(g *simGroup) bool {
		return g.job || slices.Index(s.rank(g), flapping.id) < 5 ||
			slices.ContainsFunc(g.items, func(item *simItem) bool { return item.holders&flapping.bit != 0 })
	})
	flapping.stop()
	s.run(simGrace - lastCopyTime/2)
	for _, g := range unaffected {
		s.checkRestored(g)
	}
	flapping.start()
}

// storm injects random faults and writes in quick succession.
func (s *repairSim) storm() {
	for range 3 + s.rng.IntN(10) {
		n, victim := s.nodes[s.rng.IntN(len(s.nodes))], s.victim()
		switch fault := s.rng.IntN(12); {
		case fault < 2 && victim != nil:
			victim.stop()
		case fault < 4:
			if s.rng.IntN(3) == 0 {
				s.logf("%s loses its disk", string(n.id))
				for _, g := range s.groups {
					g.known &^= n.bit
					for _, item := range g.items {
						item.holders &^= n.bit
					}
				}
			}
			n.start()
		case fault == 4:
			s.join()
		case fault == 5:
			n.full, s.disturbed = !n.full, max(s.disturbed, s.now)
			s.logf("%s is full: %v", string(n.id), n.full)
		case fault == 6:
			n.silentUntil = s.now + 1 + s.rng.IntN(40)
			s.disturbed = max(s.disturbed, n.silentUntil)
			s.logf("%s is silent until %d", string(n.id), n.silentUntil)
		case fault < 9 && victim != nil && victim.responds():
			if victim.drain(fault == 8); s.rng.IntN(3) > 0 { // otherwise it stays up, paused
				victim.stop()
			}
		case fault == 9:
			s.pin()
			s.spread()
		case fault == 10:
			s.submit()
		default:
			s.collect()
		}
		s.run(s.rng.IntN([]int{3, 20, 300}[s.rng.IntN(3)]))
	}
}

func (s *repairSim) settle() {
	s.run(settleTime)
	s.collect()
	for _, g := range s.groups {
		s.checkRestored(g)
		s.checkNoSurplus(g)
	}
	s.checkShortage()
}

func newRepairSim(seed uint64, m mutation) *repairSim {
	return &repairSim{
		rng: rand.New(rand.NewPCG(seed, 0)), mutation: m, verbose: replay.Single(),
		downSince: map[peer.ID]time.Time{}, items: map[protocol.CID]*simItem{}, capacities: rendezvous.Capacities{},
	}
}

// populate starts some nodes, and gives them data of every kind.
func (s *repairSim) populate(seed uint64, nodes int) {
	for range nodes {
		s.join()
	}
	s.run(maxViewLag)
	for i := range simBuckets {
		s.groups = append(s.groups, &simGroup{key: fmt.Sprint("bucket", i, "-", seed), want: protocol.MaxCopies})
	}
	for i := range simBuckets {
		s.groups = append(s.groups, &simGroup{key: rendezvous.SegmentKey((int(seed)*simBuckets + i) % rendezvous.SegmentBuckets), pieces: true, want: protocol.MaxCopies})
	}
	for range 8 {
		s.pin()
		s.submit()
	}
	s.spread()
	s.spread()
	s.run(lastCopyTime)
}

func simulateRepair(seed uint64, m mutation) error {
	s := newRepairSim(seed, m)
	s.populate(seed, 2+s.rng.IntN(9))
	for range 4 {
		episodes := []func(){s.outage, s.churn, s.storm, s.storm}
		i := s.rng.IntN(len(episodes))
		s.logf("episode %d", i)
		episodes[i]()
		s.settle()
	}
	s.checkIdle()
	return s.err
}

// TestSimulationRepair checks the rules of repair, drain and collection under random faults.
func TestSimulationRepair(t *testing.T) {
	t.Parallel()
	replay.Each(t, replay.Seeds(), func(seed uint64) error { return simulateRepair(seed, "") })
}

// TestRepairAuditsRunningJobs covers the loss of a holder that this node never saw as a member.
func TestRepairAuditsRunningJobs(t *testing.T) {
	t.Parallel()
	for _, self := range []peer.ID{"a", "b"} { // one of them is not the coordinator
		r := NewRepair(repairEpoch, RepairConfig{Self: self})
		r.SetMembers(repairEpoch, []member.Node{{ID: "a"}, {ID: "b"}})
		r.Track(repairEpoch, RepairGroup{Key: "job", Copies: safeCopies, Since: repairEpoch, Growing: true})
		if due := r.Next(repairEpoch.Add(auditEvery), RepairRoutine, 1); len(due) != 1 {
			t.Errorf("%s does not audit the running job", string(self))
		}
	}
}

// TestRepairIdleCostIsBounded counts the surveys of an idle hour, with all copies present and with
// one that fits nowhere.
func TestRepairIdleCostIsBounded(t *testing.T) {
	t.Parallel()
	for _, holders := range [][]peer.ID{{"a", "b", "c"}, {"a", "b"}} {
		now := repairEpoch
		r := NewRepair(now, RepairConfig{Self: "a"})
		r.SetMembers(now, []member.Node{{ID: "a"}, {ID: "b"}, {ID: "c"}})
		for i := range 2000 {
			r.Track(now, RepairGroup{Key: fmt.Sprint(i), Want: 3})
		}
		surveys, idle := 0, now.Add(time.Hour)
		for ; now.Before(idle.Add(time.Hour)); now = r.Wake(RepairRoutine) {
			for _, key := range r.Next(now, RepairRoutine, 2000) {
				r.Done(now, Survey{Key: key, Items: []Item{{Copies: 3, Primary: true}}, Holders: [][]peer.ID{holders}})
				if now.After(idle) {
					surveys++
				}
			}
		}
		if limit := auditBatch * int(time.Hour/auditGap); surveys == 0 || surveys > limit {
			t.Errorf("with %d holders: %d surveys in an idle hour, want 1 to %d", len(holders), surveys, limit)
		}
	}
}
