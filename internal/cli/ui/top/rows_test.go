package top

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/charmbracelet/x/ansi"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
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
		Pools: []api.Pool{{Name: "train.py", Node: "1", Started: recently, Workers: 2, Done: 30, Pending: 70, Total: 100}},
		Usage: []api.Usage{{Node: "1", CPU: 0.42, Memory: 8 << 30, MemoryUsed: 2 << 30}},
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
	const failure = `  failed on box: a\u001b[2J.png (exit status 3): oops`
	text := strings.Join((&model{shown: s, width: plainWidth, color: true}).tables(100), "\n")
	rest := text
	for _, want := range []string{
		"train.py", "70 pending", "30/100", "###.......", "from box", "recent", "\x1b[31m" + failure, "NODE", "42%", "2.0 GiB/8.0 GiB", "1/3",
	} {
		var found bool
		if _, rest, found = strings.Cut(rest, want); !found {
			t.Fatalf("%q is missing or out of order in\n%s", want, text)
		}
	}
	var plain strings.Builder
	if err := Print(&plain, s, "meshnode"); err != nil || strings.Contains(plain.String(), "\x1b") || strings.Contains(plain.String(), "old") {
		t.Errorf("got %v and\n%s", err, &plain)
	}
}

// busyMesh has one job of each kind, behind the given number of newer jobs that have failed.
func busyMesh(failed int) *Snapshot {
	now := time.Now()
	s := &Snapshot{At: now, Failures: map[string][]api.CommandFailure{}, ReceivedRate: 3 << 20, SentRate: 3 << 20}
	for _, name := range []string{"laptop", "a-workstation-in-the-attic"} {
		s.Nodes = append(s.Nodes, api.Peer{ID: "me", Self: name == "laptop", Name: name, State: api.Alive, Sandbox: true, Slots: 64, FreeDisk: 1 << 39})
	}
	s.Usage = []api.Usage{{Node: "me", CPU: 1, Memory: 512 << 30, MemoryUsed: 300 << 30}}
	add := func(name string, j api.JobStatus) protocol.CID {
		j.Job, j.Name, j.Submitter, j.Started = protocol.NewCID(protocol.CodecDagCBOR, []byte(name)), name, "me", &now
		s.Jobs = append(s.Jobs, j)
		return j.Job
	}
	for i := range failed {
		id := add(fmt.Sprint("old-", i), api.JobStatus{State: protocol.StateFinal, Finished: &now, Items: 9, ItemsDone: 9, CommandsFailed: 3})
		s.Failures[id.String()] = slices.Repeat([]api.CommandFailure{{Worker: "me", Args: "item 4", Reason: "ValueError", Stderr: "bad rate"}}, 3)
	}
	train := add("train with a name that is much too long for its column", api.JobStatus{
		State: protocol.StateRunning, Running: 1, Total: 1, Attempts: []api.Attempt{{Ranks: []api.Rank{{Node: "me"}, {Node: "me"}}}},
	})
	add("report", api.JobStatus{
		State: protocol.StatePending, Cause: protocol.CauseDependency, Waiting: fmt.Sprintf(`it waits for job %s ("train") to finish`, train),
	})
	add("nightly", api.JobStatus{
		State: protocol.StateRunning, Cause: protocol.CauseStartTime, Waiting: "it waits until", Commands: true, Parts: 359, CommandsDone: 2,
		Schedule: protocol.ScheduleState{Cron: "@daily", Next: time.Date(2100, 1, 2, 3, 4, 5, 0, time.Local)},
	})
	service := add("api", api.JobStatus{State: protocol.StateRunning, Running: 2, Service: &api.ServiceStatus{Min: 2, Wanted: 2, Ready: 2}})
	s.Ports = []api.Port{{Job: service, Port: 8000, Declared: true, Listening: true, Allowed: true}}
	s.Pools = []api.Pool{{Name: "fit.py", Node: "me", Started: now, Pending: 1, Failed: 2, Error: "KeyError: 'rate'"}}
	return s
}

func TestSmallScreen(t *testing.T) {
	for _, failed := range []int{1, 30} {
		m := &model{shown: busyMesh(failed), program: "meshnode", width: 80, height: 24}
		text := m.View().Content
		lines := strings.Split(text, "\n")
		if len(lines) != m.height || slices.ContainsFunc(lines, func(l string) bool { return ansi.StringWidth(l) > m.width }) {
			t.Errorf("the screen does not have 80 by 24 characters:\n%s", text)
		}
		rest := text
		for _, want := range []string{
			"out 3.0 MiB/s", "ELAPSED", "fit.py", "KeyError: 'rate'", "train with", "ranks on", "2/2 ready", "port 8000: meshnode forward api",
			`waits for "train" to finish`, "scheduled", "2 runs", "@daily; next run 2100-01-02 03:04:05",
			"old-0", "failed (3 of", "item 4 (ValueError)", "bad rate", "MEMORY", "laptop", "300.0 GiB/512.0 GiB", "a-workstation", "arrows scroll",
		} {
			var found bool
			if _, rest, found = strings.Cut(rest, want); !found {
				t.Fatalf("%q is missing or out of order in\n%s", want, text)
			}
		}
		if strings.Contains(text, "succeeded") || strings.Contains(text, " more") != (failed > 1) {
			t.Errorf("with %d failed jobs:\n%s", failed, text)
		}
	}
}

