// Package testnet runs many nodes of one mesh in a single process. Use it to try out a mesh, to
// test a program that embeds nodes, or to test the mesh itself. This mesh outlives its founder:
//
//	double := node.MapFunc(func(_ context.Context, x int) (int, error) { return 2 * x, nil })
//	funcs := map[string]node.Func{"double": double}
//	net, err := testnet.Start(ctx, testnet.Config{Nodes: 3, Funcs: funcs})
//	if err != nil {
//		log.Fatal(err)
//	}
//	defer net.Close()
//	net.Kill(0)
//	fmt.Println(node.Map[int, int](ctx, net.Node(1), "double", []int{1, 2, 3})) // [2 4 6] <nil>
//
// The names that matter are [Run], [Simulate], [Start], [Config], [Net.Node], [Net.Kill], [Net.Restart],
// [Net.Partition], [RandomFaults] and [Net.Play]. No name is here only for compatibility.
//
// In a test, [Run] starts and closes the testnet, with real loopback sockets and real time.
// [Simulate] takes the same arguments and runs the same nodes on an in-memory network, in the
// virtual time of testing/synctest, where an idle hour passes in seconds:
//
//	testnet.Simulate(t, testnet.Config{Nodes: 5, Funcs: funcs}, func(t *testing.T, net *testnet.Net) {
//		net.Hang(3)
//		if _, err := node.Map[int, int](t.Context(), net.Node(0), "double", []int{1, 2}); err != nil {
//			t.Error(err)
//		}
//	})
//
// Inject faults directly with methods such as [Net.Kill], [Net.Hang] and [Net.Partition], or pass
// [Net.Play] a plan that [RandomFaults] generates from a seed. [Net.Events] reports what happened,
// and [Net.States] reports each node's view of the others.
//
// The nodes share one pool of child processes, as nodes on one machine should. If they run
// WebAssembly or native programs, call [node.ServeChild] in TestMain.
//
// All methods are safe for concurrent use. Kills and restarts of the same node are serialized.
package testnet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/machine"
	"github.com/meshnode/meshnode/internal/base/tuning"
	"github.com/meshnode/meshnode/internal/core/net/simnet"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// MaxNodes is the maximum size of a testnet. Beyond it, a single process no longer models a
	// mesh realistically. On real sockets, the limit on open files is reached first.
	MaxNodes = 1024
	// MaxRegionNodes is the most nodes that "meshnode testnet" puts in one region by default, because
	// every node there is connected to every other. A Config may ask for protocol.MaxRegionMembers.
	MaxRegionNodes = 128
)

const (
	// startConcurrency is the number of nodes that start at once.
	startConcurrency = 8
	// convergeTimeout limits how long Start waits for all nodes to know each other, and
	// convergeInterval is how often Converge polls.
	convergeTimeout  = 2 * time.Minute
	convergeInterval = 20 * time.Millisecond
	// closeGrace is how much virtual time Close lets pass in a simulated testnet, so that
	// unanswered failure detector probes time out. Virtual time stops once the test returns.
	closeGrace = time.Minute
)

// Config configures a testnet. The zero value of a field selects its default.
type Config struct {
	Nodes     int    // number of nodes; default 5
	Regions   int    // number of regions; node i is in region i % Regions; default 1
	Dir       string // data directory; default: a temporary one, removed by Close
	Slots     int    // number of tasks that a node runs at once; default 1
	AllowExec bool
	Funcs     map[string]node.Func
	Roles     map[int][]string       // roles by node index; default: all; the founder, node 0, starts with all
	Labels    map[int][]string       // labels by node index, which jobs can require
	GPUs      map[int][]protocol.GPU // devices by node index, which need not exist
	Quotas    map[int]int64          // maximum bytes of blocks by node index; default: no quota
	Portable  map[int]bool           // the nodes that are portable, as laptops are, by node index; default: none
	Builds    map[int]string         // build hash (16 hexadecimal digits) that a node reports instead of its own
	NodeSlots map[int]int            // by node index; default: Slots
	// NodeFuncs replaces Funcs for some nodes, by node index.
	NodeFuncs map[int]map[string]node.Func
	// Lite lists the nodes that have only the core, like those of package lite, by node index.
	Lite map[int]bool
	// Absent lists the nodes that Start leaves out, by node index. Restart with LoseDisk makes one join. Node 0
	// must not be absent.
	Absent map[int]bool
	// Shell, if set, runs scripts and the commands of "meshnode each" for node i instead of a subprocess, for which
	// virtual time cannot wait. It returns the exit status, and must return when ctx is done. It needs AllowExec.
	// The commands have no standard input, and the nodes run no other commands and no WebAssembly.
	Shell func(ctx context.Context, i int, command string, stdout io.Writer) (status int)
	// Logger returns the logger for node i. By default, nodes do not log.
	Logger func(i int) *slog.Logger

	// Simulated puts the nodes on an in-memory network. Start must then be called inside a
	// testing/synctest bubble, as Simulate does.
	Simulated bool
	// Seed seeds the random behavior of the links.
	Seed uint64
	// Link describes every link that SlowLink has not changed. On a simulated network, the default
	// is a latency of 0.5 ms with up to 0.2 ms of jitter.
	Link Link
	// Bad is the number of nodes that return wrong results from their tasks. They are the nodes
	// with the highest indexes.
	Bad int
	// BadShare is the share of a bad node's runs that are wrong. The default is 1, or all of them.
	BadShare float64
	// Brisk makes nodes probe for failures as often as nodes on separate machines do. With many
	// nodes on real sockets, the shortage of CPU then causes false suspicions. Without Brisk, 50
	// nodes notice a hung node after about ten seconds; on real sockets, that time grows in
	// proportion to the number of nodes.
	Brisk bool

	limits
}

