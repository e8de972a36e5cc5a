package meter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxSubmitters bounds the amounts of one answer.
	maxSubmitters = 1 << 13
	// maxAsked bounds the nodes that are asked at once.
	maxAsked = 32
)

var hoursCall = protocol.Call[request, response]{Number: 114, Name: "hours"}

type request struct {
	Since time.Time `cbor:"1,keyasint"`
}

// Bounded implements protocol.Question.
func (request) Bounded() bool { return true }

type response struct {
	protocol.Answerer
	Amounts []Amount    `cbor:"2,keyasint,omitempty"`
	Damaged []time.Time `cbor:"4,keyasint,omitempty"` // the days that Amounts lacks
}

// Bounded implements protocol.Answer.
func (r response) Bounded() bool { return areBounded(r.Amounts) }

func areBounded(amounts []Amount) bool {
	isInvalid := func(a Amount) bool { return !(min(a.CPU, a.GPU) >= 0 && a.CPU+a.GPU < math.MaxInt64) } // also NaN
	return len(amounts) <= maxSubmitters && !slices.ContainsFunc(amounts, isInvalid)
}

// Members is the part of mesh.Mesh that a Reporter needs beyond the cluster.
type Members interface {
	AdmittedSince(time.Time) []api.Admission
	LastName(peer.ID) string
}

// Reporter serves this node's record and its copies of others, and adds up the records of all nodes.
type Reporter struct {
	Cluster *cluster.Cluster
	Members Members
	Meter   *Meter

	copies copies

	sending    lifetime.Turn      // guards the fields below
	sent       map[peer.ID]uint64 // the result of Meter.countEdits at each node's last copy
	finalEdits uint64             // the same at the last final copy
}

// NewReporter returns a Reporter.
func NewReporter(c *cluster.Cluster, members Members, m *Meter) *Reporter {
	return &Reporter{Cluster: c, Members: members, Meter: m, copies: copies{own: m}, sent: map[peer.ID]uint64{}}
}

// Register registers the handlers of its RPCs.
func (r *Reporter) Register() {
	rpc.Handle(r.Cluster.Wire, keepCall, r.keep)
	rpc.Handle(r.Cluster.Wire, copiesCall, func(_ context.Context, _ peer.ID, q *copiesRequest) (*copiesResponse, error) {
		return r.copies.since(q), nil
	})
	rpc.Handle(r.Cluster.Wire, hoursCall, func(_ context.Context, _ peer.ID, q *request) (*response, error) {
		amounts, damaged := r.Meter.Since(q.Since)
		return &response{Amounts: amounts, Damaged: damaged}, nil
	})
}

// Report returns what the nodes of all regions have run since the start of an hour. It fails with api.ErrInput.
func (r *Reporter) Report(ctx context.Context, since time.Time) (api.UsageReport, error) {
	if age := time.Since(since); age < 0 || age > KeepFor {
		return api.UsageReport{}, fmt.Errorf("%w: the start of the period must be within the last %d days", api.ErrInput, KeepFor/day)
	}
	since = since.Truncate(time.Hour).UTC()
	peers, silent := r.Cluster.AllPeers(ctx)
	report := api.UsageReport{Since: since, Rows: []api.UsageRow{}, Missing: []api.MissingNode{}, SilentRegions: append([]string{}, silent...)}
	members := r.Members.AdmittedSince(since)
	nameOf := r.names(peers, members)

	copies := r.latestCopies(ctx, since, peers)
	var mu sync.Mutex
	fanout.Each(maxAsked, r.workers(since, peers, members, copies), func(_ int, w worker) {
		amounts, why := r.ask(ctx, w, since)
		mu.Lock()
		defer mu.Unlock()
		if why != "" {
			report.Missing = append(report.Missing, api.MissingNode{ID: w.id, Name: nameOf(w.id), Reason: why})
		}
		for _, a := range amounts {
			report.Rows = append(report.Rows, api.UsageRow{
				Person: r.Cluster.People().Owner(a.Submitter).Person, Submitter: a.Submitter, SubmitterName: nameOf(a.Submitter),
				Node: w.id, NodeName: nameOf(w.id), CPUHours: a.CPU / time.Hour.Seconds(), GPUHours: a.GPU / time.Hour.Seconds(),
			})
		}
	})
	slices.SortFunc(report.Rows, func(a, b api.UsageRow) int {
		return cmp.Or(cmp.Compare(a.Submitter, b.Submitter), cmp.Compare(a.Node, b.Node))
	})
	slices.SortFunc(report.Missing, func(a, b api.MissingNode) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return report, ctx.Err()
}

// worker is a node that may have run tasks.
type worker struct {
	id     peer.ID
	absent string  // why it cannot be asked, or ""
	copied *copied // the latest copy of its record, or nil
}

// workers returns the nodes that may have run tasks since some time.
func (r *Reporter) workers(since time.Time, peers []api.Peer, members []api.Admission, copies map[peer.ID]*copied) (all []worker) {
	absent := map[peer.ID]string{}
	for id, c := range copies {
		if len(c.Amounts) > 0 { // even if this node has never heard of it
			absent[id] = "offline"
		}
	}
	for _, m := range members {
		switch {
		case m.Removed == nil:
			absent[m.ID] = "offline"
		case m.Removed.At.After(since):
			absent[m.ID] = "removed"
		}
	}
	for _, p := range peers {
		switch {
		case p.Live():
			absent[p.ID] = ""
		case absent[p.ID] == "":
			absent[p.ID] = "offline"
		}
	}

	for id, why := range absent {
		if roles := r.Cluster.PastRoles(id); len(roles) == 0 || slices.Contains(roles, protocol.RoleWork) {
			all = append(all, worker{id, why, copies[id]})
		}
	}
	return all
}

// ask returns a worker's amounts, and why some or all are missing.
func (r *Reporter) ask(ctx context.Context, w worker, since time.Time) (_ []Amount, why string) {
	if w.absent != "" {
		return w.copied.replace(w.absent)
	}
	a, err := rpc.Ask(ctx, r.Cluster.Wire, w.id, hoursCall, &request{Since: since}, rpc.CallWait)
	if remote := rpc.RemoteError(""); errors.As(err, &remote) {
		return w.copied.replace(string(remote))
	}
	if err != nil {
		return w.copied.replace("did not answer")
	}
	return a.Amounts, damageText(a.Damaged)
}

// damageText says which days a record lacks, or is "".
func damageText(days []time.Time) string {
	if len(days) == 0 {
		return ""
	}
	return fmt.Sprintf("its record is damaged for %d of the days, such as %s", len(days), days[0].UTC().Format(time.DateOnly))
}

// names returns a function that returns the last known name of a node, or "".
func (r *Reporter) names(peers []api.Peer, members []api.Admission) func(peer.ID) string {
	names := map[peer.ID]string{}
	for _, m := range members {
		if m.Removed != nil {
			names[m.ID] = m.Removed.Name
		}
	}
	for _, p := range peers {
		names[p.ID] = cmp.Or(p.Name, names[p.ID])
	}
	return func(id peer.ID) string {
		if names[id] == "" {
			names[id] = r.Members.LastName(id)
		}
		return names[id]
	}
}
