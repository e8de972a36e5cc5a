package scheduler_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// Three nodes run a job of six tasks, 0/0 to 0/5, and then the task 1/0, which concatenates their results. Each node
// has one slot, and each is both a worker and one of the job's coordinators. The transcript shows three mechanisms:
//
//   - Bids. The highest-ranked coordinator, cat, offers the tasks. Each worker bids for one task to run and one to
//     queue, and cat awards them. A worker sends a receipt for each result to all coordinators.
//   - A steal. The fastest node, bob, runs out of work, and takes a task from cat's queue without asking a coordinator.
//   - A failure. When cat is killed, bob ranks first, so there is no election. It waits for the workers' heartbeats,
//     which say what still runs, and offers only 0/0, for which it has neither a receipt nor a claim.
func Example() {
	program := protocol.Program{Kind: protocol.Wasm}
	stages := scheduler.Stages(scheduler.Chain{Table: cid("splits"), Splits: 6, Map: program})
	manifest := &protocol.Manifest{Copies: 3, Stages: stages}

	m := &mesh{now: start}
	m.join("ann", 300*time.Millisecond, manifest) // the time that a task takes there
	m.join("bob", 100*time.Millisecond, manifest)
	m.join("cat", 500*time.Millisecond, manifest)
	for _, n := range m.nodes {
		n.perform(n.coordinator.SetNodes(m.now, m.view()))
		n.perform(n.coordinator.Begin(m.now))
	}

	m.run(350 * time.Millisecond)
	m.kill("cat")
	m.run(2 * time.Second)

	// Output:
	// 0.000s cat becomes the active coordinator
	// 0.000s cat -> bob: offers 6
	// 0.000s cat -> cat: offers 6
	// 0.000s cat -> ann: offers 6
	// 0.001s bob -> cat: bids for 2
	// 0.001s cat -> cat: bids for 2
	// 0.001s ann -> cat: bids for 2
	// 0.002s cat -> bob: awards 0/2, 0/3
	// 0.002s cat -> cat: awards 0/0, 0/1
	// 0.002s cat -> ann: awards 0/4, 0/5
	// 0.003s bob starts 0/2
	// 0.003s cat starts 0/0
	// 0.003s ann starts 0/4
	// 0.103s bob finishes 0/2, and sends its receipt
	// 0.103s bob starts 0/3
	// 0.203s bob finishes 0/3, and sends its receipt
	// 0.203s bob -> cat: asks to steal
	// 0.204s cat -> bob: hands over 0/1
	// 0.205s bob starts 0/1
	// 0.303s ann finishes 0/4, and sends its receipt
	// 0.303s ann starts 0/5
	// 0.305s bob finishes 0/1, and sends its receipt
	// 0.350s cat is killed
	// 0.351s bob becomes the active coordinator
	// 0.603s ann finishes 0/5, and sends its receipt
	// 0.651s bob -> bob: offers 1
	// 0.651s bob -> ann: offers 1
	// 0.652s bob -> bob: bids for 1
	// 0.652s ann -> bob: bids for 1
	// 0.653s bob -> bob: awards nothing
	// 0.653s bob -> ann: awards 0/0
	// 0.654s ann starts 0/0
	// 0.954s ann finishes 0/0, and sends its receipt
	// 0.955s bob -> bob: offers 1
	// 0.955s bob -> ann: offers 1
	// 0.956s bob -> bob: bids for 1
	// 0.956s ann -> bob: bids for 1
	// 0.957s bob -> bob: awards 1/0
	// 0.957s bob -> ann: awards nothing
	// 0.958s bob starts 1/0
	// 1.058s bob finishes 1/0, and sends its receipt
	// 1.059s bob has all receipts, and replicates the result
}

var (
	start = time.Date(2025, time.January, 1, 0, 0, 0, 0, time.UTC)
	job   = cid("job")
	// capabilities is what each node can run.
	capabilities = protocol.Needs{Kinds: []protocol.ProgramKind{protocol.Wasm}, Cores: 1, Memory: 1 << 30}
)

func cid(content string) protocol.CID { return protocol.NewCID(protocol.CodecRaw, []byte(content)) }

