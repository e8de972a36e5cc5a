package overview

import (
	"slices"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

func cid(text string) protocol.CID { return protocol.NewCID(protocol.CodecDagCBOR, []byte(text)) }

func TestWaitsAsPlanned(t *testing.T) {
	for _, c := range []struct {
		cause   protocol.Cause
		waiting string
		want    bool
	}{
		{protocol.CauseDependency, "any words", true},
		{protocol.CauseStartTime, "any words", true},
		{protocol.CauseDependency, "", false}, // the job has failed
		{protocol.CauseOther, "it waits for job x, which no live node knows", false},
	} {
		if got := WaitsAsPlanned(c.cause, c.waiting); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestWithoutJobIDs(t *testing.T) {
	id := cid("a").String()
	got := WithoutJobIDs("job " + id + ` waits for job ` + id + ` ("a \"b\"") to finish`)
	if want := "job ..." + id[len(id)-8:] + ` waits for "a \"b\"" to finish`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestForwards(t *testing.T) {
	jobs := []api.JobStatus{
		{Job: cid("theirs"), Name: "lab", Submitter: "other"},
		{Job: cid("ended"), Name: "lab", Submitter: "me", State: protocol.StateFinal},
		{Job: cid("lab"), Name: "lab", Submitter: "me"},
		{Job: cid("older"), Name: "lab", Submitter: "me"},
		{Job: cid("array"), Name: "a; b", Submitter: "me", Parts: 4},
		{Job: cid("api"), Name: "api", Submitter: "me", Service: &api.ServiceStatus{}},
		{Job: cid("idle"), Name: "idle", Submitter: "me", Service: &api.ServiceStatus{}},
	}
	ports := []api.Port{
		{Job: cid("theirs"), Port: 80, Declared: true, Listening: true},
		{Job: cid("ended"), Port: 80, Allowed: true},
		{Job: cid("lab"), Port: 6006, Listening: true, Allowed: true},
		{Job: cid("lab"), Port: 8888, Declared: true, Allowed: true},
		{Job: cid("older"), Port: 8888, Declared: true, Allowed: true},
		{Job: cid("array"), Task: "0/2", Port: 6006, Listening: true, Allowed: true},
		{Job: cid("api"), Task: "0/0", Port: 8000, Declared: true, Allowed: true},
		{Job: cid("api"), Task: "0/1", Port: 8000, Declared: true, Listening: true, Allowed: true},
		{Job: cid("api"), Task: "0/1", Port: 9100, Listening: true, Allowed: true},
	}
	got := Viewer{api.Owner{Node: "me"}, "m"}.Forwards(jobs, ports)
	for job, want := range map[string][]Forward{
		"theirs": {{80, true, ""}},
		"ended":  nil,
		"lab":    {{6006, true, "m forward lab 6006"}, {8888, false, "m forward lab"}},
		"older":  {{8888, false, "m forward " + cid("older").String()[:idPrefix]}},
		"array":  {{6006, true, "m forward " + cid("array").String()[:idPrefix] + " 6006 --task 0/2"}},
		"api":    {{8000, true, "m forward api"}, {9100, true, "m forward api 9100 --task 0/1"}},
		"idle":   {{0, false, "m forward idle"}},
	} {
		if list := got[cid(job).String()]; !slices.Equal(list, want) {
			t.Errorf("%s: got %v, want %v", job, list, want)
		}
	}
}
