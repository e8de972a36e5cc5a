package client

import (
	"cmp"
	"context"
	"iter"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/protocol"
)

// Pages yields all jobs of this region that a filter selects, newest first, a few hundred at a time. It reads no page
// before the caller asks for it. It ends with api.ErrUnreachable if so many nodes are missing that a job may be too.
func (c *Client) Pages(ctx context.Context, filter protocol.JobFilter) iter.Seq2[[]protocol.JobState, error] {
	return func(yield func([]protocol.JobState, error) bool) {
		if err := c.local.AwaitResumed(ctx); err != nil {
			yield(nil, err)
			return
		}

		region, seen := c.lister.region(ctx), map[protocol.CID]bool{}
		for !region.done {
			s := &scan{query: jobquery.Query{Filter: filter, Limit: protocol.MaxJobsListed - 1}, after: region.horizon, sources: []*jobSource{region}}
			s.run()

			var page []protocol.JobState
			for _, st := range s.found.sorted() {
				if st.Removal == nil && !seen[st.Job] { // nodes may differ on a job's start
					seen[st.Job] = true
					page = append(page, *st)
				}
			}
			if !yield(page, nil) {
				return
			}
		}
		list := api.JobList{Offline: len(c.offline()), Silent: region.missed.silent, MissingBefore: region.missed.before}
		if err := cmp.Or(ctx.Err(), c.group.Err(), jobquery.CheckWhole(list)); err != nil {
			yield(nil, err)
		}
	}
}