// idPrefix turns a name of three letters into a valid peer ID.
const idPrefix = "\x00\x03"

func name(id peer.ID) string { return string(id[len(idPrefix):]) }

// mesh stands in for the clock, the network and the failure detector. Its network loses no messages, so the nodes
// need no scheduler.Courier to resend receipts.
type mesh struct {
	now      time.Time
	nodes    []*node // the live ones
	inFlight []envelope
	settled  bool
}

type envelope struct {
	from peer.ID
	scheduler.Send
}

// node passes events to its state machines, and performs the effects that they return.
type node struct {
	*mesh
	id          peer.ID
	plan        *scheduler.Plan
	coordinator *scheduler.Steward
	worker      *scheduler.Worker

	taskTime time.Duration
	running  *scheduler.Start // nil while the slot is free
	endsAt   time.Time
}

// join adds a node on which the job is committed. A real node also verifies the signatures of records.
func (m *mesh) join(name string, taskTime time.Duration, manifest *protocol.Manifest) {
	id := peer.ID(idPrefix + name)
	plan := scheduler.NewPlan(job, manifest)
	committed := protocol.Fact{Job: job, Kind: protocol.Committed, At: m.now, Copies: 3}
	plan.AddFact(protocol.Signed{Body: protocol.Encode(committed)}, &committed)

	rng := rand.New(rand.NewPCG(1, uint64(len(m.nodes))))
	m.nodes = append(m.nodes, &node{
		mesh: m, id: id, plan: plan, taskTime: taskTime,
		coordinator: scheduler.NewSteward(plan, id, rng), worker: scheduler.NewWorkerWith(capabilities, rng),
	})
}

// kill removes a node. Here the others notice at once; in a real mesh, a failure detector tells them.
func (m *mesh) kill(name string) {
	id := peer.ID(idPrefix + name)
	m.log(id, "is killed")
	m.nodes = slices.DeleteFunc(m.nodes, func(n *node) bool { return n.id == id })
	for _, n := range m.nodes {
		n.perform(n.coordinator.SetNodes(m.now, m.view()))
	}
}

// view returns the live nodes and their loads, which real nodes learn by gossip.
func (m *mesh) view() (nodes []scheduler.Node) {
	for _, n := range m.nodes {
		running, queued := n.worker.Load()
		nodes = append(nodes, scheduler.Node{ID: n.id, Slots: 1, Load: running + queued, Has: capabilities})
	}
	return nodes
}

// run lets some time pass, or less if the job ends.
func (m *mesh) run(d time.Duration) {
	for end := m.now.Add(d); m.now.Before(end) && !m.settled; {
		m.step()
	}
}

// step advances the clock by a millisecond, delivers the messages in flight, and ticks each node.
func (m *mesh) step() {
	m.now = m.now.Add(time.Millisecond)
	arriving := m.inFlight
	m.inFlight = nil
	for _, e := range arriving {
		for _, n := range m.nodes {
			if n.id == e.To {
				n.receive(e.from, e.Message)
			}
		}
	}
	for _, n := range m.nodes {
		n.tick()
	}
}

func (m *mesh) log(id peer.ID, format string, args ...any) {
	fmt.Printf("%.3fs %s %s\n", m.now.Sub(start).Seconds(), name(id), fmt.Sprintf(format, args...))
}

func (n *node) tick() {
	if n.running != nil && !n.now.Before(n.endsAt) {
		n.finish(*n.running)
	}
	if n.now.Sub(start)%protocol.PingEvery == 0 { // a heartbeat claims the tasks that the worker holds
		n.broadcast(&protocol.Ping{Claims: n.worker.Claims(n.now)})
	}
	n.perform(n.coordinator.Tick(n.now))
	n.perform(n.worker.Tick(n.now, n.id, n.view(), capabilities))
}

