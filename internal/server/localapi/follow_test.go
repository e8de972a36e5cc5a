package localapi

import (
	"errors"
	"reflect"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/server/localapi/localtest"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// TestFollow checks that completed tasks arrive in order with their content, followed by the job's
// status, and that errors from both sides are returned.
func TestFollow(t *testing.T) {
	n, c := pair(t)
	worker := n.State.ID
	want := []api.TaskDone{{Task: "0/1", Index: 1, Worker: worker, Size: 2, Content: []byte("a\x00")}, {Task: "0/0", Worker: worker, Failed: "lost"}}
	n.Dones, n.Seen = want, []api.JobStatus{{Job: localtest.Job(), State: protocol.StateFinal, Submitter: worker}}
	var got []api.TaskDone
	st, err := c.Follow(t.Context(), localtest.Job(), "each", func(d api.TaskDone) error {
		got = append(got, d)
		return nil
	})
	if err != nil || st.State != protocol.StateFinal || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %+v, %v", got, st, err)
	}
	enough := errors.New("enough")
	if _, err := c.Follow(t.Context(), localtest.Job(), "each", func(api.TaskDone) error { return enough }); !errors.Is(err, enough) {
		t.Errorf("an error of the caller became %v", err)
	}
	n.Fail("Follow", api.ErrInput)
	if _, err := c.Follow(t.Context(), localtest.Job(), "each", func(api.TaskDone) error { return nil }); !errors.Is(err, api.ErrInput) {
		t.Errorf("an error of the node became %v", err)
	}
	if err := route.Stop.Call(t.Context(), c, localtest.Job()); err != nil {
		t.Error(err)
	}
	other := protocol.NewCID(protocol.CodecRaw, []byte("other"))
	if err := route.Stop.Call(t.Context(), c, other); !errors.Is(err, api.ErrUnknownJob) {
		t.Errorf("stopping an unknown job: %v", err)
	}
}