// limits are the settings that only this module's tests can change.
type limits = tuning.Holder

// Link describes the network path from one node to another. The zero value has no delay and
// unlimited bandwidth.
type Link = simnet.Link

func (c Config) withDefaults() Config {
	c.Nodes = cmp.Or(c.Nodes, 5)
	c.Regions = cmp.Or(c.Regions, 1)
	c.Slots = cmp.Or(c.Slots, 1)
	if c.Simulated && c.Link == (Link{}) {
		c.Link = Link{Latency: 500 * time.Microsecond, Jitter: 200 * time.Microsecond}
	}
	return c
}

func (c Config) validate() error {
	if c.Nodes < 1 || c.Nodes > MaxNodes {
		return fmt.Errorf("a testnet of %d nodes: the number of nodes must be between 1 and %d", c.Nodes, MaxNodes)
	}
	if c.Regions < 1 || c.Regions > min(c.Nodes, protocol.MaxRegions) || ceilDiv(c.Nodes, c.Regions) > protocol.MaxRegionMembers {
		return fmt.Errorf("a testnet of %d nodes in %d regions: a region must have 1 to %d nodes, and a mesh at most %d regions",
			c.Nodes, c.Regions, protocol.MaxRegionMembers, protocol.MaxRegions)
	}
	if c.Absent[0] {
		return errors.New("node 0 founds a testnet, so it must not be absent")
	}
	if c.Bad < 0 || c.Bad > c.Nodes {
		return fmt.Errorf("a testnet of %d nodes cannot have %d bad nodes", c.Nodes, c.Bad)
	}
	return nil
}

// SpareGC makes the garbage collector run less often if the process is about to run many nodes and
// little else. While a large mesh forms, collection otherwise takes a quarter of the CPU. This
// costs memory, so SpareGC also sets a memory limit below the machine's total. Call restore to undo
// both settings.
func SpareGC(nodes int) (restore func()) {
	const (
		many    = 100 // smaller meshes form quickly anyway, and would double their memory
		percent = 400
		share   = 60 // memory limit, in percent of the machine's memory
	)
	if nodes < many {
		return func() {}
	}
	before, limit := debug.SetGCPercent(percent), debug.SetMemoryLimit(-1)
	if n := machine.Memory() / 100 * share; n > 0 {
		debug.SetMemoryLimit(min(limit, n))
	}
	return func() {
		debug.SetGCPercent(before)
		debug.SetMemoryLimit(limit)
	}
}

// competingNodes returns the number of nodes that compete for real CPU time.
func (t *Net) competingNodes() int {
	if t.cfg.Simulated {
		return 0
	}
	return t.cfg.Nodes
}

// greetInterval returns how long a node waits between its first contacts with members: 1.5 s for
// every 50 nodes beyond the first 50, up to 5 s.
func (t *Net) greetInterval() time.Duration {
	const (
		batch = 50
		each  = 1500 * time.Millisecond
		most  = 5 * time.Second
	)
	return min(most, time.Duration(max(0, t.cfg.Nodes/batch-1))*each)
}

func ceilDiv(a, b int) int { return (a + b - 1) / b }

