package worker

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/backoff"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
	"github.com/meshnode/meshnode/scheduler/internal/member"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

// Workers balance load by work stealing (Blumofe and Leiserson, 1999) with lifelines (Saraswat et
// al., "Lifeline-based global load balancing", 2011). An idle worker, the thief, asks a victim for
// half of its queue. After two failures, the thief registers with its next victim, which sends it
// work as soon as it has some.
const (
	// stealWait is the timeout of a steal request, in addition to the round-trip time.
	stealWait = 150 * time.Millisecond
	// stealDraw is the number of random candidates from which the most loaded victim is chosen.
	stealDraw = 4
	// lifelineAfter is the number of failures after which a thief registers a lifeline.
	lifelineAfter = 2
	// lifelineTTL is how long a victim remembers a lifeline.
	lifelineTTL = 5 * time.Second
	// maxLifelines bounds the lifelines at one victim.
	maxLifelines = 16
	// StolenClaimTTL is how long a victim keeps claiming stolen tasks. The thief's own claim may
	// take that long to reach the coordinators.
	StolenClaimTTL = 2 * protocol.PingEvery
)

// stealBackoff spaces the attempts to steal while they fail.
var stealBackoff = backoff.Policy{First: 20 * time.Millisecond, Max: time.Second}

// thief is the side of a worker that asks other nodes for tasks.
//
// Invariants:
//   - At most one request is open, and at most maxLifelines lifelines are remembered.
//   - It accepts only tasks that answer the open request or an unexpired lifeline.
type thief struct {
	rng *rand.Rand

	open      bool                 // a request is unanswered
	number    uint64               // of the last request
	victim    peer.ID              // of the last request
	until     time.Time            // when the open request times out
	failures  int                  // consecutive requests that brought nothing
	retryAt   time.Time            // the earliest time of the next request
	lifelines map[uint64]time.Time // the expiry of each lifeline
}

// expire gives up on a request that has timed out.
func (t *thief) expire(now time.Time) {
	if t.open && !now.Before(t.until) {
		t.failed(now)
	}
}

// mayAsk reports whether the next request is due.
func (t *thief) mayAsk(now time.Time) bool { return !t.open && !now.Before(t.retryAt) }

// ask opens a request for tasks that fill some free slots.
func (t *thief) ask(now time.Time, victim *member.Node, slots int, has protocol.Needs) effect.Effect {
	t.open = true
	t.number = t.rng.Uint64()
	t.victim = victim.ID
	t.until = now.Add(stealWait + min(victim.Trip, timing.MaxTrip))
	t.retryAt = time.Time{}
	m := &protocol.Steal{Number: t.number, Slots: slots, Has: has.Fitted(), Lifeline: t.failures >= lifelineAfter}
	if m.Lifeline {
		t.addLifeline(now, t.number)
	}
	return effect.Send{To: victim.ID, Message: m}
}

// answered handles a victim's message, and reports whether it has tasks that were requested.
func (t *thief) answered(now time.Time, from peer.ID, m *protocol.Loot) bool {
	asked := t.open && t.number == m.Number && t.victim == from
	if !asked && !t.lifelines[m.Number].After(now) {
		return false
	}
	if len(m.Tasks) == 0 {
		if asked {
			t.failed(now)
		}
		return false
	}
	t.failures = 0
	if asked && m.Last {
		t.open = false
	}
	if m.Last {
		delete(t.lifelines, m.Number)
	}
	return true
}

// lifeline is a thief that has registered here.
type lifeline struct {
	thief  peer.ID
	number uint64
	slots  int
	has    protocol.Needs
	until  time.Time
}

// idle reports whether the queue is empty and a slot is free that no ticket has set aside.
func (w *Worker) idle() bool {
	if len(w.queue) > 0 || w.UsedSlots() >= w.slots || w.reserved.slots() > 0 {
		return false
	}
	return !w.waitlist.slotsHeld
}

// Tick starts tasks that were held back while results were being copied, recalls overrunning spans,
// and steals if this node is idle. The nodes are the live members with their load hints, and has
// describes what this node can run.
func (w *Worker) Tick(now time.Time, self peer.ID, nodes []member.Node, has protocol.Needs) []effect.Effect {
	w.expire(now)
	w.thief.expire(now)
	out := append(w.fill(now), w.recall(func(x *workItem) bool { return now.Sub(x.started) >= spanTimeout })...)
	out = append(out, w.evictReplicas(now, self, nodes)...)
	if !w.accepts(0) || len(w.declined) > 0 { // a thief cannot choose the jobs that it gets
		return out
	}
	if !w.thief.mayAsk(now) || !w.idle() {
		return out
	}
	victim := w.thief.chooseVictim(self, nodes)
	if victim == nil {
		return out
	}
	return append(out, w.thief.ask(now, victim, w.slots-w.UsedSlots(), has))
}

// addLifeline records that this worker has registered with a victim.
func (t *thief) addLifeline(now time.Time, number uint64) {
	maps.DeleteFunc(t.lifelines, func(_ uint64, until time.Time) bool { return !until.After(now) })
	if t.lifelines == nil {
		t.lifelines = map[uint64]time.Time{}
	}
	if len(t.lifelines) < maxLifelines {
		t.lifelines[number] = now.Add(lifelineTTL)
	}
}

