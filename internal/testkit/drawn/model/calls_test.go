package model

import (
	"slices"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/testkit/drawn/story"
)

func TestCheckBackoff(t *testing.T) {
	for name, tt := range map[string]struct {
		attempt int
		after   time.Duration
		want    []Rule
	}{
		"in time":  {2, story.Delay, nil},
		"early":    {2, story.Delay - time.Millisecond, []Rule{WrongOrder}},
		"repeated": {1, story.Delay, []Rule{TooManyRuns}},
	} {
		m, _ := submitted(t, "call j durable=plain backoff=option")
		first := Run{Job: "j", Index: "1", Attempt: 1, Node: "n0", Began: epoch, Ended: epoch}
		next := first
		next.Attempt = tt.attempt
		next.Began = epoch.Add(tt.after)
		next.Ended = next.Began
		if got := m.CheckRuns([]Run{first, next}, nil, epoch.Add(time.Hour)); !slices.Equal(rulesOf(got), tt.want) {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
}

func TestCheckListed(t *testing.T) {
	m, j := submitted(t, "call j durable=keyed")
	j.ID = "id"
	exact := Listed{ID: "id", Key: "j", Job: "j", Index: "1", State: Succeeded}
	if got := m.CheckListed(j, Succeeded, []Listed{exact}, epoch); got != nil {
		t.Errorf("an exact list: %v", got)
	}

	for name, list := range map[string][]Listed{
		"missing":       nil,
		"twice":         {exact, exact},
		"without a key": {{ID: "id", Job: "j", Index: "1", State: Succeeded}},
		"another item":  {{ID: "id", Key: "j", Job: "k", Index: "1", State: Succeeded}},
		"another state": {{ID: "id", Key: "j", Job: "j", Index: "1", State: Failed}},
	} {
		if m.CheckListed(j, Succeeded, list, epoch) == nil {
			t.Errorf("%s: the list is accepted", name)
		}
	}
}

func TestMajority(t *testing.T) {
	s, err := story.Parse("node n0 majority\nnode n1\nnode n2\ncall j durable=plain")
	if err != nil {
		t.Fatal(err)
	}
	for name, tt := range map[string]struct {
		killed   int
		accepted bool
		want     []Rule
	}{
		"accepted with one":    {1, true, nil},
		"refused with one":     {1, false, []Rule{Refused}},
		"accepted without one": {2, true, []Rule{NotRefused}},
		"refused without one":  {2, false, nil},
	} {
		m := New(s)
		for _, n := range m.Nodes[1 : 1+tt.killed] {
			m.Begin(story.Kill, n, epoch)
		}
		j := &Job{Op: s[3], Owner: m.Nodes[0], Submitted: epoch, Messages: "node n0 requires a majority"}
		if got := m.CheckSubmission(j, tt.accepted, epoch); !slices.Equal(rulesOf(got), tt.want) {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
}
