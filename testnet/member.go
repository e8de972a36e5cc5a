package testnet

//lint:file-ignore SA1019 node.Config.Faults and node.Node.Kill are test hooks meant for this package

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/tuning"
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/net/simnet"
	"github.com/meshnode/meshnode/node"
)

// member is one position in a testnet. Each restart puts a new node in it.
type member struct {
	num  int
	name string
	dir  string
	lies bool
	host *simnet.Host
	skew atomic.Int64 // how far the clock is ahead, in nanoseconds

	lifecycle sync.Mutex // serializes kills and starts; never acquired while holding Net.mu

	// Guarded by Net.mu.
	node   *node.Node
	done   chan struct{} // closed after Run has returned and err is set
	err    error
	dead   bool
	hung   bool
	starts int
	funcs  map[string]node.Func // from SetFuncs, or nil
	woken  chan struct{}        // closed when a suspended node resumes; nil if it is not suspended

	metaFS *vfs.MemFS // nil unless a power failure drops unflushed writes; guarded by lifecycle
}

func (t *Net) newMember(i int) *member {
	name := fmt.Sprintf("node-%02d", i)
	return &member{num: i, name: name, dir: filepath.Join(t.cfg.Dir, name), lies: i >= t.cfg.Nodes-t.cfg.Bad, host: t.links.Host(i)}
}

// start starts node i and waits until it has joined.
func (t *Net) start(ctx context.Context, i int, token string) error {
	m := t.members[i]
	m.lifecycle.Lock()
	defer m.lifecycle.Unlock()
	return t.launch(ctx, m, token)
}

// launch is like start, but the caller must hold m.lifecycle.
func (t *Net) launch(ctx context.Context, m *member, token string) error {
	if tuning.Of(&t.cfg.limits).LosesUnflushed && m.metaFS == nil {
		m.metaFS = newCrashableFS(filepath.Join(m.dir, core.StoreDir))
	}
	n, err := node.New(t.nodeConfig(m, token))
	if err != nil {
		return fmt.Errorf("starting node %d: %w", m.num, err)
	}
	t.events.register(n.ID(), m.num)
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
		return fmt.Errorf("starting node %d: %w", m.num, errors.Join(m.err, errors.New("the node stopped before it joined")))
	case <-ctx.Done():
		return fmt.Errorf("waiting for node %d to join: %w", m.num, ctx.Err())
	}
}

func (t *Net) nodeConfig(m *member, token string) node.Config {
	cfg := node.Config{
		Dir: m.dir, Name: m.name, Listen: []string{m.host.Listen()}, Join: token, Region: t.Region(m.num),
		Slots:  cmp.Or(t.cfg.NodeSlots[m.num], t.cfg.Slots),
		Labels: t.cfg.Labels[m.num], AllowExec: t.cfg.AllowExec, Funcs: t.cfg.Funcs, Guests: t.subprocesses, Testing: true, Quota: t.cfg.Quotas[m.num],
		GPUs: t.cfg.GPUs[m.num], Portable: t.cfg.Portable[m.num], Majority: tuning.Of(&t.cfg.limits).Majority,
		Faults: &node.Faults{
			Transport: m.host.Transport, Brisk: t.cfg.Brisk, Crowd: t.competingNodes(), GreetRest: t.greetInterval(),
			Seen: &t.seen, Lies: m.lies, LieShare: t.cfg.BadShare, Build: t.cfg.Builds[m.num], Patient: t.cfg.Simulated,
			Lite:  t.cfg.Lite[m.num],
			Skew:  func() time.Duration { return time.Duration(m.skew.Load()) },
			Watch: func(id peer.ID, s node.PeerState) { t.events.observe(m.num, id, s) },

			Window:    tuning.Of(&t.cfg.limits).Window,
			AwaitWake: func(ctx context.Context) { t.awaitWake(ctx, m) },
		},
	}
	if funcs, ok := t.cfg.NodeFuncs[m.num]; ok {
		cfg.Funcs = funcs
	}
	t.mu.Lock()
	if m.funcs != nil {
		cfg.Funcs = m.funcs
	}
	t.mu.Unlock()
	if t.cfg.Shell != nil {
		cfg.Faults.Shell = func(ctx context.Context, command string, stdout io.Writer) int {
			defer t.awaitWake(ctx, m)
			return t.cfg.Shell(ctx, m.num, command, stdout)
		}
	}
	if m.metaFS != nil {
		cfg.Faults.MetaFS = m.metaFS
	}
	if t.cfg.Logger != nil {
		cfg.Logger = t.cfg.Logger(m.num)
	}
	return cfg
}

// newCrashableFS returns a file system in memory, on which only a directory and its parents are flushed.
func newCrashableFS(dir string) *vfs.MemFS {
	disk := vfs.NewCrashableMem()
	_ = disk.MkdirAll(dir, 0o700) // nothing fails in memory
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		parent, _ := disk.OpenDir(filepath.Dir(dir))
		_ = parent.Sync()
	}
	return disk
}

// SetFuncs gives node i other functions from its next Restart on, as a deploy of another build would.
func (t *Net) SetFuncs(i int, funcs map[string]node.Func) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.members[i].funcs = map[string]node.Func{}
	maps.Copy(t.members[i].funcs, funcs)
}

// kill stops the member's node without announcing its departure, and reports whether it was
// running. The caller must hold m.lifecycle.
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

// closeMember stops the member's node permanently.
func (t *Net) closeMember(m *member) error {
	m.lifecycle.Lock()
	defer m.lifecycle.Unlock()
	t.kill(m)
	if m.node == nil {
		return nil
	}
	return m.node.Close()
}

// invite returns a join token from a running node that may invite, preferring nodes of the given
// region.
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
	return "", fmt.Errorf("no running node can issue an invitation: %w", errors.Join(errs...))
}

// wipe removes the member's disk.
func (m *member) wipe() error {
	m.metaFS = nil
	if err := os.RemoveAll(m.dir); err != nil {
		return fmt.Errorf("removing the disk of node %d: %w", m.num, err)
	}
	return nil
}
