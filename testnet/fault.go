package testnet

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// Kill stops node i as SIGKILL would: its connections close, but it does not announce its
// departure. Its disk is kept. Killing a dead node has no effect.
func (t *Net) Kill(i int) {
	m := t.members[i]
	m.lifecycle.Lock()
	defer m.lifecycle.Unlock()
	if t.kill(m) {
		t.events.add(Event{Kind: Killed, Node: i, Peer: Nobody})
	}
}

// PowerOff stops node i as a power failure would: its peers' connections to it stay open. Its disk
// is kept.
func (t *Net) PowerOff(i int) {
	m := t.members[i]
	m.lifecycle.Lock()
	defer m.lifecycle.Unlock()
	t.links.Unplug(i)
	if m.metaFS != nil { // before the kill, which closes the store
		m.metaFS = m.metaFS.CrashClone(vfs.CrashCloneCfg{})
	}
	if t.kill(m) {
		t.events.add(Event{Kind: Killed, Node: i, Peer: Nobody, Text: "without power"})
	}
}

// Disk selects what happens to a node's disk when the node restarts.
type Disk bool

const (
	KeepDisk Disk = true  // the node keeps its identity and data
	LoseDisk Disk = false // the node joins as a new member
)

// Restart starts node i again, killing it first if it is running. It also ends a Hang or a Suspend.
// It returns once the node has found the mesh.
func (t *Net) Restart(ctx context.Context, i int, disk Disk) error {
	m := t.members[i]
	m.lifecycle.Lock()
	defer m.lifecycle.Unlock()
	if t.kill(m) {
		t.events.add(Event{Kind: Killed, Node: i, Peer: Nobody})
	}
	var token string
	if disk == LoseDisk {
		if err := m.wipe(); err != nil {
			return err
		}
		var err error
		if token, err = t.invite(t.Region(i), t.cfg.Roles[i]); err != nil {
			return fmt.Errorf("restarting node %d: %w", i, err)
		}
	}
	t.setHung(i, false)
	t.wake(m)
	t.links.Plug(i)
	t.links.Resume(i)
	return t.launch(ctx, m, token)
}

// Hang blocks all traffic to and from node i until Resume, and leaves its connections open, as
// SIGSTOP would. Unlike a stopped process, the node keeps running, so it also loses contact with
// the others.
func (t *Net) Hang(i int) {
	t.links.Hang(i)
	t.setHung(i, true)
	t.events.add(Event{Kind: Hung, Node: i, Peer: Nobody})
}

// Suspend puts node i to sleep until Resume, as closing a laptop would. Its links are cut without notice, its jobs
// make no progress, and it notices the gap afterward. Its other services keep running as during a Hang, so it
// wakes knowing that the others are out of reach.
func (t *Net) Suspend(i int) {
	t.links.Unplug(i)
	t.setHung(i, true)
	t.mu.Lock()
	if m := t.members[i]; m.woken == nil {
		m.woken = make(chan struct{})
	}
	t.mu.Unlock()
	t.events.add(Event{Kind: Hung, Node: i, Peer: Nobody, Text: "suspended"})
}

// awaitWake blocks while a member is suspended, or until ctx is done.
func (t *Net) awaitWake(ctx context.Context, m *member) {
	t.mu.Lock()
	woken := m.woken
	t.mu.Unlock()
	if woken != nil {
		lifetime.Await(ctx, woken)
	}
}

// wake ends a member's suspension, if it has one.
func (t *Net) wake(m *member) {
	t.mu.Lock()
	woken := m.woken
	m.woken = nil
	t.mu.Unlock()
	if woken != nil {
		t.links.Plug(m.num)
		close(woken)
	}
}

// Resume undoes Hang and Suspend.
func (t *Net) Resume(i int) {
	t.wake(t.members[i])
	t.links.Resume(i)
	t.setHung(i, false)
	t.events.add(Event{Kind: Resumed, Node: i, Peer: Nobody})
}

func (t *Net) setHung(i int, hung bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.members[i].hung = hung
}

// Partition cuts all links between nodes of different groups, replacing any earlier partition.
// Nodes that are not listed belong to the first group.
func (t *Net) Partition(groups ...[]int) {
	t.links.Partition(groups...)
	texts := make([]string, len(groups))
	for g, nodes := range groups {
		texts[g] = formatNodes(nodes)
	}
	t.events.add(Event{Kind: Partitioned, Node: Nobody, Peer: Nobody, Text: strings.Join(texts, " | ")})
}

// Heal undoes Partition. Data that the cut links held back is then delivered.
func (t *Net) Heal() {
	t.links.Heal()
	t.events.add(Event{Kind: Healed, Node: Nobody, Peer: Nobody})
}

// SlowLink sets the link between nodes a and b to l, in both directions.
func (t *Net) SlowLink(a, b int, l Link) {
	t.links.SetLink(a, b, l)
	t.links.SetLink(b, a, l)
	t.events.add(Event{Kind: SlowedLink, Node: a, Peer: b, Text: l.Latency.String()})
}

// RestoreLink undoes SlowLink.
func (t *Net) RestoreLink(a, b int) {
	t.links.ResetLink(a, b)
	t.links.ResetLink(b, a)
	t.events.add(Event{Kind: RestoredLink, Node: a, Peer: b})
}

// SlowCPU delays every delivery to node i by a random duration below most, as on an overloaded
// machine. Zero removes the delay.
func (t *Net) SlowCPU(i int, most time.Duration) {
	t.links.Slow(i, most)
	t.events.add(Event{Kind: SlowedCPU, Node: i, Peer: Nobody, Text: most.String()})
}

// ClockSkew sets node i's clock ahead of the true time, or back if ahead is negative. Zero
// removes the skew.
func (t *Net) ClockSkew(i int, ahead time.Duration) {
	t.members[i].skew.Store(int64(ahead))
	t.events.add(Event{Kind: SkewedClock, Node: i, Peer: Nobody, Text: ahead.String()})
}

// formatNodes returns the node indexes separated by spaces.
func formatNodes(nodes []int) string { return strings.Trim(fmt.Sprint(nodes), "[]") }
