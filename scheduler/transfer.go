package scheduler

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

// The network is not free: a gigabit link takes longer to carry a byte than most programs take to
// process it. For each task, the nodes that need the least transfer are its home, and all others are
// away. A task moves away only if it would finish sooner there than at the end of the queue at home.
//
// A task whose input is scattered, as that of a reducer is, fetches most of it wherever it runs. Its home is
// every node whose link is not far slower than most.
//
// Until a task of the stage has finished, the time that the first ones have taken so far is the estimate
// of their length. A task thus waits at home for about as long as its transfer would take, and then moves,
// which costs at most twice the better choice (the ski rental problem).
//
// However fast the link is, a transfer also takes processor time. All data of an early job passes through
// its submitter, so a task that needs less time than the handling of its data stays there. One slow
// task does not change that: every long job has some, and each move makes the tasks of the next stage slower.

const (
	// assumedRate is the speed of a link that has not been measured, in bytes per second: a gigabit.
	assumedRate = 100e6
	// cautiousRate, 20 Mbit/s, replaces it for a task that cannot be taken back, if the task has the
	// measurableBytes with which it will measure the link.
	cautiousRate    = 2.5e6
	measurableBytes = 1 << 20
	// handlingRate is the bytes that a second of processor time can encrypt, send, receive and hash.
	handlingRate = 200e6
	// resultWeight is how many times as much a result costs, because both ends also store it and read it again.
	resultWeight = 3
	// paceWindow is about how many of its latest tasks determine the pace of a stage.
	paceWindow = 16
	// negligibleTransfer is a time that is not worth avoiding, because an offer takes about as long.
	negligibleTransfer = 5 * time.Millisecond
	// An input is scattered if no node holds scatteredShare of it. A link is then far slower than most from
	// slowLinkFactor times the median transfer. Busy nodes vary by less than that.
	scatteredShare = 0.4
	slowLinkFactor = 8
)

// rateOf returns the speed of the link to a node in bytes per second.
func rateOf(n *Node) float64 { return cmp.Or(n.Rate, assumedRate) }

// travelTime returns how long a link takes for a number of bytes.
func travelTime(bytes, rate float64) time.Duration {
	return time.Duration(min(bytes/rate*float64(time.Second), float64(protocol.MaxEstimate)))
}

// traffic is what a coordinator remembers of its job's transfers.
type traffic struct {
	stages []stageTraffic
	// busy holds the times until which the links to nodes carry the data of moved tasks. The entry
	// anyNode is for the uplinks of the home nodes, which all moves share.
	busy map[peer.ID]time.Time

	anyMoved bool      // a claim may be that of a moved task
	reviewed time.Time // see movesToReview
}

type stageTraffic struct {
	progressed time.Time      // when the stage was first offered, or a task last finished that had not moved
	input      float64        // the bytes in the splits of the finished tasks
	output     float64        // the bytes in all results so far
	atHome     timing.Average // the run times of the tasks that had not moved
	pace       time.Duration  // the moving average of the intervals between their ends
}

// paceAt returns what the pace would be if a task ended at home now.
func (s *stageTraffic) paceAt(now time.Time) time.Duration {
	if s.progressed.IsZero() { // another coordinator offered the task
		return 0
	}
	samples := time.Duration(min(s.atHome.N+1, paceWindow))
	return s.pace + (now.Sub(s.progressed)-s.pace)/samples
}

func newTraffic(m *protocol.Manifest) traffic {
	return traffic{stages: make([]stageTraffic, len(m.Stages)), busy: map[peer.ID]time.Time{}}
}

// finished records a receipt.
func (t *traffic) finished(now time.Time, r *protocol.Receipt, moved bool) {
	stage := &t.stages[r.Task.Stage]
	stage.output += float64(r.Size)
	if !moved {
		stage.pace = stage.paceAt(now)
		stage.progressed = now
		stage.atHome.Add(r.Took)
	}
}

// route is what it costs to run a task on one node.
type route struct {
	in, back time.Duration // to fetch its inputs, and to deliver its result to the node that reads it
	handling time.Duration // the processor time of these transfers in an early job
	held     float64       // the fraction of its inputs that the node has
	away     bool
	measured bool // the link's rate is known
	slots    int  // the tasks that the node runs at once
}