func TestLowScreenShowsAJob(t *testing.T) {
	for height := 5; height <= 12; height++ {
		m := &model{shown: busyMesh(1), width: 80, height: height}
		text := m.View().Content
		if !strings.Contains(text, "fit.py") || strings.Count(text, "\n") != height-1 {
			t.Errorf("with %d rows:\n%s", height, text)
		}
	}
}

func TestFailedPoolOfAnotherNode(t *testing.T) {
	d := describer{names: render.Names{"other": "box"}}
	notes := d.pool(api.Pool{Node: "other", Failed: 2}).notes
	if want := []note{{text: "2 calls failed: run top on box to see why", failed: true}}; !slices.Equal(notes, want) {
		t.Errorf("got %v", notes)
	}
}

func TestFailureNamesOneNode(t *testing.T) {
	j := api.JobStatus{Commands: true, CommandsFailed: 2}
	d := describer{names: render.Names{"first": "a"}, failures: map[string][]api.CommandFailure{j.Job.String(): {
		{Worker: "first", Command: "train", Reason: "rank 1 on node b: exit status 3", NamesNode: true},
		{Worker: "first", Command: "train", Reason: "rank deficient"},
	}}}
	want := []note{
		{text: "failed: train (rank 1 on node b: exit status 3)", failed: true},
		{text: "failed on a: train (rank deficient)", failed: true},
	}
	if notes := d.failureNotes(j); !slices.Equal(notes, want) {
		t.Errorf("got %v", notes)
	}
}

func TestPrintCutsNothing(t *testing.T) {
	s := busyMesh(30)
	var out strings.Builder
	if err := Print(&out, s, "meshnode"); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"LONGEST TASK", "LATENCY", "old-29", "much too long for its column"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing in\n%s", want, &out)
		}
	}
}

func TestAbsentNodesHaveTheirOwnNotes(t *testing.T) {
	j := api.JobStatus{
		State: protocol.StateRunning, Running: 1, Silent: []api.JobRun{{Worker: "a", State: api.RunSilent}},
		Cause: protocol.CauseAway, Waiting: "it is alone; use meshnode job takeover fit",
	}
	notes := describer{names: render.Names{"a": "server"}}.waitNotes(j, render.Summarize(j))
	want := []string{"waiting: it is alone", "use meshnode job takeover fit", "node server has been silent"}
	if len(notes) != len(want) {
		t.Fatalf("got %v, want %q", notes, want)
	}
	for i, n := range notes {
		if !strings.HasPrefix(n.text, want[i]) {
			t.Errorf("got %q, want %q", n.text, want[i])
		}
	}
}

func TestFailureEndsWithWhatWasLeftOut(t *testing.T) {
	s := &Snapshot{At: time.Now(), Jobs: []api.JobStatus{
		{Job: protocol.NewCID(protocol.CodecRaw, []byte("a")), State: protocol.StateRunning, Commands: true, CommandsFailed: 1},
		{Job: protocol.NewCID(protocol.CodecRaw, []byte("b")), State: protocol.StateRunning, Commands: true},
	}}
	ask := func(context.Context, protocol.CID) (api.JobStatus, error) {
		return api.JobStatus{LeftOut: protocol.LeftOut{{Kind: protocol.OmitIgnored, Names: []string{"my data"}}}}, nil
	}
	addLeftOut(t.Context(), ask, s.Jobs, s.At)
	text := strings.Join((&model{shown: s, width: plainWidth}).tables(100), "\n")
	for _, want := range []string{"sent without: my data (ignored by Git)", "--file 'my data'"} {
		if strings.Count(text, want) != 1 {
			t.Errorf("want %q once in:\n%s", want, text)
		}
	}
}

func TestWorkersIncludeThoseThatHaveCompletedNothing(t *testing.T) {
	j := api.JobStatus{Workers: map[peer.ID]int{"finished": 2, "both": 1}, Nodes: []peer.ID{"both", "starting"}}
	if got := workers(j); got != 3 {
		t.Errorf("counted %d workers, want 3", got)
	}
}
