package fleet

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/node"
)

const (
	// A mesh has this long to come up, on a busy machine.
	startWithin  = 60 * time.Second
	startPerNode = time.Second
	// AskEvery is between two questions to another process.
	AskEvery = 20 * time.Millisecond
	// MaxHosts bounds the hosts of a network of namespaces: the kernel's table
	// of neighbours, 1,024 by default, is one for all of them, and each host
	// has all others in it. Beyond, connections time out.
	MaxHosts = 32
)

// Config says what to run. Nodes, Bin and Dir are required.
type Config struct {
	Nodes int    // at the start
	Slots int    // tasks that each runs at once; 1
	Bin   string // the meshnode program; see Build
	Dir   string // for the nodes' folders and logs
	Level string // of the logs; warn
	Net   string // kind of network; OnLoopback
	// Hosts is on how many machines of the network the nodes live, each with
	// one address; by default each node has one of its own, and on loopback all
	// share this one. At most MaxHosts.
	Hosts int
	// Place says on which host node i lives; by default they take turns.
	Place func(i int) int
}

// Fleet is one mesh of processes.
type Fleet struct {
	Network Network
	Members []*Member // those that were killed too

	cfg Config
}

// Build builds the program of this tree.
func Build(ctx context.Context, dir string) (string, error) {
	bin := filepath.Join(dir, "meshnode")
	cmd := exec.CommandContext(ctx, "go", "build", "-o", bin, "github.com/meshnode/meshnode/cmd/meshnode")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("building meshnode (run this inside its tree, or name a binary with --bin): %w\n%s", err, out)
	}
	return bin, nil
}

func (c Config) withDefaults() Config {
	if c.Slots == 0 {
		c.Slots = 1
	}
	if c.Level == "" {
		c.Level = "warn"
	}
	if c.Hosts == 0 {
		c.Hosts = c.Nodes
	}
	if c.Place == nil {
		c.Place = func(i int) int { return i % c.Hosts }
	}
	return c
}

// Start starts the nodes and waits until each sees all of them alive. The
// caller ends the fleet, also after an error.
func Start(ctx context.Context, cfg Config) (*Fleet, error) {
	within := startWithin + time.Duration(cfg.Nodes)*startPerNode
	ctx, cancel := context.WithTimeoutCause(ctx, within, fmt.Errorf("the mesh was not up within %s", within))
	defer cancel()
	f := &Fleet{cfg: cfg.withDefaults()}
	if f.cfg.Net == InNamespaces && f.cfg.Hosts > MaxHosts {
		return f, fmt.Errorf("%d namespaces: at most %d can know each other", f.cfg.Hosts, MaxHosts)
	}
	var err error
	if f.Network, err = newNetwork(f.cfg.Net, f.cfg.Hosts); err != nil {
		return f, err
	}
	first, err := f.Add(ctx, nil)
	if err != nil {
		return f, err
	}
	if err := first.Connect(ctx); err != nil {
		return f, err
	}
	for range f.cfg.Nodes - 1 {
		if _, err := f.Add(ctx, first); err != nil {
			return f, err
		}
	}
	for _, m := range f.Members[1:] {
		if err := m.Connect(ctx); err != nil {
			return f, err
		}
	}
	return f, f.meet(ctx)
}

// Add starts one more node, which inviter lets in, and does not wait for it: see
// Member.Connect. Without an inviter it founds a mesh.
func (f *Fleet) Add(ctx context.Context, inviter *Member) (*Member, error) {
	i, token, depth := len(f.Members), "", 0
	if inviter != nil {
		depth = inviter.Depth + 1
		var err error
		if token, err = inviter.Client.Invite(ctx, node.InviteOptions{}); err != nil {
			return nil, fmt.Errorf("inviting node %d: %w", i, err)
		}
	}
	m := &Member{Index: i, Depth: depth, Home: filepath.Join(f.cfg.Dir, fmt.Sprintf("n%d", i))}
	if err := f.Launch(m, token); err != nil {
		return nil, err
	}
	f.Members = append(f.Members, m)
	return m, nil
}

// meet waits until every node sees all of them alive.
func (f *Fleet) meet(ctx context.Context) error {
	for _, m := range f.Members {
		err := Poll(ctx, func() error {
			st, err := m.Client.Status(ctx)
			if err == nil && st.Peers != len(f.Members)-1 {
				err = fmt.Errorf("node %d sees %d others", m.Index, st.Peers)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Index finds a node by its peer ID, or returns -1.
func (f *Fleet) Index(id peer.ID) int {
	for i, m := range f.Members {
		if m.ID == id {
			return i
		}
	}
	return -1
}

// Signal sends a signal to nodes.
func (f *Fleet) Signal(nodes []int, sig syscall.Signal) error {
	var err error
	for _, i := range nodes {
		err = errors.Join(err, f.Members[i].cmd.Process.Signal(sig))
	}
	if err != nil {
		return fmt.Errorf("sending %s: %w", sig, err)
	}
	return nil
}

// End kills what is left, stopped processes too, waits for it, and takes the
// network away.
func (f *Fleet) End() error {
	for _, m := range f.Members {
		_ = m.cmd.Process.Kill() // it may have ended
	}
	for _, m := range f.Members {
		<-m.exited
		m.Disconnect()
	}
	if f.Network == nil {
		return nil
	}
	return f.Network.remove()
}
