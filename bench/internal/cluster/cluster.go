// Package cluster starts the meshes that the benchmarks measure, and injects faults into them.
//
// A node runs in one of three ways:
//   - as a process of a meshnode binary ([Config.Bin]), on loopback or in a network namespace;
//   - as a copy of the benchmark program ([Config.Program]), if it needs Go functions;
//   - inside this process ([Config.Testnet], and the first node of a Program).
//
// A Cluster is not safe for concurrent use, but its members' clients are.
package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/testnet"
)

// A mesh must be up within startTimeout plus startPerNode for each node, even on a busy machine.
const (
	startTimeout = 60 * time.Second
	startPerNode = time.Second
)

// Config describes a mesh. It needs Nodes, Dir, and one of Bin, Program and Testnet. With Hosts instead
// of Nodes, it describes only a network.
type Config struct {
	Nodes int    // initial number of nodes
	Slots int    // slots per node; the default is 1
	Dir   string // parent of the nodes' directories and logs

	// Bin is the meshnode binary that each node runs. See Build.
	Bin string
	// Program replaces Bin. The first node then runs in this process and the others in copies of
	// it. The remaining fields do not apply.
	Program *Program
	// Testnet replaces Bin. All nodes then run in this process, and the remaining fields do not apply.
	Testnet *testnet.Config
	// Others are those of the Nodes that differ from the Testnet's, which are all alike.
	Others []node.Config

	Pinned  bool     // run node i on core i only, with taskset
	Flags   []string // further flags of meshnode start
	Sandbox bool     // start the nodes with --sandbox instead of --allow-exec
	Level   string   // log level; the default is warn
	Net     string   // kind of network; the default is OnLoopback
	// Link limits the rate of the first host's link in each direction. It needs InNamespaces.
	Link Rate
	// Path delays and drops the frames of that link. It needs InNamespaces too.
	Path Path
	// Hosts is the number of namespaces, each with one address. The default is one per node, and
	// the limit is MaxHosts.
	Hosts int
	// Place returns the host of node i. The default is round-robin.
	Place func(i int) int
	// Private, if set, makes all hosts but the first bare machines, and only their nodes run commands. They
	// have their own home directories, and see neither these directories nor that of the first node. It needs
	// InNamespaces.
	Private []string
	// Emulated makes each host a [Machine]. It needs InNamespaces, and excludes Private.
	Emulated bool
	// Env holds further variables for the programs on all hosts but bare machines.
	Env []string
}

func (c Config) withDefaults() Config {
	c.Slots = cmp.Or(c.Slots, 1)
	c.Level = cmp.Or(c.Level, "warn")
	c.Hosts = cmp.Or(c.Hosts, c.Nodes)
	if c.Place == nil {
		c.Place = func(i int) int { return i % c.Hosts }
	}
	return c
}

// Cluster is a running mesh.
type Cluster struct {
	Network  Network
	Members  []*Member    // the nodes in other processes, including killed ones
	Testnet  *testnet.Net // nil unless Config.Testnet is set
	Machines []*Machine   // by host; empty unless Config.Emulated is set

	cfg      Config
	embedded []*node.Node // in-process nodes outside the testnet
	kills    int          // calls of KillNext
}

// Command is the import path of the meshnode command.
const Command = "github.com/meshnode/meshnode/cmd/meshnode"

// Build compiles this tree's meshnode binary into dir and returns its path.
func Build(ctx context.Context, dir string) (string, error) {
	bin := filepath.Join(dir, "meshnode")
	if err := Compile(ctx, Command, bin); err != nil {
		return "", err
	}
	return bin, nil
}

// Compile compiles a Go package or file to the program at path.
func Compile(ctx context.Context, source, path string) error {
	cmd := exec.CommandContext(ctx, "go", "build", "-o", path, source)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("building %s (run this from the repository root): %w\n%s", source, err, out)
	}
	return nil
}

