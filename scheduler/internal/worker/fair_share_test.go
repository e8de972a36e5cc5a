package worker

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
)

// crowd drives a worker in virtual time, for which several submitters have more long tasks than it
// can ever run.
type crowd struct {
	w      *Worker
	now    time.Time
	ends   map[protocol.CID]map[protocol.Key]time.Time
	starts map[peer.ID][]time.Time
	asked  uint64
}

func newCrowd(slots int) *crowd {
	return &crowd{
		w: NewWorker(slots, 1<<40, rand.New(rand.NewPCG(1, 1))), now: time.Unix(1e9, 0),
		ends: map[protocol.CID]map[protocol.Key]time.Time{}, starts: map[peer.ID][]time.Time{},
	}
}

// crowdTask is how long each task takes.
const crowdTask = 20 * time.Second

func (c *crowd) perform(effects []effect.Effect) {
	for _, e := range effects {
		if s, ok := e.(effect.Start); ok {
			if c.ends[s.Job] == nil {
				c.ends[s.Job] = map[protocol.Key]time.Time{}
			}
			c.ends[s.Job][s.Task] = c.now.Add(crowdTask)
			c.starts[peer.ID(s.Job)] = append(c.starts[peer.ID(s.Job)], c.now)
		}
	}
}

// offer has a submitter's coordinator make an offer and award as many tasks as the worker bids for.
func (c *crowd) offer(by peer.ID, estimate time.Duration) {
	c.asked++
	turn := protocol.Turn{Submitter: by, Estimate: estimate}
	job, coordinator := protocol.CID(by), by
	o := &protocol.Offer{Job: job, Reservation: c.asked, Tasks: 10, Estimate: estimate, Turn: turn}
	bid := c.w.Offered(c.now, coordinator, o, 0, "")[0].(effect.Send).Message.(*protocol.Bid)
	a := &protocol.Award{Job: job, Reservation: c.asked, Turn: turn}
	for i := range bid.Tasks {
		a.Tasks = append(a.Tasks, protocol.Awarded{Task: protocol.Key{Stage: int(c.asked), Index: i}})
	}
	c.perform(c.w.Awarded(c.now, coordinator, a, noNeeds))
}

// second advances time by a second. The greedy coordinator makes an offer as soon as a task ends,
// as a real one does on a receipt. The others make one each second.
func (c *crowd) second(greedy peer.ID, others ...peer.ID) {
	c.now = c.now.Add(time.Second)
	for job, tasks := range c.ends {
		for k, end := range tasks {
			if end.After(c.now) {
				continue
			}
			delete(tasks, k)
			c.perform(c.w.Ended(c.now, job, k, crowdTask))
			c.w.Told(job, k)
			c.offer(greedy, crowdTask)
		}
	}
	for _, by := range others {
		c.offer(by, crowdTask)
	}
}

// TestNoSubmitterKeepsAllSlots checks that a submitter that has filled a node with long tasks
// yields the next free slot to others, and their share from then on.
func TestNoSubmitterKeepsAllSlots(t *testing.T) {
	for _, slots := range []int{1, 2, 4, 8} {
		c := newCrowd(slots)
		c.offer("greedy", 0)
		for range 5 {
			c.second("greedy")
		}
		c.offer("late", 0)
		came := c.now
		for range 1000 {
			c.second("greedy", "late")
		}
		late, greedy := c.starts["late"], c.starts["greedy"]
		if len(late) == 0 || late[0].Sub(came) > crowdTask {
			t.Errorf("%d slots: the first task of the second submitter did not begin when a slot was free: %v", slots, late[:min(1, len(late))])
			continue
		}
		if share := float64(len(late)) / float64(len(late)+len(greedy)); share < 0.4 || share > 0.6 {
			t.Errorf("%d slots: the second submitter got %.2f of the node", slots, share)
		}
		if all := len(late) + len(greedy); all < slots*49 {
			t.Errorf("%d slots: %d tasks in 1,000 seconds, so that slots were idle", slots, all)
		}
	}
}
