package top

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

func TestPoolsFailuresAndUsage(t *testing.T) {
	now := time.Now()
	recently, longAgo := now.Add(-time.Minute), now.Add(-2*failureShown)
	job := func(name string, finished *time.Time) api.JobStatus {
		return api.JobStatus{
			Job: protocol.NewCID(protocol.CodecRaw, []byte(name)), Name: name, State: protocol.StateFinal, CommandsFailed: 1, Finished: finished,
		}
	}
	s := &Snapshot{
		At: now, Jobs: []api.JobStatus{job("recent", &recently), job("old", &longAgo)},
		Nodes: []api.Peer{{ID: "1", Name: "box", State: api.Alive, GPUs: []api.GPU{{MilliUsed: 500}, {}, {}}}},
		Activity: api.Activity{
			Pools: []api.Pool{{Name: "train.py", Node: "1", Started: recently, Workers: 2, Done: 30, Pending: 70, Total: 100}},
			Usage: []api.Usage{{Node: "1", CPU: 0.42, Memory: 8 << 30, MemoryUsed: 2 << 30}},
		},
	}
	asked := 0
	ask := func(context.Context, protocol.CID) ([]api.CommandFailure, error) {
		asked++
		return []api.CommandFailure{{Worker: "1", Args: "a\x1b[2J.png", Reason: "exit status 3", Stderr: "oops"}}, nil
	}
	s.Failures = fetchFailures(t.Context(), ask, s.Jobs, fetchFailures(t.Context(), ask, s.Jobs, nil))
	if asked != len(s.Jobs) {
		t.Errorf("%d queries about %d jobs", asked, len(s.Jobs))
	}
	const failure = `  failed: a\u001b[2J.png (exit status 3 on box): oops`
	text := strings.Join((&model{shown: s, width: plainWidth, color: true}).tables(-1), "\n")
	rest := text
	for _, want := range []string{
		"train.py from box", "running (70 pending)", "30/100", "###.......", "recent", "\x1b[31m" + failure, "NODE", "42%", "2.0 GiB/8.0 GiB", "1/3",
	} {
		var found bool
		if _, rest, found = strings.Cut(rest, want); !found {
			t.Fatalf("%q is missing or out of order in\n%s", want, text)
		}
	}
	var plain strings.Builder
	if err := Print(&plain, s); err != nil || strings.Contains(plain.String(), "\x1b") || strings.Contains(plain.String(), "old") {
		t.Errorf("got %v and\n%s", err, &plain)
	}
}