// finish ends a task, and sends its receipt to the coordinators.
func (n *node) finish(e scheduler.Start) {
	n.log(n.id, "finishes %s, and sends its receipt", e.Task)
	inputs, _ := n.plan.InputsDigest(e.Task) // known, because the task was ready
	receipt := protocol.Receipt{
		Job: job, Task: e.Task, Inputs: inputs, Result: cid(e.Task.String()), Worker: n.id, Took: n.taskTime,
	}
	n.broadcast(&protocol.Done{Job: job, Receipts: protocol.Receipts{{Body: protocol.Encode(receipt)}}})

	n.running = nil
	n.perform(n.worker.Ended(n.now, job, e.Task, n.taskTime))
	n.worker.Told(job, e.Task)
}

// broadcast sends a message to all of the job's coordinators, so that any of them can take over.
func (n *node) broadcast(message protocol.Message) {
	for _, id := range n.coordinator.Stewards() {
		n.perform([]scheduler.Effect{scheduler.Send{To: id, Message: message}})
	}
}

func (n *node) receive(from peer.ID, message protocol.Message) {
	needs := func(k protocol.Key) protocol.Needs { return scheduler.NeedsOf(n.plan.Manifest, k.Stage) }
	switch m := message.(type) {
	case *protocol.Offer:
		n.perform(n.worker.Offered(n.now, from, m, 0, ""))
	case *protocol.Bid:
		n.perform(n.coordinator.Bid(n.now, from, m))
	case *protocol.Award:
		n.perform(n.worker.Awarded(n.now, from, m, needs))
	case *protocol.Steal:
		n.perform(n.worker.Asked(n.now, from, m))
	case *protocol.Loot:
		n.perform(n.worker.Looted(n.now, from, m, needs))
	case *protocol.Stolen:
		n.coordinator.Stolen(n.now, from, m)
	case *protocol.Ping:
		n.coordinator.Fellow(n.now, from)
		var claim protocol.Claim
		if len(m.Claims) > 0 {
			claim = m.Claims[0]
		}
		n.perform(n.coordinator.Pinged(n.now, from, m.Boot, claim.Tasks, claim.Running))
	case *protocol.Done:
		var receipt protocol.Receipt
		if err := protocol.Decode(m.Receipts[0].Body, &receipt); err != nil {
			panic(err)
		}
		if n.plan.AddReceipt(m.Receipts[0], &receipt) {
			n.perform(n.coordinator.Received(n.now, &receipt))
		}
	}
}

func (n *node) perform(effects []scheduler.Effect) {
	for _, effect := range effects {
		switch e := effect.(type) {
		case scheduler.Send:
			n.logMessage(name(e.To), e.Message)
			n.inFlight = append(n.inFlight, envelope{n.id, e})
		case scheduler.Start:
			n.log(n.id, "starts %s", e.Task)
			n.running = &e
			n.endsAt = n.now.Add(n.taskTime)
		case scheduler.Stole:
			n.broadcast(&protocol.Stolen{Job: job, From: e.From, Tasks: e.Tasks})
		case scheduler.Settle: // a real node copies the result, and then records that the job is final
			n.log(n.id, "has all receipts, and replicates the result")
			n.settled = true
		case scheduler.Noted:
			if e.What == "stewardship taken up" {
				n.log(n.id, "becomes the active coordinator")
			}
		}
	}
}

// logMessage prints the messages of auctions and steals. Heartbeats would crowd the transcript.
func (n *node) logMessage(to string, message protocol.Message) {
	switch m := message.(type) {
	case *protocol.Offer:
		n.log(n.id, "-> %s: offers %d", to, m.Tasks)
	case *protocol.Bid:
		n.log(n.id, "-> %s: bids for %d", to, m.Tasks)
	case *protocol.Award:
		n.log(n.id, "-> %s: awards %s", to, list(m.Tasks))
	case *protocol.Steal:
		n.log(n.id, "-> %s: asks to steal", to)
	case *protocol.Loot:
		n.log(n.id, "-> %s: hands over %s", to, list(m.Tasks))
	}
}

func list(tasks []protocol.Awarded) string {
	if len(tasks) == 0 {
		return "nothing"
	}
	var keys []string
	for _, t := range tasks {
		keys = append(keys, t.Task.String())
	}
	return strings.Join(keys, ", ")
}
