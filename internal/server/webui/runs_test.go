package webui

import (
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

var began = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// event returns an event for the given tasks, or for task 0/0 by default.
func event(seconds int, kind protocol.EventKind, who peer.ID, took time.Duration, tasks ...string) api.StoryEvent {
	if tasks == nil {
		tasks = []string{"0/0"}
	}
	return api.StoryEvent{At: began.Add(time.Duration(seconds) * time.Second), Kind: kind, Peer: who, Took: took, Tasks: tasks}
}

func running(events ...api.StoryEvent) api.Explanation {
	return api.Explanation{Job: api.JobStatus{State: protocol.StateRunning}, Events: events}
}

// formatRuns formats runs as NODE HOW FROM-TO, with times relative to began.
func formatRuns(all []Run) string {
	var out []string
	for _, r := range all {
		at := func(ms int64) string {
			if ms == 0 {
				return ""
			}
			return time.UnixMilli(ms).Sub(began).String()
		}
		out = append(out, strings.TrimSpace(string(r.Node)+" "+r.How+" "+at(r.From)+"-"+at(r.To)))
	}
	return strings.Join(out, ", ")
}

func TestRunsAreGathered(t *testing.T) {
	ended := began.Add(8 * time.Second)
	start, done := event(1, protocol.EventStarted, "a", 0), event(5, protocol.EventDone, "a", 3*time.Second)
	for name, c := range map[string]struct {
		heard      []api.Explanation
		ended, now string
	}{
		"runs":                 {[]api.Explanation{running(start)}, "", "a running 1s-"},
		"done":                 {[]api.Explanation{running(start), running(start, done), running(start, done)}, "a done 2s-5s", ""},
		"done at once":         {[]api.Explanation{running(done)}, "a done 2s-5s", ""},
		"start forgotten":      {[]api.Explanation{running(start), running()}, "", "a running 1s-"},
		"all events forgotten": {[]api.Explanation{running(start, done), running()}, "a done 2s-5s", ""},
		"reported by two coordinators": {[]api.Explanation{running(start, done), running(start, event(7, protocol.EventDone, "a", 3*time.Second))},
			"a done 2s-5s", ""},
		"its node died": {
			[]api.Explanation{running(start, event(4, protocol.EventLost, "a", 0), event(6, protocol.EventStarted, "b", 0))},
			"a lost 1s-4s", "b running 6s-",
		},
		"began again on the same node": {
			[]api.Explanation{
				running(start, event(4, protocol.EventLost, "a", 0), event(6, protocol.EventStarted, "a", 0)),
				running(start, event(4, protocol.EventLost, "a", 0), event(6, protocol.EventStarted, "a", 0)),
			},
			"a lost 1s-4s", "a running 6s-",
		},
		"lost from a queue": {[]api.Explanation{running(event(4, protocol.EventLost, "a", 0))}, "", ""},
		"failed":            {[]api.Explanation{running(start, event(4, protocol.EventFailed, "a", 0))}, "a failed 1s-4s", ""},
		"another was faster": {
			[]api.Explanation{running(start, event(2, protocol.EventStarted, "b", 0), event(6, protocol.EventDone, "b", 4*time.Second))},
			"b done 2s-6s, a spare 1s-6s", "",
		},
		"its result was lost": {
			[]api.Explanation{running(start, done, event(8, protocol.EventResult, "", 0), event(9, protocol.EventStarted, "b", 0))},
			"a done 2s-5s", "b running 9s-",
		},
		"the job has ended": {[]api.Explanation{running(start), {Job: api.JobStatus{State: protocol.StateCancelled, Finished: &ended}}}, "a spare 1s-8s", ""},
	} {
		r := newRuns()
		for _, e := range c.heard {
			r.update(e)
		}
		equal(t, name+": ended", formatRuns(r.ended), c.ended)
		equal(t, name+": now", formatRuns(r.active), c.now)
	}
}

func TestRunsAreBounded(t *testing.T) {
	r := newRuns()
	for range maxRuns + 1 {
		r.add(Run{})
	}
	equal(t, "kept", len(r.ended), maxRuns*3/4+1)
	news, heard := r.since(maxRuns)
	equal(t, "heard", heard, maxRuns+1)
	equal(t, "new", len(news), 1)
	all, _ := r.since(-5)
	equal(t, "since a negative count", len(all), maxRuns*3/4+1)
	none, _ := r.since(1 << 40)
	equal(t, "since a count beyond the end", len(none), 0)
}

func TestEstimateRemaining(t *testing.T) {
	stage := func(name string, tasks, done int, each time.Duration) api.StageShare {
		return api.StageShare{Name: name, Tasks: tasks, Done: done, Runs: done, Took: time.Duration(done) * each}
	}
	for name, c := range map[string]struct {
		stages []api.StageShare
		after  time.Duration
		want   string
	}{
		// 100 tasks of 10 s in 100 s means ten at a time, so 100 more take as long.
		"half of it":   {[]api.StageShare{stage("map", 200, 100, 10*time.Second)}, 100 * time.Second, "about 2 min"},
		"the last one": {[]api.StageShare{stage("map", 101, 100, 10*time.Second)}, 100 * time.Second, "about 10 s"},
		"a stage has not started": {[]api.StageShare{stage("map", 200, 100, 10*time.Second), stage("reduce", 5, 0, 0)},
			100 * time.Second, "more than 2 min: reduce has not started"},
		"nothing is done":              {[]api.StageShare{stage("map", 200, 0, 0)}, time.Hour, ""},
		"all of a stage is done":       {[]api.StageShare{stage("map", 2, 2, time.Second), stage("reduce", 5, 0, 0)}, time.Minute, ""},
		"hours":                        {[]api.StageShare{stage("map", 1000, 100, time.Minute)}, 100 * time.Minute, "about 15.0 h"},
		"soon":                         {[]api.StageShare{stage("map", 1000, 999, time.Second)}, 100 * time.Second, "a few seconds"},
		"tiny tasks, slow to schedule": {[]api.StageShare{stage("map", 2000, 1000, time.Millisecond)}, 30 * time.Second, "about 30 s"},
	} {
		e := api.Explanation{Job: api.JobStatus{State: protocol.StateRunning, Started: &began}, Stages: c.stages}
		for _, s := range c.stages {
			e.Job.Done += s.Done
		}
		equal(t, name, estimateRemaining(e, newRuns(), began.Add(c.after)), c.want)
	}
}

// TestEstimateFollowsNodeCount checks that the estimate doubles when half of the nodes die.
func TestEstimateFollowsNodeCount(t *testing.T) {
	r := newRuns()
	for i := range 100 { // five concurrent 10 s runs during the last 30 s
		to := began.Add(time.Duration(100-2*i) * time.Second).UnixMilli()
		r.done[doneRun{task: string(rune(i))}] = true
		r.ended = append([]Run{{How: howDone, From: to - 10_000, To: to}}, r.ended...)
	}
	e := api.Explanation{
		Job:    api.JobStatus{State: protocol.StateRunning, Started: &began, Done: 100},
		Stages: []api.StageShare{{Name: "map", Tasks: 200, Done: 100, Runs: 100, Took: 1000 * time.Second}},
	}
	equal(t, "left", estimateRemaining(e, r, began.Add(100*time.Second)), "about 4 min")
}

func TestRunWithFailedCommand(t *testing.T) {
	r := newRuns()
	r.update(api.Explanation{Events: []api.StoryEvent{
		{At: time.Unix(2, 0), Kind: protocol.EventDone, Tasks: []string{"0/0"}, Peer: "a"},
		{At: time.Unix(3, 0), Kind: protocol.EventDone, Tasks: []string{"0/1"}, Peer: "a", CommandsFailed: 1},
	}})
	if got, _ := r.since(0); len(got) != 2 || got[0].CommandsFailed != 0 || got[1].CommandsFailed != 1 {
		t.Errorf("runs = %+v, want only the second to have a failed command", got)
	}
}
