package worker

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
	"github.com/meshnode/meshnode/scheduler/internal/effect/effecttest"
)

// crowd plays the coordinators of submitters who each have more scripts than one worker can ever run.
type crowd struct {
	*testing.T
	w       *Worker
	now     time.Time
	needs   map[peer.ID]protocol.Needs
	running []effect.Start
	starts  map[peer.ID]int
	offers  int
}

func (c *crowd) perform(effects []effect.Effect) {
	for _, e := range effects {
		switch e := e.(type) {
		case effect.Start:
			c.running = append(c.running, e)
			c.starts[peer.ID(e.Job)]++
		case effect.Send:
			c.offer(e.To)
		}
	}
}

func (c *crowd) offer(by peer.ID) {
	c.offers++
	needs := c.needs[by]
	turn := protocol.Turn{Submitter: by, Script: true, Submitted: noon, Cores: needs.Cores, Memory: needs.Memory}
	o := &protocol.Offer{Job: protocol.CID(by), Reservation: uint64(c.offers), Tasks: 64, Needs: needs, Turn: turn}
	a := &protocol.Award{Job: o.Job, Reservation: o.Reservation, Turn: turn}
	for i := range effecttest.Sent[*protocol.Bid](c.T, c.w.Offered(c.now, by, o, 0, "")).Tasks {
		a.Tasks = append(a.Tasks, protocol.Awarded{Task: protocol.Key{Index: 64*c.offers + i}})
	}
	if len(a.Tasks) > 0 {
		c.perform(c.w.Awarded(c.now, by, a, func(protocol.Key) protocol.Needs { return needs }))
	}
}

func TestSubmittersShareTheScarcestResource(t *testing.T) {
	license := []protocol.Amount{{Name: "license", N: 1}}
	for name, narrow := range map[string]protocol.Needs{"GPUs": oneGPU, "memory": {Memory: gib}, "licenses": {Resources: license}} {
		has := protocol.Needs{Cores: 64, Memory: 8 * gib, GPUs: make([]protocol.GPU, 8), Resources: []protocol.Amount{{Name: "license", N: 8}}}
		wide := narrow
		wide.Cores = 8
		c := &crowd{
			T: t, w: NewWorkerWith(has, rand.New(rand.NewPCG(1, 1))), now: noon,
			needs: map[peer.ID]protocol.Needs{"narrow": narrow, "wide": wide}, starts: map[peer.ID]int{},
		}
		for range 200 {
			c.offer("narrow")
			c.offer("wide")
			c.now = c.now.Add(time.Second)
			oldest := c.running[0]
			c.running = c.running[1:]
			c.perform(c.w.Ended(c.now, oldest.Job, oldest.Task, 8*time.Second))
			c.w.Told(oldest.Job, oldest.Task)
		}
		if few := min(c.starts["narrow"], c.starts["wide"]); few < 90 {
			t.Errorf("two submitters that wait for %s got %v runs", name, c.starts)
		}
	}
}

func TestSlotsThatBecomeFreeTogetherAreShared(t *testing.T) {
	c := &crowd{
		T: t, w: NewWorker(8, gib, rand.New(rand.NewPCG(1, 1))), now: noon,
		needs: map[peer.ID]protocol.Needs{}, starts: map[peer.ID]int{},
	}
	c.offer("early")
	c.offer("late")
	for round := range 5 {
		c.now = c.now.Add(time.Second)
		ended := c.running
		c.running = nil
		clear(c.starts)
		var wakeUps []effect.Effect
		for _, x := range ended {
			wakeUps = append(wakeUps, c.w.Ended(c.now, x.Job, x.Task, time.Second)...)
			c.w.Told(x.Job, x.Task)
		}
		c.perform(wakeUps)
		if c.starts["early"] != 4 || c.starts["late"] != 4 {
			t.Errorf("round %d starts %v", round, c.starts)
		}
	}
}

func TestOtherRegionGetsOnlyIdleSlots(t *testing.T) {
	c := &crowd{
		T: t, w: NewWorker(8, gib, rand.New(rand.NewPCG(1, 1))), now: noon,
		needs: map[peer.ID]protocol.Needs{}, starts: map[peer.ID]int{},
	}
	c.w.IsForeign = func(id peer.ID) bool { return id == "far" }
	c.offer("far")
	for range 24 {
		c.offer("near")
		c.offer("far")
		c.now = c.now.Add(time.Second)
		oldest := c.running[0]
		c.running = c.running[1:]
		c.perform(c.w.Ended(c.now, oldest.Job, oldest.Task, 8*time.Second))
		c.w.Told(oldest.Job, oldest.Task)
	}
	if c.starts["far"] != 8 || c.starts["near"] != 24 {
		t.Errorf("the starts are %v, want 8 of the other region and then only the node's own", c.starts)
	}
}
