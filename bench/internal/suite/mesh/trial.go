package mesh

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/stats"
	"github.com/meshnode/meshnode/bench/internal/suite"
	"github.com/meshnode/meshnode/node"
)

// The targets.
const (
	detectKillNear = 0.5  // seconds: connections close, and a redial fails
	detectAll      = 6.0  // seconds, p99: the failure detector
	hangAll        = 30.0 // seconds, p99, for a node that hangs while the mesh is idle
	backWithin     = 10.0 // seconds, after a hang or a cut

	idleBytes  = 15_000.0 // bytes per second received by one of 50 nodes
	idleCPU    = 1.0      // percent of a core per node
	processRSS = 600.0    // MiB for rssNodes nodes
	rssNodes   = 50
	extraConns = 32   // connections per node beyond the size of its region
	missedFor  = 10.0 // seconds that a live node may be missing from a view during churn
)

const (
	// timeoutMargin is added to the durations in the flags to allow for startup and for queries on a
	// busy machine. Virtual time does not count against the timeout.
	timeoutMargin = 10 * time.Minute
	// maxConcurrentReads limits how many nodes are queried at once.
	maxConcurrentReads = 4
	// pollInterval is the time between two reads of all views, after the initial pause.
	pollInterval = 500 * time.Millisecond
	// settleTimeout is how long to wait for a change before counting it as missed.
	settleTimeout = 30 * time.Second
)

// trial is one run of one case.
type trial struct {
	*suite.Trial
	options
	scenario
	mesh *cluster.Cluster // nil unless the case has started processes
}

// runTrial runs one case on a new mesh.
func runTrial(t *suite.Trial, o options, s scenario) {
	t.Detail = s.nodes
	t.Note = fmt.Sprint(s.nodes, " nodes")
	timeout := o.settle + o.idle + o.busy + o.churn + o.away + time.Duration(o.history)*historyTime + timeoutMargin
	if s.name == "backlog" {
		timeout += o.idle + time.Duration(o.calls)*backlogTime + backlogWaits
	}
	t.Timeout(timeout)
	if s.networked {
		o.net = cluster.InNamespaces
	}
	s.measure(&trial{Trial: t, options: o, scenario: s})
}

// start starts the processes and lets them settle. It returns the seconds until all were up.
func (t *trial) start(cfg cluster.Config) (seconds float64) {
	cfg.Nodes, cfg.Net = t.nodes, t.net
	cfg.Hosts = cmp.Or(cfg.Hosts, min(t.nodes, cluster.MaxHosts))
	t.mesh, seconds = t.Start(cfg)
	t.Add("all up after", "s", seconds)
	t.Sleep(t.settle)
	return seconds
}

// samples are times in seconds.
type samples []float64

func (s *samples) add(d time.Duration) { *s = append(*s, d.Seconds()) }

// percentile returns the pth percentile. It sorts s in place.
func (s samples) percentile(p int) float64 {
	slices.Sort(s)
	return stats.Percentile(s, p)
}

// view is one node's membership list.
type view struct {
	of    *cluster.Member // nil for a node in this process
	peers map[peer.ID]node.Peer
}

func newView(of *cluster.Member, peers []node.Peer) view {
	v := view{of, map[peer.ID]node.Peer{}}
	for _, p := range peers {
		v.peers[p.ID] = p
	}
	return v
}

func readView(ctx context.Context, m *cluster.Member) (view, error) {
	peers, err := m.Client.Peers(ctx)
	if err != nil {
		err = fmt.Errorf("asking node %d for its peers: %w", m.Index, err)
	}
	return newView(m, peers), err
}

// alive reports whether the view lists p as alive.
func (v view) alive(p peer.ID) bool { return v.peers[p].Live() }

// missing counts the members that the view does not list as alive.
func (v view) missing(members []*cluster.Member) int {
	return len(slices.DeleteFunc(slices.Clone(members), func(m *cluster.Member) bool { return v.alive(m.ID) }))
}

// conns returns the number of the node's connections.
func (v view) conns() (n int) {
	for _, p := range v.peers {
		n += p.Conns
	}
	return n
}

// views returns the views of the given nodes.
func (t *trial) views(members []*cluster.Member) []view {
	views := make([]view, len(members))
	var g errgroup.Group
	g.SetLimit(maxConcurrentReads)
	for i, m := range members {
		g.Go(func() (err error) {
			views[i], err = readView(t.Context(), m)
			return err
		})
	}
	t.Must(g.Wait())
	return views
}

// awaitViews polls the views until none is pending or settleTimeout expires, and returns the last
// ones. It pauses before the first read, so that queries do not disturb the measurement.
func (t *trial) awaitViews(members []*cluster.Member, pending func(view) bool) []view {
	end := time.Now().Add(max(settleTimeout, 2*t.pause))
	for t.Sleep(t.pause); ; t.Sleep(pollInterval) {
		if views := t.views(members); !slices.ContainsFunc(views, pending) || time.Now().After(end) {
			return views
		}
	}
}

// recordConns records the nodes' connection counts.
func (t *trial) recordConns(views []view) {
	sum, most, regions := 0, 0, max(1, t.regions)
	for _, v := range views {
		sum, most = sum+v.conns(), max(most, v.conns())
	}
	t.Add("connections of a node, mean", "", float64(sum)/float64(t.nodes))
	t.Count("connections of a node, most", most).AtMost(float64((t.nodes+regions-1)/regions + extraConns))
}