// routeTable holds the routes of one task, and decides which of them pay. Tasks that are offered
// together are taken to be alike.
type routeTable struct {
	routes    map[peer.ID]route
	home      []peer.ID
	homeSlots int
	least     time.Duration // the transfer at home
	homeIn    time.Duration // the part of that before the task runs
	nearest   time.Duration // the least extra transfer of a node that is away, or 0 if none is
	handling  time.Duration // the least of those nodes

	now     time.Time
	traffic *traffic
	claims  *claimTracker
	added   map[peer.ID]int // by assign
	left    int             // the stage's unfinished tasks that have not moved
	took    time.Duration   // the mean run time at home, or 0
	stalled time.Duration   // since the last progress at home
	pace    time.Duration   // see stageTraffic.paceAt
	shuffle bool            // the next stage waits for the result
	located bool            // the task's split has holders of its own; see locality

	fetchesAnywhere bool // its input is scattered, and takes a while to fetch even at home
}

// surveyFor is survey for a caller that asks only about some of the capable nodes. If no transfer of the task matters
// anywhere, the others cannot change the answers, so it does not look at them.
func (rt *router) surveyFor(now time.Time, k protocol.Key, some, capable []Node) *routeTable {
	input, _ := rt.plan.inputBytes(k, rt.split(k))
	longest := travelTime(input+rt.expectedOutput(k.Stage, input), rt.cluster.slowest)
	if longest <= negligibleTransfer && rt.locality.located(k) == nil {
		return rt.survey(now, k, some)
	}
	return rt.survey(now, k, capable)
}

// expectedOutput returns the mean size of a stage's results, or else that of a task's input.
func (rt *router) expectedOutput(stage int, input float64) float64 {
	if finished := rt.took[stage].N; finished > 0 {
		return rt.traffic.stages[stage].output / float64(finished)
	}
	return input
}

// survey returns the routeTable of task k among some nodes that can run it.
func (rt *router) survey(now time.Time, k protocol.Key, nodes []Node) *routeTable {
	m, stage := rt.plan.Manifest, &rt.traffic.stages[k.Stage]
	if stage.progressed.IsZero() {
		stage.progressed = now
	}
	g := &routeTable{
		routes: rt.routes(k, nodes), least: math.MaxInt64, now: now, traffic: &rt.traffic, claims: rt.claims, added: map[peer.ID]int{},
		left: m.Stages[k.Stage].Tasks - rt.plan.done[k.Stage], took: stage.atHome.Mean(), stalled: now.Sub(stage.progressed),
		pace: stage.paceAt(now), shuffle: k.Stage < DataStage(m),
	}
	willing := func(n *Node) bool {
		return rt.backoffs.willing(n.ID) && !rt.space.bars(n.ID)
	}
	for i := range nodes {
		if r := g.routes[nodes[i].ID]; willing(&nodes[i]) && r.in+r.back < g.least {
			g.least, g.homeIn = r.in+r.back, r.in
		}
	}
	tolerance := negligibleTransfer
	if typical, scattered := g.scatteredTransfer(); scattered {
		g.fetchesAnywhere = typical > negligibleTransfer
		tolerance = max(tolerance, slowLinkFactor*typical)
	}
	holders, moved := rt.locality.located(k), 0
	g.located = followsData(m) && slices.ContainsFunc(nodes, func(n Node) bool { return willing(&n) && slices.Contains(holders, n.ID) })
	for i := range nodes {
		n := &nodes[i]
		r := g.routes[n.ID]
		extra := r.in + r.back - g.least
		away := extra > tolerance && followsData(m)
		if g.located {
			away, extra = !slices.Contains(holders, n.ID), max(extra, negligibleTransfer)
		}
		switch {
		case away:
			r.away = true
			g.routes[n.ID] = r
			g.nearest = min(cmp.Or(g.nearest, extra), extra)
			g.handling = min(cmp.Or(g.handling, r.handling), r.handling)
			for other := range rt.claims.primary.by[n.ID] {
				if other.Stage == k.Stage && slices.Equal(rt.locality.located(other), holders) {
					moved++
				}
			}
		case willing(n):
			g.home = append(g.home, n.ID)
			g.homeSlots += r.slots
		}
	}
	if g.located {
		g.left = rt.locality.waiting(k.Stage, g.home)
	}
	g.left -= moved
	return g
}

// scatteredTransfer reports whether the task's input is scattered over the nodes, and if so returns the median
// transfer of those that hold a part of it.
func (g *routeTable) scatteredTransfer() (median time.Duration, scattered bool) {
	var transfers []time.Duration
	for _, r := range g.routes {
		if r.held >= scatteredShare {
			return 0, false
		}
		if r.held > 0 {
			transfers = append(transfers, r.in+r.back)
		}
	}
	if len(transfers) == 0 {
		return 0, false
	}
	slices.Sort(transfers)
	return transfers[(len(transfers)-1)/2], true
}