// Net is a running testnet.
type Net struct {
	cfg          Config
	temp         bool // Close removes cfg.Dir
	subprocesses *subprocess.Pool
	links        *simnet.Net
	cancel       context.CancelFunc
	ctx          context.Context // passed to each node's Run
	events       eventLog
	seen         protocol.Seen

	mu      sync.Mutex
	members []*member
	once    sync.Once
	err     error
}

// Start creates a mesh, joins the other nodes to it, and returns once they all know each other. If
// it fails, it stops the nodes that it started.
func Start(ctx context.Context, cfg Config) (*Net, error) {
	cfg = cfg.withDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	t := &Net{cfg: cfg}
	if err := t.makeDir(); err != nil {
		return nil, err
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.links = simnet.New(simnet.Config{Sockets: !cfg.Simulated, Base: cfg.Link, Seed: cfg.Seed})
	t.subprocesses = subprocess.NewPool(subprocess.Config{Size: runtime.NumCPU(), Dir: filepath.Join(t.cfg.Dir, "guests"), Idle: 5 * time.Second})
	for i := range cfg.Nodes {
		t.members = append(t.members, t.newMember(i))
	}
	if err := t.startAll(ctx); err != nil {
		return nil, errors.Join(err, t.Close())
	}
	return t, nil
}

func (t *Net) makeDir() error {
	if t.cfg.Dir != "" {
		return os.MkdirAll(t.cfg.Dir, 0o700)
	}
	dir, err := os.MkdirTemp("", "meshnode-testnet-")
	if err != nil {
		return fmt.Errorf("creating the testnet's directory: %w", err)
	}
	t.cfg.Dir, t.temp = dir, true
	return nil
}

// startAll starts the founder, then the first node of each region, and then the remaining nodes,
// each invited by the first node of its region.
func (t *Net) startAll(ctx context.Context) error {
	if err := t.start(ctx, 0, ""); err != nil {
		return err
	}
	regions := t.cfg.Regions
	if err := t.startRange(ctx, 1, regions, func(int) int { return 0 }); err != nil {
		return err
	}
	inviter := func(i int) int {
		if t.cfg.Absent[i%regions] {
			return 0
		}
		return i % regions
	}
	if err := t.startRange(ctx, regions, t.cfg.Nodes, inviter); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, convergeTimeout)
	defer cancel()
	return t.Converge(ctx)
}

// startRange starts the nodes in [from, to). Node i is invited by node inviter(i).
func (t *Net) startRange(ctx context.Context, from, to int, inviter func(i int) int) error {
	errs := make([]error, t.cfg.Nodes)
	fanout.Each(startConcurrency, t.members[from:to], func(_ int, m *member) {
		if t.cfg.Absent[m.num] {
			return
		}
		token, err := t.Node(inviter(m.num)).Invite(node.InviteOptions{Roles: t.cfg.Roles[m.num]})
		if err == nil {
			err = t.start(ctx, m.num, token)
		}
		errs[m.num] = err
	})
	return errors.Join(errs...)
}

// Len returns the number of nodes, including dead ones.
func (t *Net) Len() int { return t.cfg.Nodes }

// Node returns node i, counting from 0. After a Restart, it returns a new *node.Node. It returns nil
// for an absent node.
func (t *Net) Node(i int) *node.Node {
	m := t.members[i]
	t.mu.Lock()
	defer t.mu.Unlock()
	return m.node
}

// Index returns the index of the node that has the given ID, or had it before losing its disk. It
// returns Nobody if the ID is unknown.
func (t *Net) Index(id peer.ID) int { return t.events.index(id) }

// Alive returns the indexes of the nodes that have not been killed, including hung ones.
func (t *Net) Alive() []int {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []int
	for i, m := range t.members {
		if m.node != nil && !m.dead {
			out = append(out, i)
		}
	}
	return out
}

// Close stops all nodes, waits for them, and removes the data directory if it is temporary. It may
// be called more than once.
func (t *Net) Close() error {
	t.once.Do(func() {
		t.cancel()
		errs := make([]error, len(t.members))
		// All stop at once, so none announces its departure.
		fanout.Each(len(t.members), t.members, func(i int, m *member) { errs[i] = t.closeMember(m) })
		errs = append(errs, t.links.Close(), t.subprocesses.Close())
		if t.cfg.Simulated {
			time.Sleep(closeGrace)
		}
		if t.temp {
			errs = append(errs, os.RemoveAll(t.cfg.Dir))
		}
		t.err = errors.Join(errs...)
	})
	return t.err
}