// chooseVictim returns the node with the longest queue among a few random busy ones, or nil.
func (t *thief) chooseVictim(self peer.ID, nodes []member.Node) *member.Node {
	var busy []member.Node
	for _, n := range nodes {
		if n.ID != self && n.Load > n.Slots {
			busy = append(busy, n)
		}
	}
	t.rng.Shuffle(len(busy), func(i, j int) { busy[i], busy[j] = busy[j], busy[i] })
	if busy = lists.First(stealDraw, busy); len(busy) == 0 {
		return nil
	}
	most := slices.MaxFunc(busy, func(a, b member.Node) int { return cmp.Compare(a.Load-a.Slots, b.Load-b.Slots) })
	return &most
}

func (t *thief) failed(now time.Time) {
	t.open = false
	t.retryAt = now.Add(stealBackoff.Delay(t.failures))
	t.failures++
}

// Asked handles a steal request. It gives the thief the later half of the queued tasks that the
// thief can run. If no task fits, it registers the lifeline if one was requested.
func (w *Worker) Asked(now time.Time, thief peer.ID, m *protocol.Steal) []effect.Effect {
	w.expire(now)
	if out := w.giveHalf(now, thief, m.Number, m.Slots, m.Has); out != nil {
		return out
	}
	if m.Lifeline && len(w.lifeline) < maxLifelines {
		w.lifeline = slices.DeleteFunc(w.lifeline, func(l lifeline) bool { return l.thief == thief })
		w.lifeline = append(w.lifeline, lifeline{thief, m.Number, m.Slots, m.Has, now.Add(lifelineTTL)})
	}
	return []effect.Effect{effect.Send{To: thief, Message: &protocol.Loot{Number: m.Number, Last: true}}}
}

// feedLifelines sends each registered thief half of the remaining queue.
func (w *Worker) feedLifelines(now time.Time) []effect.Effect {
	var out []effect.Effect
	for len(w.lifeline) > 0 && len(w.queue) > 0 {
		l := w.lifeline[0]
		w.lifeline = w.lifeline[1:]
		out = append(out, w.giveHalf(now, l.thief, l.number, l.slots, l.has)...)
	}
	return out
}

// giveHalf removes the later half of the tasks that the thief can run from the queue, and sends
// them. It returns nil if no task fits.
func (w *Worker) giveHalf(now time.Time, thief peer.ID, number uint64, slots int, has protocol.Needs) []effect.Effect {
	node := member.Node{ID: thief, Has: has, LacksKey: true} // only coordinators know who has been passed a key
	voter := VoterFilter(thief)
	var fit []int // indexes into the queue
	for i := range w.queue {
		x := &w.queue[i]
		tied := x.needs.Pinned || x.seat != nil || x.displaces
		movable := !tied && !x.turn.Alone && now.Sub(x.queued) >= x.turn.Transfer
		mayHaveVoted := x.turn.Voters&voter != 0
		if !movable || mayHaveVoted {
			continue
		}
		if node.Can(x.needs) == "" && x.turn.Memory <= has.Memory {
			fit = append(fit, i)
		}
	}
	if len(fit) == 0 || slots == 0 {
		return nil
	}
	fit = fit[len(fit)/2:]
	type kind struct { // the tasks of one stage share their queueing parameters
		job    protocol.CID
		stage  int
		memory int64 // a retried task reserves more
		voters uint64
		failed int
	}
	batches := map[kind]*protocol.Loot{}
	var kinds []kind
	inputs := 0
	for _, i := range slices.Backward(fit) {
		x := w.queue[i]
		if inputs += len(x.inputs); inputs > protocol.MaxInputs {
			break
		}
		of := kind{x.job, x.task.Stage, x.turn.Memory, x.turn.Voters, x.turn.Failed}
		if batches[of] == nil {
			batches[of] = &protocol.Loot{Number: number, Job: x.job, Turn: x.turn}
			batches[of].Turn.Transfer = 0 // the tasks have left their data
			kinds = append(kinds, of)
		}
		t := protocol.Awarded{Task: x.task, Inputs: x.inputs}
		if x.commonInputs {
			t.Inputs, batches[of].Common = nil, x.inputs
		}
		batches[of].Tasks = append(batches[of].Tasks, t)
		x.until = now.Add(StolenClaimTTL)
		w.stolen = append(w.stolen, x)
		w.queue = slices.Delete(w.queue, i, i+1)
	}
	var out []effect.Effect
	for i, of := range kinds {
		slices.Reverse(batches[of].Tasks) // restore the order of the queue
		batches[of].Last = i == len(kinds)-1
		out = append(out, effect.Send{To: thief, Message: batches[of]})
	}
	return out
}

// Looted queues the tasks that a victim has sent. It ignores tasks that it did not request, which
// their coordinators will offer again.
func (w *Worker) Looted(now time.Time, from peer.ID, m *protocol.Loot, needs func(protocol.Key) protocol.Needs) []effect.Effect {
	if !w.thief.answered(now, from, m) {
		return nil
	}
	stolen := effect.Stole{Job: m.Job, From: from}
	here := w.tasksOf(m.Job)
	for _, a := range m.Tasks {
		if !here[a.Task] {
			stolen.Tasks = append(stolen.Tasks, a.Task)
		}
	}
	if !w.accepts(0) { // the victim stops claiming them once they have a new holder
		return append([]effect.Effect{stolen}, w.returned(m.Job, m.Tasks)...)
	}
	return append([]effect.Effect{stolen}, w.take(now, m.Job, m.Tasks, m.Common, m.Turn, needs)...)
}

// VoterFilter returns the value of protocol.Turn.Voters for some nodes. A peer ID ends in a public
// key, so its last byte serves as a hash. A false positive only prevents a theft.
func VoterFilter(ids ...peer.ID) (filter uint64) {
	for _, id := range ids {
		if id != "" {
			filter |= 1 << (id[len(id)-1] % 64)
		}
	}
	return filter
}