// Start starts the nodes and waits until each considers all others alive. The caller must close
// the cluster. If Start fails, it leaves nothing running.
func Start(ctx context.Context, cfg Config) (*Cluster, error) {
	ctx, cancel := withStartTimeout(ctx, cfg.Nodes)
	defer cancel()
	c := &Cluster{cfg: cfg.withDefaults()}
	if err := c.start(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func withStartTimeout(ctx context.Context, nodes int) (context.Context, context.CancelFunc) {
	timeout := startTimeout + time.Duration(nodes)*startPerNode
	return context.WithTimeoutCause(ctx, timeout, fmt.Errorf("the mesh was not up within %s", timeout))
}

func (c *Cluster) start(ctx context.Context) (err error) {
	if c.Network, err = newNetwork(c.cfg); err != nil {
		return err
	}
	if c.cfg.Emulated {
		if err := c.createMachines(); err != nil {
			return err
		}
	}
	if c.cfg.Nodes == 0 {
		return nil
	}
	if c.cfg.Testnet != nil {
		return c.startTestnet(ctx)
	}
	var founder *Member // nil if the founder runs in this process
	if p := c.cfg.Program; p != nil {
		err = c.embed(ctx, p.config(filepath.Join(c.cfg.Dir, "local"), "", c.cfg.Slots))
	} else if founder, err = c.Add(ctx, nil); err == nil {
		err = founder.Connect(ctx)
	}
	if err != nil {
		return err
	}
	for range c.cfg.Nodes - 1 {
		if _, err := c.Add(ctx, founder); err != nil {
			return err
		}
	}
	for _, m := range c.Members {
		if m.Client != nil {
			continue
		}
		if err := m.Connect(ctx); err != nil {
			return err
		}
	}
	return c.AwaitMesh(ctx)
}

func (c *Cluster) startTestnet(ctx context.Context) (err error) {
	cfg := *c.cfg.Testnet
	cfg.Nodes = c.cfg.Nodes - len(c.cfg.Others)
	cfg.Slots, cfg.Dir = c.cfg.Slots, c.cfg.Dir
	if c.Testnet, err = testnet.Start(ctx, cfg); err != nil || len(c.cfg.Others) == 0 {
		return err
	}
	for _, other := range c.cfg.Others {
		other.Dir = filepath.Join(c.cfg.Dir, other.Name)
		other.Testing = true
		if err := c.embed(ctx, other); err != nil {
			return err
		}
	}
	return c.AwaitMesh(ctx)
}

// embed starts another node in this process, on loopback. The node joins through [Cluster.Local],
// or founds a mesh if there is no such node. It runs until the cluster is closed.
func (c *Cluster) embed(ctx context.Context, cfg node.Config) (err error) {
	if cfg.Join, err = c.invite(ctx, nil); err != nil {
		return err
	}
	cfg.Listen = []string{loopbackAddr}
	n, err := node.Start(context.WithoutCancel(ctx), cfg)
	if err != nil {
		return fmt.Errorf("starting the node in %s: %w", cfg.Dir, err)
	}
	c.embedded = append(c.embedded, n)
	return nil
}

// Add starts another process without waiting for it; see [Member.Connect]. The node joins through
// inviter. If inviter is nil, it joins through [Cluster.Local], or founds a mesh if there is no
// such node.
func (c *Cluster) Add(ctx context.Context, inviter *Member) (*Member, error) {
	token, err := c.invite(ctx, inviter)
	if err != nil {
		return nil, err
	}
	i := len(c.Members)
	m := &Member{Index: i, Home: filepath.Join(c.cfg.Dir, fmt.Sprintf("n%d", i))}
	if inviter != nil {
		m.Depth = inviter.Depth + 1
	}
	if err := c.Launch(m, token); err != nil {
		return nil, err
	}
	c.Members = append(c.Members, m)
	return m, nil
}

// invite returns a token from inviter or else from the local node, or "" if there is neither.
func (c *Cluster) invite(ctx context.Context, inviter *Member) (token string, err error) {
	if inviter != nil {
		token, err = inviter.Client.Invite(ctx, node.InviteOptions{})
	} else if n := c.Local(); n != nil {
		token, err = n.Invite(node.InviteOptions{})
	}
	if err != nil {
		return "", fmt.Errorf("inviting a node: %w", err)
	}
	return token, nil
}

// inProcess returns the nodes that run in this process.
func (c *Cluster) inProcess() []*node.Node {
	var nodes []*node.Node
	if c.Testnet != nil {
		for i := range c.Testnet.Len() {
			nodes = append(nodes, c.Testnet.Node(i))
		}
	}
	return append(nodes, c.embedded...)
}

// Local returns the first node that runs in this process, or nil if there is none.
func (c *Cluster) Local() *node.Node {
	if nodes := c.inProcess(); len(nodes) > 0 {
		return nodes[0]
	}
	return nil
}

// JobClient runs jobs at a node, whichever process the node is in.
type JobClient interface {
	Submit(ctx context.Context, spec node.JobSpec, report node.Progress) (protocol.CID, error)
	Wait(ctx context.Context, job protocol.CID, report func(node.JobStatus)) (node.JobStatus, error)
	Result(ctx context.Context, job protocol.CID, w io.Writer) (provisional bool, err error)
}

// AwaitFinal waits for a job to end, and fails unless it is final. report may be nil.
func AwaitFinal(ctx context.Context, c JobClient, job protocol.CID, report func(node.JobStatus)) (node.JobStatus, error) {
	st, err := c.Wait(ctx, job, report)
	if err != nil {
		return st, fmt.Errorf("waiting for job %s: %w", job, err)
	}
	if st.State != protocol.StateFinal {
		return st, fmt.Errorf("job %s ended %s: %s", job, st.State, st.Error)
	}
	return st, nil
}

// AwaitJobs waits until all jobs of a node have ended, and returns their number. None may have failed.
func AwaitJobs(ctx context.Context, c *localapi.Client) (int, error) {
	jobs, err := c.Jobs(ctx)
	if err != nil {
		return 0, err
	}
	for _, job := range jobs {
		if !job.State.Ended() {
			if job, err = c.Wait(ctx, job.Job, nil); err != nil {
				return 0, err
			}
		}
		if job.State == protocol.StateFailed {
			return 0, fmt.Errorf("job %s failed: %s", job.Job, job.Error)
		}
	}
	return len(jobs), nil
}

// Founder returns a client of the node that founded the mesh.
func (c *Cluster) Founder() JobClient {
	if n := c.Local(); n != nil {
		return n
	}
	return c.Members[0].Client
}

// Statuses returns the status of every node, in-process nodes first. All nodes must be running.
func (c *Cluster) Statuses(ctx context.Context) ([]node.Status, error) {
	var all []node.Status
	for _, n := range c.inProcess() {
		all = append(all, n.Status())
	}
	for _, m := range c.Members {
		st, err := m.status(ctx)
		if err != nil {
			return nil, err
		}
		all = append(all, st)
	}
	return all, nil
}

// Collect collects garbage on all nodes at once. All nodes must be running.
func (c *Cluster) Collect(ctx context.Context, o node.CollectOptions) error {
	var all errgroup.Group
	for _, n := range c.inProcess() {
		all.Go(func() error {
			_, err := n.Collect(ctx, o)
			return err
		})
	}
	for _, m := range c.Members {
		all.Go(func() error {
			_, err := route.Collect.Call(ctx, m.Client, route.CollectOptions(o), nil)
			return err
		})
	}
	if err := all.Wait(); err != nil {
		return fmt.Errorf("collecting garbage: %w", err)
	}
	return nil
}

// AwaitMesh waits until every node considers all others alive.
func (c *Cluster) AwaitMesh(ctx context.Context) error {
	nodes := c.inProcess()
	size := len(nodes) + len(c.Members)
	ctx, cancel := withStartTimeout(ctx, size)
	defer cancel()
	for _, n := range nodes {
		if err := AwaitAlive(ctx, n, size); err != nil {
			return err
		}
	}
	for _, m := range c.Members {
		err := Poll(ctx, func() error {
			st, err := m.status(ctx)
			if err == nil && st.Peers != size-1 {
				err = fmt.Errorf("node %d sees %d of %d peers", m.Index, st.Peers, size-1)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// AwaitAlive waits until n considers exactly want nodes alive, including itself.
func AwaitAlive(ctx context.Context, n *node.Node, want int) error {
	ctx, cancel := withStartTimeout(ctx, want)
	defer cancel()
	return Poll(ctx, func() error {
		alive := 0
		for _, p := range n.Peers() {
			if p.State == node.Alive {
				alive++
			}
		}
		if alive != want {
			return fmt.Errorf("%d of %d nodes are alive", alive, want)
		}
		return nil
	})
}

// Index returns the index of the member with the given peer ID, or -1.
func (c *Cluster) Index(id peer.ID) int {
	return slices.IndexFunc(c.Members, func(m *Member) bool { return m.ID == id })
}

// Signal sends a signal to the members with the given indexes.
func (c *Cluster) Signal(members []int, sig syscall.Signal) error {
	if err := each(members, func(i int) error { return c.Members[i].cmd.Process.Signal(sig) }); err != nil {
		return fmt.Errorf("sending %s: %w", sig, err)
	}
	return nil
}

// KillNext kills a member and returns it. Successive calls take turns among the members, and spare
// the founder.
func (c *Cluster) KillNext() *Member {
	candidates := c.Members
	if c.Local() == nil {
		candidates = candidates[1:]
	}
	m := candidates[c.kills%len(candidates)]
	c.kills++
	m.Kill()
	return m
}

// CountEvents counts a testnet's events of one kind, from the event with the given number.
func CountEvents(net *testnet.Net, from int, kind testnet.EventKind) (n float64) {
	events, _ := net.Events(from)
	for _, e := range events {
		if e.Kind == kind {
			n++
		}
	}
	return n
}

// Restart starts a killed member again with its old directory, and waits until it responds.
func (c *Cluster) Restart(ctx context.Context, m *Member) error {
	ctx, cancel := withStartTimeout(ctx, 1)
	defer cancel()
	m.Disconnect()
	if err := c.Launch(m, ""); err != nil {
		return err
	}
	return m.Connect(ctx)
}

// Close kills all processes, including stopped ones, and waits for them. It then closes the
// in-process nodes and removes the network. A mesh on loopback may be closed twice.
func (c *Cluster) Close() error {
	for _, m := range c.Members {
		_ = m.cmd.Process.Kill() // it may have exited already
	}
	for _, m := range c.Members {
		<-m.exited
		m.Disconnect()
	}
	var errs []error
	for _, m := range c.Machines {
		errs = append(errs, m.group.remove())
	}
	for _, n := range c.embedded {
		errs = append(errs, n.Close())
	}
	if c.Testnet != nil {
		errs = append(errs, c.Testnet.Close())
	}
	if c.Network != nil {
		errs = append(errs, c.Network.remove())
	}
	return errors.Join(errs...)
}