// routes returns the routes of task k. The coordinator knows only the rates of its own links, and
// takes the slower of two for the link between the other ends.
func (rt *router) routes(k protocol.Key, nodes []Node) map[peer.ID]route {
	m := rt.plan.Manifest
	total, holds := rt.plan.inputBytes(k, rt.split(k))
	output, finished := rt.expectedOutput(k.Stage, total), rt.took[k.Stage].N
	source := 0.0 // the rate of the fastest other node that holds a part of the inputs
	for id, bytes := range holds {
		switch n := findSorted(rt.cluster.live, id); {
		case n == nil || bytes <= 0:
		case id == rt.self:
			source = math.Inf(1)
		default:
			source = max(source, rateOf(n))
		}
	}
	routes, cores := make(map[peer.ID]route, len(nodes)), max(1, NeedsOf(m, k.Stage).Cores)
	for i := range nodes {
		n := &nodes[i]
		r, rate := route{measured: n.Rate > 0, slots: max(1, n.Slots/cores)}, min(rateOf(n), cmp.Or(source, assumedRate))
		switch {
		case n.ID == rt.self:
			r.measured, rate = true, rt.slowestHolder(holds)
		case !r.measured && !allowsBackups(m, k.Stage) && holds[rt.self] >= measurableBytes:
			rate = cautiousRate
		}
		r.in = travelTime(total-holds[n.ID], rate)
		r.held = holds[n.ID] / max(1, total)
		returnsToSubmitter := m.Early && !rt.plan.traits.Scripts
		if returnsToSubmitter && n.ID != m.Submitter && m.Stages[k.Stage].Kind != protocol.ConcatStage { // the user waits there
			r.back = travelTime(output, rateOf(n))
			handled := total - holds[n.ID] + resultWeight*output
			if finished == 0 && !rearranges(&m.Stages[k.Stage]) {
				// The output may be small, and a task that is still running is taken to be half done.
				handled = (total - holds[n.ID]) / 2
			}
			r.handling = travelTime(handled, handlingRate)
		}
		routes[n.ID] = r
	}
	return routes
}

// rearranges reports whether a stage probably writes as much as it reads, as those of a sort or join do.
func rearranges(s *protocol.Stage) bool {
	return s.Combine == nil && !slices.ContainsFunc(s.Steps, func(p protocol.Program) bool { return p.Kind != protocol.Builtin })
}

// slowestHolder returns the lowest rate of the other nodes that hold a part of a task's inputs.
func (rt *router) slowestHolder(holds map[peer.ID]float64) float64 {
	rate := 0.0
	for i := range rt.cluster.live {
		if n := &rt.cluster.live[i]; holds[n.ID] > 0 && n.ID != rt.self {
			rate = min(cmp.Or(rate, rateOf(n)), rateOf(n))
		}
	}
	return cmp.Or(rate, assumedRate)
}

// inputBytes returns the bytes that task k reads, and how many of them each node holds. A split without
// holders is left out.
func (p *Plan) inputBytes(k protocol.Key, split Split) (total float64, holds map[peer.ID]float64) {
	holds = map[peer.ID]float64{}
	add := func(bytes float64, holders []peer.ID) {
		total += bytes
		for _, id := range holders {
			holds[id] += bytes
		}
	}
	stage := &p.Manifest.Stages[k.Stage]
	if stage.IsSource() && len(split.Holders) > 0 {
		add(float64(split.Bytes), split.Holders)
	}
	deps := p.dependencies(k)
	sample := lists.First(maxSurveyedInputs, deps)
	for i := range sample { // evenly spaced, because adjacent tasks run on the same node
		dep := deps[i*len(deps)/len(sample)]
		// A concatenation reads only the first block of each part, which is all of a raw one.
		if result, size := p.Result(dep); size > protocol.MaxInline && (stage.Kind != protocol.ConcatStage || result.Codec() == protocol.CodecRaw) {
			add(float64(size)/float64(p.readers(k.Stage))*float64(len(deps))/float64(len(sample)), p.Holders(dep, nil))
		}
	}
	return total, holds
}

// maxSurveyedInputs bounds the inputs of a task from which the places of all are estimated.
const maxSurveyedInputs = 32

// wait returns how long the last task would wait for a slot at home. If home has stalled, perhaps on the
// work of other jobs, it is expected to stall for as long again. Its own transfers do not count, because a
// move would compete with them.
func (g *routeTable) wait() time.Duration {
	rounds := float64(max(0, g.left-1) / max(1, g.homeSlots))
	fetching := float64(g.homeIn) * float64(max(1, g.homeSlots/max(1, len(g.home))))
	wait := max(rounds, 1) * (float64(g.stalled) - fetching)
	if g.took > 0 { // the running tasks are half done
		wait = max((rounds-0.5)*max(0, float64(g.took)-fetching), float64(g.stalled-g.took))
	}
	return time.Duration(min(max(0, wait), math.MaxInt64/2))
}

