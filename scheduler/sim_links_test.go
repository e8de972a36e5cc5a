package scheduler

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/testkit/replay"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/placement"
	"github.com/meshnode/meshnode/scheduler/internal/timing"
)

// uplinks limits each node's bandwidth. A node sends one block at a time, and its messages, requests
// and replies queue behind the blocks in its buffer.
type uplinks struct {
	perBlock time.Duration         // the time to send a block
	buffer   time.Duration         // the time to send a full buffer
	busy     map[peer.ID]time.Time // until when a node is sending blocks
}

// slowLinks limits the bandwidth so that a copy may take minutes, and a message many seconds.
func slowLinks(s *sim) {
	s.net.uplinks = &uplinks{perBlock: time.Second + s.upTo(15*time.Second), buffer: s.upTo(12 * time.Second), busy: map[peer.ID]time.Time{}}
}

// queued returns how long a message waits before it leaves a node.
func (s *sim) queued(from peer.ID) time.Duration {
	if s.net.uplinks == nil {
		return 0
	}
	return min(s.net.buffer, max(0, s.net.busy[from].Sub(s.now)))
}

// download queues the blocks that a copy request lacks at their sources, and returns the time until
// the last one arrives.
func (n *simNode) download(a Ask) time.Duration {
	s, took := n.s, time.Duration(0)
	if s.net.uplinks == nil {
		return 0
	}
	for _, c := range slices.Concat(a.Blocks, a.Roots) {
		at := slices.IndexFunc(a.Sources, func(id peer.ID) bool { return s.nodes[id].disk.blocks[c] })
		if at < 0 || n.disk.blocks[c] {
			continue
		}
		from := a.Sources[at]
		left := max(0, s.net.busy[from].Sub(s.now)) + s.net.perBlock
		s.net.busy[from], took = s.now.Add(left), max(took, left)
	}
	return took
}

// outlasts reports whether a request to a node may take any time, because the node is working on it.
func (s *sim) outlasts(to peer.ID) bool {
	return s.net.uplinks != nil && !s.nodes[to].hung()
}

// heartbeats pings a node until done returns true. Real nodes also count other bytes, so this is
// their worst case. Without a bandwidth limit, replies come before any heartbeat is due.
func (n *simNode) heartbeats(m asker, to peer.ID, done func() bool) {
	if n.s.net.uplinks == nil {
		return
	}
	var ping func()
	ping = func() {
		n.s.call(n, to, func(ok bool) {
			if done() {
				return
			}
			if ok {
				m.Alive(n.now(), to)
			}
			n.later(time.Second, ping)
		})
	}
	n.later(100*time.Millisecond, ping)
}

const silentIsDead mutation = "a silent node lowers the number of copies (R17)"

// viewFor returns the live nodes to tell a machine.
func (n *simNode) viewFor(m asker) []peer.ID {
	if n.s.mutation != silentIsDead {
		return n.view
	}
	return slices.DeleteFunc(slices.Clone(n.view), func(id peer.ID) bool {
		return placement.IsQuiet(m, n.now().Add(-timing.ReplyTimeout), id)
	})
}

// freezeForGood suspends a node other than the submitter just before the submission.
func freezeForGood(s *sim) {
	if n := s.anyNode(); n != s.life.submitter {
		n.hangs = s.now.Add(time.Hour)
	}
}

// newLinkScenario returns a mesh that has few nodes to spare, and either slow links or a frozen node.
func newLinkScenario(seed uint64) scenario {
	rng := rand.New(rand.NewPCG(seed, 13))
	c := scenario{
		seed: seed, class: "slow links", faults: []func(*sim){slowLinks}, whole: true, size: 2 + rng.IntN(3), limit: 30 * time.Minute,
		m: simManifest(1+rng.IntN(3), 0, false), taskTime: 200 * time.Millisecond, delay: time.Duration(1+rng.IntN(50)) * time.Millisecond,
		bytes: 1 << 40, // results are copied only for the settlement
	}
	if seed%5 == 0 {
		c.class, c.faults = "a node freezes", []func(*sim){freezeForGood}
	}
	return c
}

// attemptLinks runs a job until it is final, and checks R17: every node that is not frozen counts
// for the commit and for the result. The journal checks that the reported copies exist.
func attemptLinks(c scenario) error {
	s := newSim(c)
	s.schedule()
	var end *protocol.Fact
	err := s.pass(func() bool {
		s.each(up, func(n *simNode) {
			if n.plan != nil && n.plan.Ended() != nil {
				end = n.plan.Ended()
			}
		})
		return end != nil
	}, s.limit)
	if err != nil {
		return err
	}
	awake := 0
	s.each(func(n *simNode) bool { return !n.hung() }, func(*simNode) { awake++ })
	switch l, want := s.life, min(s.m.Copies, awake); {
	case end.Kind != protocol.Final:
		return fmt.Errorf("the job ended as %v: %s", end.Kind, end.Text)
	case l.copies < want || end.Copies < want:
		return fmt.Errorf("R17: the inputs have %d copies and the result %d, although %d nodes are alive", l.copies, end.Copies, awake)
	case s.net.uplinks == nil && l.committed.Sub(l.began) > 5*time.Second:
		return fmt.Errorf("a frozen node delayed the commit by %s", l.committed.Sub(l.began))
	}
	return nil
}

// TestSimulationSlowLinks checks that a slow link costs time but no copies, and that a frozen node
// costs a copy but little time.
func TestSimulationSlowLinks(t *testing.T) {
	t.Parallel()
	eachSeed(t, replay.Seeds()/9, newLinkScenario, attemptLinks)
}

// TestCheckersCatchLinkMutation treats slow nodes as dead. Some seed must violate R17.
func TestCheckersCatchLinkMutation(t *testing.T) {
	t.Parallel()
	for seed := range seedsFor(silentIsDead, 100) {
		c := newLinkScenario(seed)
		c.mutation = silentIsDead
		if err := attemptLinks(c); err != nil && Names(err, "R17") {
			t.Logf("seed %d (%s): %.200s", seed, c.class, err)
			return
		}
	}
	t.Fatal("no checker objects")
}
