package testnet

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/net/simnet"
	"github.com/meshnode/meshnode/node"
)

// member is one place of a testnet, in which one node after another may run.
type member struct {
	num  int
	name string
	dir  string
	lies bool
	host *simnet.Host
	skew atomic.Int64 // nanoseconds that its clock is ahead

	turn sync.Mutex // orders kills and starts; never held by whoever holds Net.mu

	// Guarded by Net.mu.
	node   *node.Node
	done   chan struct{} // closed when Run has returned, after err was set
	err    error
	dead   bool
	hung   bool
	starts int
}

func (t *Net) newMember(i int) *member {
	name := fmt.Sprintf("node-%02d", i)
	return &member{num: i, name: name, dir: filepath.Join(t.cfg.Dir, name), lies: i >= t.cfg.Nodes-t.cfg.Bad, host: t.links.Host(i)}
}

// start starts node i and waits until it has joined.
func (t *Net) start(ctx context.Context, i int, token string) error {
	m := t.members[i]
	m.turn.Lock()
	defer m.turn.Unlock()
	return t.launch(ctx, m, token)
}

// launch does it, in the member's turn.
func (t *Net) launch(ctx context.Context, m *member, token string) error {
	n, err := node.New(t.nodeConfig(m, token))
	if err != nil {
		return fmt.Errorf("starting node %d: %w", m.num, err)
	}
	t.events.belongs(n.ID(), m.num)
	done := make(chan struct{})
	t.mu.Lock()
	m.node, m.done, m.dead, m.starts = n, done, false, m.starts+1
	t.mu.Unlock()
	t.events.add(Event{Kind: Started, Node: m.num, Peer: Nobody})
	go func() {
		defer close(done)
		m.err = n.Run(t.ctx)
	}()
	select {
	case <-n.Ready():
		t.events.add(Event{Kind: Joined, Node: m.num, Peer: Nobody})
		return nil
	case <-done:
		return fmt.Errorf("starting node %d: %w", m.num, errors.Join(m.err, errors.New("it ended before it had joined")))
	case <-ctx.Done():
		return fmt.Errorf("starting node %d, which has not joined yet: %w", m.num, ctx.Err())
	}
}

func (t *Net) nodeConfig(m *member, token string) node.Config {
	cfg := node.Config{
		Dir: m.dir, Name: m.name, Listen: []string{m.host.Listen()}, Join: token, Region: t.Region(m.num), Slots: t.cfg.Slots,
		Labels: t.cfg.Labels[m.num], AllowExec: t.cfg.AllowExec, Funcs: t.cfg.Funcs, Guests: t.guests, Testing: true, Quota: t.cfg.Quotas[m.num],
		Faults: &node.Faults{
			Transport: m.host.Transport, Brisk: t.cfg.Brisk, Crowd: t.crowd(), GreetRest: t.greetRest(), Seen: &t.seen, Lies: m.lies, Build: t.cfg.Builds[m.num], Patient: t.cfg.Simulated,
			Skew:  func() time.Duration { return time.Duration(m.skew.Load()) },
			Watch: func(id peer.ID, s node.PeerState) { t.events.saw(m.num, id, s) },
		},
	}
	if t.cfg.Logger != nil {
		cfg.Logger = t.cfg.Logger(m.num)
	}
	return cfg
}

// kill ends the member's node without a word, in the member's turn; it reports
// whether one ran.
func (t *Net) kill(m *member) bool {
	t.mu.Lock()
	n, done, ran := m.node, m.done, m.node != nil && !m.dead
	m.dead = true
	t.mu.Unlock()
	if ran {
		n.Kill()
		<-done
	}
	return ran
}

// end ends the member's node for good.
func (t *Net) end(m *member) error {
	m.turn.Lock()
	defer m.turn.Unlock()
	t.kill(m)
	if m.node == nil {
		return nil
	}
	return m.node.Close()
}

// invite asks some node that may invite, and rather one of that region, for a
// token.
func (t *Net) invite(region string, roles []string) (string, error) {
	var errs []error
	var near, far []int
	for _, i := range t.Alive() {
		if t.Region(i) == region {
			near = append(near, i)
		} else {
			far = append(far, i)
		}
	}
	for _, i := range append(near, far...) {
		token, err := t.Node(i).Invite(node.InviteOptions{Roles: roles})
		if err == nil {
			return token, nil
		}
		errs = append(errs, err)
	}
	return "", fmt.Errorf("nobody who lives can invite: %w", errors.Join(errs...))
}

// wipe removes the member's disk.
func (m *member) wipe() error {
	if err := os.RemoveAll(m.dir); err != nil {
		return fmt.Errorf("removing the disk of node %d: %w", m.num, err)
	}
	return nil
}
