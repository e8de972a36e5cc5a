package client

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

// maxListBytes bounds one page of jobs, each of which may have a long error.
const maxListBytes = protocol.MaxMessage / 2

// List returns the jobs in all regions that a query selects, newest first.
func (c *Client) List(ctx context.Context, q jobquery.Query) (api.JobList, error) {
	list, _, err := c.ListWithRemoved(ctx, q)
	return list, err
}

// ListWithRemoved is like List, and also returns the removed jobs that it has passed over.
func (c *Client) ListWithRemoved(ctx context.Context, q jobquery.Query) (list api.JobList, removed []api.JobStatus, err error) {
	if err := c.local.AwaitResumed(ctx); err != nil {
		return api.JobList{}, nil, err
	}
	if q.Person != "" {
		if q.Filter.Submitters = c.cluster.People().Machines(q.Person); len(q.Filter.Submitters) == 0 {
			return api.JobList{Jobs: []api.JobStatus{}, Filtered: true}, nil, nil
		}
	}
	newest := c.lister.find(ctx, q, &list)
	mayBeOpen := q.Filter.Phases == 0 || q.Filter.Phases&protocol.PhaseOpen != 0
	wantsAllOpen := q.AllOpen || q.Limit == 0 // a list of all jobs has more only if it was cut
	if wantsAllOpen && mayBeOpen && newest.hasMore() {
		c.addOpen(ctx, q, newest.found, &list)
	}

	list.Jobs = make([]api.JobStatus, 0, len(newest.found))
	for _, st := range newest.found.sorted() {
		if st.Removal == nil {
			list.Jobs = append(list.Jobs, c.describe(*st))
		} else {
			removed = append(removed, c.describe(*st))
		}
	}
	list.Older = max(0, newest.total()-len(list.Jobs))
	list.Offline = len(c.offline())
	q.Apply(&list)
	return list, removed, ctx.Err()
}

// addOpen adds the open jobs that a query selects to found. It records in list what it has missed or skipped.
func (c *Client) addOpen(ctx context.Context, q jobquery.Query, found jobSet, list *api.JobList) {
	q.Filter.Phases = protocol.PhaseOpen
	q.Limit = 0
	asked := q.Filter
	if q.SkipBacklog || list.Cut { // a backlog would only fill another list
		q.Filter.SkipBacklog = true
	}
	for _, st := range c.lister.find(ctx, q, list).found {
		found.add(st)
	}
	if q.Filter.SkipBacklog == asked.SkipBacklog {
		return
	}

	listed := 0
	for _, st := range found {
		if !st.State.Ended() {
			listed++
		}
	}
	list.Backlog = max(0, c.lister.count(ctx, asked)-listed)
}

// lister gathers pages of jobs from the nodes of all regions, and serves this node's pages. It keeps no
// state but the log of changes, and each page that it serves fits in one message.
type lister struct {
	changes changeLog
	cluster *cluster.Cluster
	local   Local
	group   *lifetime.Group
	started time.Time // a member that this node has never seen went offline before then
}

// find scans all regions, and records in list what the scan has missed.
func (l *lister) find(ctx context.Context, q jobquery.Query, list *api.JobList) *scan {
	here, elsewhere := l.region(ctx), l.otherRegions(ctx)
	s := &scan{query: q, sources: []*jobSource{here, elsewhere}}
	if !s.run() {
		list.Cut = true
	}
	list.Silent = max(list.Silent, here.missed.silent)
	list.SilentRegions = max(list.SilentRegions, elsewhere.missed.silent)

	all := gaps{before: list.MissingBefore}
	all.add(here.missed)
	all.add(elsewhere.missed)
	list.MissingBefore = all.before
	return s
}

// count returns the most jobs that a filter selects on any node of this region.
func (l *lister) count(ctx context.Context, filter protocol.JobFilter) int {
	here := l.region(ctx)
	here.next(filter, 1)
	return here.total
}

// Stalled returns the jobs of this region in which nothing runs, and its services and schedules. It asks
// only connected members, and reports whether all that may coordinate a job have answered.
func (c *Client) Stalled(ctx context.Context) (jobs []protocol.JobState, complete bool) {
	ctx = network.WithNoDial(ctx, "listing stalled jobs")
	set := jobSet{}
	asked := slices.DeleteFunc(slices.Clone(c.cluster.Alive()), func(id peer.ID) bool { return !c.cluster.HasRole(id, protocol.RoleStore) })
	never := func(*protocol.JobsAnswer) bool { return false }
	answers := cluster.AskAll(ctx, c.cluster, asked, protocol.JobsCall, &protocol.JobList{Idle: true}, rpc.CallWait, never)
	for _, a := range answers {
		for _, st := range a.Jobs {
			set.add(&st)
		}
	}
	for _, st := range set.sorted() {
		waitsOrLapses := st.Waiting != "" || !st.Lapses.IsZero()
		if waitsOrLapses && !st.State.Ended() {
			jobs = append(jobs, *st)
		}
	}
	return jobs, len(answers) == len(asked)
}

// serveList returns one page of this node's jobs, or for a node of another region those of the region.
func (l *lister) serveList(ctx context.Context, _ peer.ID, asked *protocol.JobList) (*protocol.JobsAnswer, error) {
	q := *asked
	q.Limit = min(cmp.Or(q.Limit, protocol.MaxJobsListed), protocol.MaxJobsListed)
	var jobs []protocol.JobState
	var more int
	var missed gaps
	switch {
	case q.Idle:
		jobs = l.local.Stalled(ctx)
		jobs = jobs[min(q.From, len(jobs)):]
	case q.Wide:
		jobs, more, missed = l.listRegion(ctx, &q)
	default:
		jobs, more = l.local.List(ctx, &q)
	}

	page := fit(jobs[:min(q.Limit, len(jobs))])
	more += len(jobs) - len(page)
	a := &protocol.JobsAnswer{Jobs: page, More: more, Filtered: !q.Idle, MissingBefore: missed.before}
	return a, ctx.Err() // a timeout leaves the page empty
}

// listRegion is like Local.List for the whole region, but may return more than a page.
func (l *lister) listRegion(ctx context.Context, q *protocol.JobList) (jobs []protocol.JobState, more int, missed gaps) {
	here := l.region(ctx)
	s := &scan{query: jobquery.Query{Filter: *q.Selection(), Limit: q.Limit}, after: q.After, sources: []*jobSource{here}}
	skip := 0
	if q.After == nil {
		skip = min(q.From, maxListed)
	}
	s.query.Limit += skip
	s.run()

	found := s.found.sorted()
	for _, st := range found[min(skip, len(found)):] {
		jobs = append(jobs, *st)
	}
	return jobs, s.total() - s.live, here.missed
}

// fit returns as many of the jobs as fit in one response.
func fit(jobs []protocol.JobState) []protocol.JobState {
	size := 0
	for i := range jobs {
		jobs[i].Require = protocol.Require{} // up to 64 labels, which lists do not show
		if size += len(protocol.Encode(jobs[i])); size > maxListBytes {
			return jobs[:i]
		}
	}
	return jobs
}
