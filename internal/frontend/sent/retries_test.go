package sent

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// history is a node of the member "me" that knows some jobs, oldest first.
type history []api.JobStatus

func (history) Status(context.Context) (api.Status, error) { return api.Status{ID: "me"}, nil }

func (h history) JobStatus(context.Context, protocol.CID) (api.JobStatus, error) { return h[0], nil }

func (h history) FindJobs(_ context.Context, q api.JobQuery) (api.JobList, error) {
	jobs := slices.DeleteFunc(slices.Clone(h), func(st api.JobStatus) bool { return st.RetryOf != q.RetryOf })
	slices.Reverse(jobs)
	return api.JobList{Jobs: jobs}, nil
}

func TestRetryContinuesTheLatestRetry(t *testing.T) {
	for _, c := range []struct {
		retries string // NAME:RETRIED:SUBMITTER:STATE, oldest first; the job a is the owner's
		want    string
		err     error
	}{
		{"", "a", nil},
		{"b:a:me:failed", "b", nil},
		{"b:a:me:failed c:b:owner:cancelled", "c", nil},
		{"b:a:me:failed c:a:me:failed", "c", nil},
		{"b:a:me:failed c:a:me:failed d:b:me:failed", "d", nil},
		{"b:a:me:failed c:b:me:failed d:a:me:failed", "d", nil},
		{"b:a:stranger:failed c:x:me:failed", "a", nil},
		{"b:a:me:failed c:b:me:running", "c", api.ErrNotFinished},
		{"b:a:me:final", "b", api.ErrInput},
	} {
		var h history
		for i, job := range strings.Fields("a::owner:failed " + c.retries) {
			fields := strings.Split(job, ":")
			h = append(h, api.JobStatus{
				Job: protocol.CID(fields[0]), Name: fields[0], RetryOf: protocol.CID(fields[1]), Submitter: peer.ID(fields[2]),
				State: protocol.State(fields[3]), Commands: true, Started: new(time.Unix(int64(i), 0)),
			})
		}
		if got, err := ToRetry(t.Context(), h, "a"); got.Name != c.want || !errors.Is(err, c.err) {
			t.Errorf("after %q: got %s, %v; want %s, %v", c.retries, got.Name, err, c.want, c.err)
		}
	}
}
