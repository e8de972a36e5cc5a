package client

import (
	"slices"
	"strconv"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// A task that ran twice counts once, and a failed run does not count.
func TestSumCounters(t *testing.T) {
	one := func(group, name string, n int64) protocol.Counter {
		return protocol.Counter{Group: group, Name: name, N: n}
	}
	got := sumCounters([]protocol.TaskRun{
		{Counts: true, Counters: []protocol.Counter{one("lines", "bad", 2), one("lines", "good", 5)}},
		{Counts: false, Counters: []protocol.Counter{one("lines", "bad", 2), one("lines", "good", 5)}},
		{Failed: "exit status 1", Counters: []protocol.Counter{one("lines", "bad", 100)}},
		{Counts: true, Counters: []protocol.Counter{one("a", "z", -1), one("lines", "bad", 1)}},
	})
	if want := []api.Counter{{Group: "a", Name: "z", Value: -1}, {Group: "lines", Name: "bad", Value: 3},
		{Group: "lines", Name: "good", Value: 5}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := sumCounters(nil); got == nil || len(got) != 0 {
		t.Errorf("without runs: got %v, want an empty list", got)
	}
}

func TestSumKeepsControlCountersBeyondItsLimit(t *testing.T) {
	var runs []protocol.TaskRun
	for i := range maxCounters + 1 {
		runs = append(runs, protocol.TaskRun{Counts: true, Counters: []protocol.Counter{{Group: "a", Name: strconv.Itoa(i), N: 1}}})
	}
	skipped := protocol.SkippedTasks()
	got := sumCounters(append(runs, protocol.TaskRun{Counts: true, Counters: []protocol.Counter{skipped}}))
	if want := (api.Counter{Group: skipped.Group, Name: skipped.Name, Value: 1}); len(got) != maxCounters+1 || got[maxCounters] != want {
		t.Errorf("got %d counters that end with %v, want %d that end with %v", len(got), got[len(got)-1], maxCounters+1, want)
	}
}
