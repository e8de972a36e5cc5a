package scheduler

import (
	"container/heap"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// sim runs one job on the machines of several nodes in virtual time, with the network and node
// faults of a scenario. It omits signatures, which package protocol tests. It records events in a
// journal for the checkers in check_test.go.
type sim struct {
	scenario
	rng   *rand.Rand
	start time.Time
	now   time.Time
	queue events
	seq   int
	nodes map[peer.ID]*simNode
	ids   []peer.ID // all nodes, including those that have not joined yet
	job   protocol.CID
	net   network
	opens map[string]any                  // a cache of decoded signed bodies
	parts map[protocol.CID][]protocol.CID // by root, the parts of the result
	joins map[protocol.CID][]protocol.CID // by root, the linking blocks and the root

	life      *life     // nil unless the job's whole lifetime is simulated
	lastFault time.Time // when the last fault was healed
	seen      journal
	trace     *trace
}

type event struct {
	at  time.Time
	seq int
	do  func()
}

type events []event

func (e events) Len() int { return len(e) }
func (e events) Less(i, j int) bool {
	return e[i].at.Before(e[j].at) || e[i].at.Equal(e[j].at) && e[i].seq < e[j].seq
}
func (e events) Swap(i, j int) { e[i], e[j] = e[j], e[i] }
func (e *events) Push(x any)   { *e = append(*e, x.(event)) }
func (e *events) Pop() any {
	old := *e
	x := old[len(old)-1]
	*e = old[:len(old)-1]
	return x
}

func newSim(c scenario) *sim {
	s := &sim{
		scenario: c, rng: rand.New(rand.NewPCG(c.seed, 1)), start: time.Unix(1e9, 0), nodes: map[peer.ID]*simNode{},
		job: protocol.NewCID(protocol.CodecDagCBOR, []byte(fmt.Sprint(c.seed))), opens: map[string]any{},
		parts: map[protocol.CID][]protocol.CID{}, joins: map[protocol.CID][]protocol.CID{},
		net: network{side: map[peer.ID]int{}, cut: map[[2]peer.ID]bool{}}, seen: newJournal(), trace: newTrace(c),
	}
	s.now, s.lastFault = s.start, s.start
	for i := range c.size + c.joiners {
		id := simID(i)
		n := &simNode{s: s, id: id, index: i, speed: 1, disk: newDisk(), portable: c.lab != nil && i >= c.lab.stationary}
		if c.skew {
			n.offset = time.Duration(s.rng.Int64N(int64(time.Minute))) - 30*time.Second
			n.drift = (s.rng.Float64() - 0.5) / 100
		}
		if c.slow && s.rng.IntN(5) == 0 {
			n.speed = 10
		}
		s.nodes[id], s.ids = n, append(s.ids, id)
	}
	for _, id := range Stewards(s.job, s.m.Copies, s.ids) {
		s.nodes[id].coordinates = true
	}
	if c.whole {
		s.life = newLife(s)
	}
	for _, id := range s.ids[:c.size] {
		s.nodes[id].boot()
	}
	if c.whole {
		s.life.begin()
	} else {
		s.commit()
	}
	return s
}

// simID returns the ID of a node, which is an identity multihash.
func simID(index int) peer.ID {
	digits := fmt.Sprintf("%02d", index)
	return peer.ID(append([]byte{0, byte(len(digits))}, digits...))
}

// commit makes the job known to its coordinators, as a submission does.
func (s *sim) commit() {
	fact := protocol.Fact{Job: s.job, Kind: protocol.Committed, By: s.ids[0], At: s.now, Copies: min(s.m.Copies, s.size)}
	signed := protocol.Signed{Body: protocol.Encode(fact)}
	for _, id := range s.portables().Stewards(s.job, s.m.Copies, s.ids[:s.size]) {
		n := s.nodes[id]
		n.know()
		n.add(nil, []protocol.Signed{signed})
		n.perform(n.coordinator.Begin(n.now()))
	}
}

// pop takes the next event.
func (s *sim) pop() event { return heap.Pop(&s.queue).(event) }

// maxLabEvents bounds the pending events of a lab. A mutation can make its messages multiply until memory runs out.
const maxLabEvents = 100_000

func (s *sim) after(d time.Duration, do func()) {
	if s.lab != nil && len(s.queue) >= maxLabEvents {
		panic("the messages multiply")
	}
	s.seq++
	heap.Push(&s.queue, event{s.now.Add(d), s.seq, do})
}

// upTo returns a random duration below d.
func (s *sim) upTo(d time.Duration) time.Duration { return time.Duration(s.rng.Int64N(int64(d))) }

func (s *sim) each(match func(*simNode) bool, f func(*simNode)) {
	for _, id := range s.ids {
		if n := s.nodes[id]; match(n) {
			f(n)
		}
	}
}

// knows reports whether a node would see another without faults.
func (s *sim) knows(n, other *simNode) bool {
	if s.region == 0 || n.coordinates || other.coordinates {
		return true
	}
	return n.index/s.region == other.index/s.region
}

func up(n *simNode) bool { return n.up }

func (s *sim) live() []peer.ID {
	var out []peer.ID
	s.each(up, func(n *simNode) { out = append(out, n.id) })
	return out
}

// lookEvery is the least number of events between checks for the job's end. A check costs about as much as one
// event for each node.
const lookEvery = 64

// run advances time until all live coordinators agree on the job's end, or the job is overdue. It
// returns the first violation.
func (s *sim) run() error {
	s.schedule()
	handled := 0
	for s.queue.Len() > 0 {
		e := heap.Pop(&s.queue).(event)
		s.now = e.at
		if s.now.After(s.lastFault.Add(s.limit)) {
			return fmt.Errorf("L1: no end within %s of the last fault: %s", s.limit, s.describe())
		}
		e.do()
		if s.seen.broken != nil {
			return s.seen.broken
		}
		if handled++; handled%max(lookEvery, len(s.ids)) == 0 && s.over() {
			break
		}
	}
	return s.check()
}

// over reports whether all live coordinators that know the job agree on how it ended. It waits for
// hung nodes. A node that joined, or returned with an empty disk, after the end learns of the job
// only if it asks.
func (s *sim) over() bool {
	kinds := map[protocol.FactKind]bool{}
	for _, id := range Stewards(s.job, s.m.Copies, s.storing(s.live())) {
		n := s.nodes[id]
		if n.hung() || n.plan != nil && n.plan.Ended() == nil {
			return false
		}
		if n.plan == nil {
			continue
		}
		kinds[n.plan.Ended().Kind] = true
	}
	if len(kinds) == 0 { // all coordinators are gone, but other nodes remember the end
		s.each(up, func(n *simNode) {
			if n.plan != nil && n.plan.Ended() != nil {
				kinds[n.plan.Ended().Kind] = true
			}
		})
	}
	return len(kinds) == 1 && (!s.cancels || s.now.After(s.lastFault))
}

func (s *sim) describe() string {
	text := ""
	s.each(up, func(n *simNode) {
		if n.plan == nil {
			return
		}
		st := n.coordinator
		text += fmt.Sprintf("\n  %x done=%d/%d committed=%v state=%s acting=%v claims=%d offers=%d waiting=%q",
			n.id[2:], n.plan.Done(), s.m.Tasks(), n.plan.Ledger.Fact(protocol.Committed) != nil, n.plan.State().State,
			st.Acting(), len(st.claims.primary.of), len(st.offers.open), st.Waiting())
	})
	return text
}

// simResult returns the result of a deterministic task, which is a function of its inputs.
func simResult(k protocol.Key, inputs []protocol.CID) protocol.CID {
	d := protocol.InputsDigest(k.Index, inputs)
	return protocol.NewCID(protocol.CodecRaw, append(d[:], byte(k.Stage)))
}

// simResultIn is like simResult, except that the concatenation of a job's only part is that part, as on a node.
func simResultIn(m *protocol.Manifest, k protocol.Key, inputs []protocol.CID) protocol.CID {
	if data := DataStage(m); k.Stage > data && m.Stages[data].Tasks == 1 {
		return inputs[0]
	}
	return simResult(k, inputs)
}

var simSplits = protocol.NewCID(protocol.CodecDagCBOR, []byte("splits"))

// sequentialRoot returns the root of a run on a single machine.
func sequentialRoot(m *protocol.Manifest) protocol.CID {
	results := make([][]protocol.CID, len(m.Stages))
	for s, stage := range m.Stages {
		for i := range stage.Tasks {
			k := protocol.Key{Stage: s, Index: i}
			inputs := readsOf(m, k, func(k protocol.Key) protocol.CID { return results[k.Stage][k.Index] })
			results[s] = append(results[s], simResultIn(m, k, inputs))
		}
	}
	return results[len(results)-1][0]
}

// readsOf returns the inputs of task k.
func readsOf(m *protocol.Manifest, k protocol.Key, result func(protocol.Key) protocol.CID) []protocol.CID {
	var out []protocol.CID
	if s := &m.Stages[k.Stage]; s.IsSource() {
		out = append(out, s.Splits)
	}
	for _, dep := range protocol.KeysOf(protocol.GraphOf(m).Dependencies(k)) {
		out = append(out, result(dep))
	}
	return out
}

func simManifest(splits, partitions int, combine bool) *protocol.Manifest {
	p := &protocol.Program{Kind: protocol.Wasm, Module: protocol.NewCID(protocol.CodecRaw, []byte("program"))}
	c := Chain{Table: simSplits, Splits: splits, Map: *p, Partitions: partitions}
	if partitions > 0 {
		c.Reduce = p
	}
	if combine {
		c.Combine = p
	}
	return &protocol.Manifest{Copies: 3, Mode: protocol.Strict, Stages: Stages(c)}
}

// within reports whether list contains id.
func within(list []peer.ID, id peer.ID) bool { return slices.Contains(list, id) }
