package top

import (
	"context"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/protocol"
)

func TestNewerJobsDoNotHideARecentFailure(t *testing.T) {
	now := time.Unix(1e9, 0)
	find := func(_ context.Context, query api.JobQuery) (api.JobList, error) {
		list := api.JobList{Jobs: []api.JobStatus{
			{Job: "newest", State: protocol.StateFailed, Finished: &now},
			{Job: "second", State: protocol.StateFinal, Finished: &now},
			{Job: "third", State: protocol.StateFinal, Finished: &now},
			{Job: "past", State: protocol.StateFailed, Finished: new(now.Add(-2 * failureShown))},
			{Job: "long", State: protocol.StateFinal, CommandsFailed: 1, Finished: &now},
		}}
		q, err := jobquery.Parse(query)
		q.Apply(&list)
		return list, err
	}
	list, err := listJobs(t.Context(), find, 2, now)
	if err != nil || len(list.Jobs) != 3 || list.Jobs[2].Job != "long" || list.Older != 2 {
		t.Errorf("got %d jobs and %d older ones, %v", len(list.Jobs), list.Older, err)
	}
}
