package client

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/protocol"
)

// finder asks the nodes that may know a job for its state, and answers the same question for others. It
// is safe for concurrent use.
//
// It remembers the regions of at most maxRemoteJobs jobs. They are only hints: without one, a lookup
// asks more nodes and finds the same job.
type finder struct {
	cluster *cluster.Cluster
	local   Local
	log     *slog.Logger
	seen    seenContests

	mu      sync.Mutex
	regions map[protocol.CID]string // of remote jobs that were queried here
}

// coordinators returns the nodes that should coordinate a job.
func (f *finder) coordinators(region string, job protocol.CID) []peer.ID {
	return f.cluster.PortableCoordinators().Stewards(job, protocol.DefaultCopies, f.cluster.StoringIn(region))
}

// coordinatorsOf is like coordinators, but puts the live submitter of an early job first.
func (f *finder) coordinatorsOf(s protocol.JobState) []peer.ID {
	ranked := f.coordinators(s.Region, s.Job)
	switch {
	case f.leads(&s):
		return []peer.ID{s.Submitter}
	case !s.Early || !slices.Contains(f.cluster.Alive(), s.Submitter):
		return ranked
	}
	return append([]peer.ID{s.Submitter}, slices.DeleteFunc(ranked, func(id peer.ID) bool { return id == s.Submitter })...)
}

// leads reports whether this node is the only one that may run a job. The others then know nothing
// more about it, and asking them would take long on a busy link.
func (f *finder) leads(s *protocol.JobState) bool {
	return s != nil && s.Uncommitted && s.Submitter == f.cluster.ID()
}

// regionOf returns a job's region, or "" for the local region if it is unknown.
func (f *finder) regionOf(job protocol.CID) string {
	if region, known := f.local.Home(job); known {
		return region
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.regions[job]
}

// askCoordinators returns nil if the job's coordinators in a region do not know it.
func (f *finder) askCoordinators(ctx context.Context, region string, job protocol.CID) *protocol.JobState {
	if err := f.cluster.LearnRegion(ctx, region); err != nil {
		return nil
	}
	local, asked := f.local.State(ctx, job), f.coordinators(region, job)
	if f.leads(local) {
		return local
	}
	s, _ := f.ask(ctx, asked, job, coordinatorsWait)
	if s != nil && local != nil && mayBeVoid(s) { // this node may have followed the job on the other side
		s = merge(s, local)
	}
	if s == nil || !s.Early {
		return s
	}
	// The submitter of an early job coordinates it too.
	if !slices.Contains(asked, s.Submitter) && slices.Contains(f.cluster.Alive(), s.Submitter) {
		if first, _ := f.ask(ctx, []peer.ID{s.Submitter}, job, coordinatorsWait); first != nil {
			s = merge(first, s)
		}
	}
	return s
}

// askRegions asks the other regions for a job, and remembers which one has it.
func (f *finder) askRegions(ctx context.Context, job protocol.CID) *protocol.JobState {
	var best *protocol.JobState
	for _, a := range cluster.AskRegions(ctx, f.cluster, protocol.StatusCall, &protocol.JobRef{Job: job, Wide: true}) {
		if a.Status != nil && a.Status.Job == job {
			best = merge(best, a.Status)
		}
	}
	if best == nil || f.cluster.IsLocal(best.Region) || protocol.CheckRegion(best.Region) != nil {
		return best
	}
	f.mu.Lock()
	if f.regions == nil || len(f.regions) >= maxRemoteJobs {
		f.regions = map[protocol.CID]string{}
	}
	f.regions[job] = best.Region
	f.mu.Unlock()
	if err := f.cluster.LearnRegion(ctx, best.Region); err != nil {
		f.log.Debug("failed to reach a job's region", "job", job, "region", best.Region, "error", err)
	}
	return best
}

// ask returns the merged state of a job on some nodes, or nil, and the number that responded.
func (f *finder) ask(ctx context.Context, nodes []peer.ID, job protocol.CID, wait time.Duration) (best *protocol.JobState, answered int) {
	knows := func(a *protocol.StatusAnswer) bool { return a.Status != nil && a.Status.Job == job }
	suffices := func(a *protocol.StatusAnswer) bool { return knows(a) && !mayBeBehind(a.Status) }
	answers := cluster.AskAll(ctx, f.cluster, nodes, protocol.StatusCall, &protocol.JobRef{Job: job}, wait, suffices)
	for _, a := range answers {
		if knows(a) {
			best = merge(best, a.Status)
		}
	}
	if best != nil {
		best = f.seen.join(*best)
	}
	return best, len(answers)
}

// mayBeBehind reports whether a view is worth comparing with those of slower nodes.
func mayBeBehind(s *protocol.JobState) bool { return mayBeVoid(s) || mayLackEnd(s) || lacksReceipts(s) }

// mayLackEnd reports whether a view may be that of a node which has learned of a job's removal, but not of its end.
func mayLackEnd(s *protocol.JobState) bool { return s.Removal != nil && !Succeeded(s) }

// serveStatus returns this node's view of a job, or for a node of another region that of the region.
func (f *finder) serveStatus(ctx context.Context, from peer.ID, q *protocol.JobRef) (*protocol.StatusAnswer, error) {
	if q.Ended != nil {
		compared, err := f.local.Compare(ctx, from, q.Ended.Jobs)
		return &protocol.StatusAnswer{Compared: compared}, err
	}
	f.local.AwaitMilestone(ctx, q.Job, q.UntilResult, q.Patience)
	if !q.Wide {
		return &protocol.StatusAnswer{Status: f.local.State(ctx, q.Job)}, nil
	}
	s := f.askCoordinators(ctx, "", q.Job)
	if s == nil {
		s, _ = f.ask(ctx, f.cluster.Alive(), q.Job, cluster.BroadcastWait)
	}
	return &protocol.StatusAnswer{Status: s}, nil
}

// lacksReceipts reports whether a view is that of a node which has learned of a job's result before all its receipts.
func lacksReceipts(s *protocol.JobState) bool {
	return s.State == protocol.StateFinal && s.Done < s.Total
}
