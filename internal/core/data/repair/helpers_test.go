package repair

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/pins"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/data/replica/replicatest"
	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// region runs the services of this package on several nodes. It also stands in for their
// dependencies: the jobs and the replicated entries, which all nodes see alike, and an idle worker.
type region struct {
	*clustertest.Mesh
	t     *testing.T
	nodes []*node

	mu       sync.Mutex
	entries  map[string]*protocol.Entry
	listErr  error
	jobs     map[protocol.CID]job
	sent     []protocol.CID       // the arguments of SendLedger
	current  map[protocol.CID]job // what CatchUp learns
	onItems  func(*job)           // changes a job before Items reads it
	handAll  func(context.Context) error
	departed bool
	stranded int

	checkpoints checkpoints
}

// removedJob is a job for which no node takes a copy.
var removedJob = cidOf("removed")

type job struct {
	needed   []scheduler.Item
	obsolete []protocol.CID
}

type node struct {
	*replicatest.Node
	loop      *Loop
	pending   *Pending
	collector *Collector
	drainer   *Drainer
}

func (r *region) HandOver(context.Context) (int, error) { return r.stranded, nil }

// checkpoints fails to hand over the records of one job if err is set.
type checkpoints struct {
	err    error
	calls  []bool // the arguments of HandOver
	roots  []protocol.CID
	pruned bool
}

func (c *checkpoints) Prune(context.Context) { c.pruned = true }

func (c *checkpoints) IsCheckpoint(_ context.Context, root protocol.CID) bool {
	return slices.Contains(c.roots, root)
}

func (c *checkpoints) HandOver(_ context.Context, makeCopies bool) (int, error) {
	c.calls = append(c.calls, makeCopies)
	if c.err != nil {
		return 1, c.err
	}
	return 0, nil
}

func start(t *testing.T, size int) *region { return startLab(t, size, 0) }

// startLab starts some stationary nodes, followed by some portable ones.
func startLab(t *testing.T, servers, laptops int) *region {
	size, portable := servers+laptops, map[int]bool{}
	for i := servers; i < size; i++ {
		portable[i] = true
	}
	r := &region{
		t: t, nodes: make([]*node, size), entries: map[string]*protocol.Entry{}, jobs: map[protocol.CID]job{},
		handAll: func(context.Context) error { return nil },
	}
	r.Mesh = clustertest.New(t, clustertest.Config{Members: size, Portable: portable, Setup: func(m *clustertest.Member) {
		n := &node{Node: replicatest.Open(t, m), pending: NewPending()}
		cfg := Config{
			Cluster: m.Cluster, Store: n.Store, Replicas: n.Replicas, Entries: r, Jobs: r, Pending: n.pending, Group: m.Group, Logger: m.Logger,
			Scale: func(d time.Duration) time.Duration { return d },
		}
		n.loop = NewLoop(cfg)
		n.collector = NewCollector(CollectorConfig{
			Config: cfg, Retention: idle{}, Pins: idle{}, Named: func(context.Context) ([]protocol.CID, error) { return nil, nil },
		})
		server := replica.NewServer(n.Replicas, ledgers{r: r}, func() *protocol.Short { return nil }, func(context.Context) bool { return false })
		n.drainer = NewDrainer(DrainConfig{
			Loop: n.loop, Worker: worker{r}, Submitter: noEarlyJobs{}, Quiesce: server.Quiesce, Leave: func() { r.departed = true },
			Processes: func() int { return 0 }, Registers: r, Keys: noKeys{}, Checkpoints: &r.checkpoints,
			HandKeys: func(context.Context) (*api.BlockedJobs, error) { return nil, nil }, HandUsage: func(context.Context, bool) {},
		})
		m.Run(n.loop.Run)
		m.Run(m.Cluster.BeginRanking)
		r.nodes[m.Index] = n
	}})
	time.Sleep(2 * minWarmUp)
	return r
}

// noKeys is a node that is no voter.
type noKeys struct{}

func (noKeys) Count() (int, error)            { return 0, nil }
func (noKeys) HandOver(context.Context) error { return nil }
func (noKeys) Resume()                        {}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func cidOf(text string) protocol.CID { return protocol.NewCID(protocol.CodecRaw, []byte(text)) }

// ranked returns the nodes in the order in which they get copies of pinned content.
func (r *region) ranked(root protocol.CID) (out []*node) {
	for _, id := range scheduler.Rank(replica.PinKey(root), r.nodes[0].Cluster.Storing()) {
		out = append(out, r.nodes[slices.IndexFunc(r.nodes, func(n *node) bool { return n.ID == id })])
	}
	return out
}