// cost returns how much longer the transfers of one more task would take on a node than at home.
func (g *routeTable) cost(id peer.ID) time.Duration {
	r := g.routes[id]
	queue := max(0, g.traffic.busy[id].Sub(g.now), g.traffic.busy[anyNode].Sub(g.now))
	return queue + r.in + r.back - g.least
}

// admits reports whether a node should get one more task. The first move over an unmeasured link is also
// its measurement, so that one need not pay for the way back.
func (g *routeTable) admits(id peer.ID) bool {
	r := g.routes[id]
	busy, probed := g.traffic.busy[id]
	movesData := g.nearest > 0 || g.fetchesAnywhere
	switch {
	case g.took == 0 && movesData && g.held(id) >= r.slots:
		return false // a task of unknown length is not queued, so that it can still go elsewhere
	case !r.away:
		return true
	case g.isCheap(r), g.located && (g.held(id) >= r.slots || g.wait() < g.cost(id)+localWait):
		return false
	case r.measured:
	case !probed:
		return g.cost(id) < g.wait()
	case busy.After(g.now):
		return false
	}
	return g.pays(r, g.cost(id))
}

// isCheap reports whether a task at home takes less time than the handling of its data on a route.
// A stall counts only once it has slowed the pace as much.
func (g *routeTable) isCheap(r route) bool { return max(g.took, min(g.stalled, g.pace)) < r.handling }

// pays reports whether a route that is away is worth a cost. The result of a shuffle travels only when the
// next stage asks for it. All slots of the reader then wait, which must cost less than the task saves.
func (g *routeTable) pays(r route, cost time.Duration) bool {
	readerSlots := time.Duration(max(1, g.homeSlots/max(1, len(g.home))))
	return cost < g.wait() && (!g.shuffle || r.back <= cmp.Or(g.took, g.stalled)/readerSlots)
}

// held counts the tasks of a node, with those that it is about to get.
func (g *routeTable) held(id peer.ID) int { return g.claims.on(id) + g.added[id] }

// assign records that a node gets one more task.
func (g *routeTable) assign(id peer.ID) {
	r := g.routes[id]
	g.added[id]++
	if !r.away {
		return
	}
	fastest := r.in + r.back - g.least
	for _, other := range g.routes {
		if other.away {
			fastest = min(fastest, other.in+other.back-g.least)
		}
	}
	occupy := func(link peer.ID, d time.Duration) {
		g.traffic.busy[link] = g.now.Add(max(0, g.traffic.busy[link].Sub(g.now)) + d)
	}
	occupy(id, r.in+r.back-g.least)
	occupy(anyNode, fastest/time.Duration(max(1, len(g.home))))
	g.left--
	g.traffic.anyMoved = true
}

// claim returns the part of a claim that describes the route to a node.
func (g *routeTable) claim(id peer.ID) claim {
	if r := g.routes[id]; r.away {
		return claim{by: id, moved: true, transfer: r.in + r.back}
	}
	c := claim{by: id, transfer: max(g.nearest, g.handling)} // it can be stolen after this time
	if g.took > 0 {                                          // a thief sits out the stalls that isCheap ignores
		c.transfer = max(c.transfer, min(paceWindow*(g.handling-g.took), protocol.MaxEstimate))
	}
	if g.located { // a wait for the task before it is no sign that the node is behind
		c.transfer = min(g.took+max(c.transfer, localQueueWait), protocol.MaxEstimate)
	}
	return c
}

// explain returns the event that says why the next task goes to a node, or no event if transfers play no
// part in that.
func (g *routeTable) explain(id peer.ID) protocol.Event {
	e, transfer := protocol.Event{Kind: protocol.EventStayed, Peer: id}, g.nearest
	if g.routes[id].away {
		e.Kind, transfer = protocol.EventMoved, g.cost(id)
	} else if transfer == 0 || g.anyAdmitted() {
		return protocol.Event{}
	}
	e.Text = fmt.Sprintf("moving a task's data takes about %s, and the wait for a slot near it %s",
		transfer.Round(time.Millisecond), g.wait().Round(time.Millisecond))
	if e.Kind == protocol.EventStayed && transfer < g.wait() {
		e.Text = fmt.Sprintf("the links are busy, or a task runs too briefly to be worth its transfers; moving its data takes about %s",
			transfer.Round(time.Millisecond))
	}
	return e
}

func (g *routeTable) anyAdmitted() bool {
	for id, r := range g.routes {
		if r.away && g.admits(id) {
			return true
		}
	}
	return false
}
