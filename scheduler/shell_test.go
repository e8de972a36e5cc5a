package scheduler

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// shellCase is the coordinator of a shell whose manifest names another node than the worker.
type shellCase struct {
	*Steward
	now    time.Time
	nodes  []Node
	worker *Node
}

func newShellCase() *shellCase {
	m := simManifest(1, 0, false)
	m.Policy.Once, m.Policy.Script, m.Access.Shell = true, true, true
	c := &shellCase{}
	c.Steward, c.now = aloneCoordinator(3, m)
	m.RunUntil = c.now.Add(time.Hour)
	m.Chosen = []protocol.Chosen{{ID: c.self, Boot: 1, Slots: 1}}
	c.nodes = slices.Clone(c.cluster.live)
	for i := range c.nodes {
		c.nodes[i].Boot = 1
		if c.nodes[i].ID != c.self {
			c.worker = &c.nodes[i]
		}
	}
	c.SetNodes(c.now, c.nodes)
	return c
}

// run ticks for a while, in which only node free has room. It returns the awards, and the job's failure if any.
func (c *shellCase) run(length time.Duration, free peer.ID) (awarded map[peer.ID]int, failure string) {
	var all []Effect
	for end := c.now.Add(length); c.now.Before(end); c.now = c.now.Add(250 * time.Millisecond) {
		c.SetNodes(c.now, c.nodes)
		for _, e := range c.Tick(c.now) {
			all = append(all, e)
			if conclusion, ended := e.(Conclude); ended {
				return awards(all), conclusion.Text
			}
		}
		for _, id := range c.offers.ids() {
			for _, n := range slices.Clone(c.offers.open[id].asked) {
				bid := &protocol.Bid{Job: c.plan.Job, Reservation: id}
				if n == free {
					bid.Tasks = 1
				}
				all = append(all, c.Bid(c.now, n, bid)...)
			}
		}
	}
	return awards(all), ""
}

func TestShellStartsOnTheFirstFreeNode(t *testing.T) {
	c := newShellCase()
	c.Begin(c.now)
	if awarded, failure := c.run(time.Minute, ""); len(awarded) > 0 || failure != "" {
		t.Fatalf("while all nodes are busy, got the awards %v and the failure %q", awarded, failure)
	}
	if awarded, _ := c.run(30*time.Second, c.worker.ID); len(awarded) != 1 || awarded[c.worker.ID] == 0 {
		t.Errorf("got the awards %v", awarded)
	}
	if !MayBegin(c.plan.Job, c.plan.Manifest, shellTask, c.worker.ID, 1) {
		t.Error("the free node must not start the shell")
	}
}

func TestShellEndsWithItsNode(t *testing.T) {
	for _, tc := range []struct {
		reason   string
		change   func(*Node)
		survives time.Duration
	}{
		{"has stopped", func(n *Node) { n.Offline = true }, 0},
		{"has restarted", func(n *Node) { n.Boot++ }, 0},
		{"out of reach", func(n *Node) { n.Offline, n.Silent = true, true }, shellTimeout},
	} {
		t.Run(tc.reason, func(t *testing.T) {
			c := newShellCase()
			c.Begin(c.now)
			clear(c.offers.open)
			c.Pinged(c.now, c.worker.ID, 1, []protocol.Key{shellTask}, 1)
			tc.change(c.worker)
			if awarded, failure := c.run(tc.survives, c.self); len(awarded) > 0 || failure != "" {
				t.Fatalf("got the awards %v and the early failure %q", awarded, failure)
			}
			if why := c.State(c.now).Waiting; tc.survives > 0 && !strings.Contains(why, tc.reason) {
				t.Errorf("it waits because %q", why)
			}
			c.worker.Silent = false // the failure detector has forgotten it
			if awarded, failure := c.run(time.Second, c.self); len(awarded) > 0 || !strings.Contains(failure, tc.reason) {
				t.Errorf("got the awards %v and the failure %q", awarded, failure)
			}
		})
	}
}