// pin writes a pin that the given nodes store, or its tombstone if copies is 0.
func (r *region) pin(root protocol.CID, copies int, storing ...*node) {
	r.t.Helper()
	pin, writer := pins.Pin{CID: root, Copies: copies}, r.nodes[0]
	e := &protocol.Entry{EntryName: pin.Name(), Deleted: copies == 0, Stamp: protocol.Stamp{At: time.Now().UnixMicro(), By: writer.ID}}
	if !e.Deleted {
		e.Value = pin.Encode()
	}
	signed, err := protocol.SignEntry(e, writer.Cluster.Key())
	must(r.t, err)
	for _, n := range storing {
		_, err := n.Store.Entries().Merge(signed, e)
		must(r.t, err)
		n.loop.PinsChanged(e.Bucket())
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.entries[e.Key] = e
}

// addJob adds a job without a ledger. Every node is told that its data has the given copies.
func (r *region) addJob(name string, copies int, j job) protocol.CID {
	id := cidOf(name)
	r.mu.Lock()
	r.jobs[id] = j
	r.mu.Unlock()
	for _, n := range r.nodes {
		g := scheduler.RepairGroup{Key: string(id), Copies: copies, Since: time.Now()}
		for _, item := range j.needed {
			if item.Primary {
				g.Want = item.Copies
			}
		}
		n.loop.Track(g)
	}
	return id
}

func (r *region) wantCopies(when string, root protocol.CID, want int) {
	r.t.Helper()
	if got := replicatest.Copies(r.nodes, root); got != want {
		r.t.Errorf("%s: %d copies, want %d", when, got, want)
	}
}

func (r *region) Each(f func(protocol.CID, []scheduler.Item)) error {
	jobs, err := r.Bulky()
	for _, job := range jobs {
		f(job, nil)
	}
	return err
}

func (r *region) Bulky() ([]protocol.CID, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Keys(r.jobs)), nil
}

func (r *region) Items(_ context.Context, id protocol.CID) ([]scheduler.Item, []protocol.CID, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if j, known := r.jobs[id]; known && r.onItems != nil {
		r.onItems(&j)
		r.jobs[id] = j
	}
	return slices.Clone(r.jobs[id].needed), r.jobs[id].obsolete, nil
}

func (r *region) CatchUp(_ context.Context, id protocol.CID) (isRemoved bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if j, changed := r.current[id]; changed {
		r.jobs[id] = j
	}
	return id == removedJob
}

func (r *region) List(_ context.Context, _ protocol.Space, prefix string) (map[string]*protocol.Entry, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.listErr != nil {
		return nil, r.listErr
	}
	out := maps.Clone(r.entries)
	maps.DeleteFunc(out, func(key string, _ *protocol.Entry) bool { return !strings.HasPrefix(key, prefix) })
	return out, nil
}

func (r *region) Receipts(context.Context, protocol.CID) replica.Receipts { return nil }
func (r *region) SyncLedger(context.Context, protocol.CID)                {}
func (r *region) Count() int                                              { return 0 }
func (r *region) Changes() uint64                                         { return 0 }
func (r *region) HandAll(ctx context.Context) error                       { return r.handAll(ctx) }

// ledgers has the receipts of the results that a job currently needs.
type ledgers struct {
	replicatest.NoLedgers
	r *region
}

func (l ledgers) CheckReceipts(ctx context.Context, from peer.ID, q *protocol.Hold) (func() error, error) {
	if q.For == removedJob {
		return nil, errors.New("the job was removed")
	}
	return l.NoLedgers.CheckReceipts(ctx, from, q)
}

func (l ledgers) Vouched(_ context.Context, id protocol.CID, _ []protocol.CID) map[protocol.CID]bool {
	l.r.mu.Lock()
	defer l.r.mu.Unlock()
	vouched := map[protocol.CID]bool{}
	for _, item := range l.r.current[id].needed {
		vouched[item.Root] = false
	}
	return vouched
}

// worker has no tasks.
type worker struct{ r *region }

func (worker) Drain(context.Context, bool) error         { return nil }
func (worker) Undrain(context.Context) error             { return nil }
func (worker) Backlog(context.Context) (int, int, error) { return 0, 0, nil }

func (worker) NameHeirs(context.Context) error                                 { return nil }
func (worker) HandOverJobs(context.Context, bool, func(int, int)) (int, error) { return 0, nil }

func (w worker) SendLedger(_ context.Context, id protocol.CID) error {
	w.r.sent = append(w.r.sent, id)
	return nil
}

// idle keeps nothing for jobs, and has no legacy content and no expiring pins.
type idle struct{}

func (idle) Release(context.Context, bool)                           {}
func (idle) ReleaseRest(context.Context)                             {}
func (idle) Keep(context.Context, protocol.CID, *storage.Kept) error { return nil }
func (idle) MarkIntermediate(context.Context, map[protocol.CID]bool) {}
func (idle) AdoptLegacy(context.Context) error                       { return nil }
func (idle) ExpirePins(context.Context) error                        { return nil }

func (idle) ProtectLegacy(context.Context, func(context.Context, map[protocol.CID]bool)) error {
	return nil
}

// noEarlyJobs is a Submitter without early jobs.
type noEarlyJobs struct{}

func (noEarlyJobs) DetachAll(context.Context)         {}
func (noEarlyJobs) CommitAll(context.Context) []error { return nil }
