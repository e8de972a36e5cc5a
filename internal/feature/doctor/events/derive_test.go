package events

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

var (
	noon    = time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)
	someJob = protocol.NewCID(protocol.CodecRaw, []byte("job"))
)

// wantEvents compares events in a short form: the ID without the job, or else the kind and the node's name.
// Their IDs must differ.
func wantEvents(t *testing.T, what string, events []api.MeshEvent, want string) {
	t.Helper()
	var got []string
	seen := map[string]bool{}
	for _, e := range events {
		if seen[e.ID] {
			t.Errorf("%s: two events have the ID %s", what, e.ID)
		}
		seen[e.ID] = true

		text := strings.Replace(e.ID, "/"+someJob.String(), "", 1)
		if e.Node != "" {
			text = string(e.Kind) + "/" + e.Name
		}
		if e.Count > 0 {
			text += fmt.Sprintf("(%d,%d)", e.Count, e.Failed)
		}
		got = append(got, text)
	}
	if strings.Join(got, " ") != want {
		t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func TestEndsOfAJob(t *testing.T) {
	views := map[string]protocol.JobState{
		"open":      {State: protocol.StateRunning, Unwell: 1},
		"failed":    {State: protocol.StateFailed},
		"again":     {State: protocol.StateFailed, Epoch: 1},
		"array":     {State: protocol.StateFinal, Root: "a", Unwell: 2},
		"partial":   {State: protocol.StateFinal, Root: "a"},
		"succeeded": {State: protocol.StateFinal, Root: "b", Epoch: 1},
		"cancelled": {State: protocol.StateCancelled},
		"gone":      {State: protocol.StateFailed, Removal: &protocol.Signed{}},
		"removed":   {State: protocol.StateCancelled, Epoch: 1, Removal: &protocol.Signed{}},
	}
	for order, want := range map[string]string{
		"open":                                 "",
		"open failed failed removed":           "job-failed/0",
		"removed gone removed gone":            "job-cancelled/0 job-failed/0",
		"array partial array":                  "job-failed/0",
		"partial array partial":                "job-succeeded/0 job-failed/0",
		"failed open again failed again":       "job-failed/0 job-failed/1",
		"array open succeeded array succeeded": "job-failed/0 job-succeeded/0",
		"cancelled failed succeeded cancelled": "job-cancelled/0 job-succeeded/0",
	} {
		var m jobMark
		var events []api.MeshEvent
		for name := range strings.FieldsSeq(order) {
			st := views[name]
			st.Job = someJob
			events = append(events, m.ended(&st)...)
		}
		wantEvents(t, order, events, want)
	}
}

func TestTextNamesTheSubmitter(t *testing.T) {
	w := watcher{names: map[peer.ID]string{"id": "ann"}}
	st := protocol.JobState{Job: someJob, Name: "train.sh", Submitter: "id", State: protocol.StateFinal}
	got := w.jobEvents(t.Context(), noon, &jobMark{}, st)
	if len(got) != 1 || got[0].Name != "train.sh" || got[0].Text != "job ann/train.sh succeeded" {
		t.Errorf("got %+v", got)
	}
}

func TestEachCrashLoopIsReportedOnce(t *testing.T) {
	first := protocol.ServiceState{Current: true, CrashLoop: true, LoopBegan: time.Unix(1, 0)}
	second := protocol.ServiceState{Current: true, CrashLoop: true, LoopBegan: time.Unix(2, 0)}
	released := protocol.ServiceState{Current: true, CrashLoop: true}
	var m jobMark
	var events []api.MeshEvent
	for i, s := range []protocol.ServiceState{first, {}, first, second, released, released, {Current: true}, released} {
		events = append(events, m.crashed(time.UnixMilli(int64(i)), &protocol.JobState{Job: someJob, Service: &s})...)
	}
	wantEvents(t, "crash loops", events, "crash-loop/0 crash-loop/3 crash-loop/4 crash-loop/7")
}

func TestEachTimeWithoutReplicasIsReportedOnce(t *testing.T) {
	first, second := protocol.ServiceState{DownSince: time.Unix(1, 0)}, protocol.ServiceState{DownSince: time.Unix(2, 0)}
	var m jobMark
	var events []api.MeshEvent
	for i, s := range []protocol.ServiceState{{}, first, first, {}, first, second} {
		events = append(events, m.wentDown(time.UnixMilli(int64(i)), &protocol.JobState{Job: someJob, Service: &s})...)
	}
	wantEvents(t, "outages", events, "no-replicas/1 no-replicas/5")
}

// scheduleOf returns the view of a schedule with a letter for each run: succeeded, failed, running, "-" for
// skipped, and "?" for one that has ended but is missing from the list. Capitals have been dropped. A run
// starts each hour from noon, and takes a minute.
func scheduleOf(letters string) (st *protocol.JobState, runs []api.CommandStatus) {
	st = &protocol.JobState{Job: someJob, Started: noon, Schedule: protocol.ScheduleState{Cron: "@daily", Due: len(letters)}}
	states := map[rune]api.CommandState{
		's': api.CommandSucceeded, 'f': api.CommandFailed, 'r': api.CommandUnfinished, '-': api.CommandSkipped, '?': api.CommandSkipped,
	}
	for i, letter := range letters {
		if state, kept := states[letter]; kept {
			start := noon.Add(time.Duration(i) * time.Hour)
			runs = append(runs, api.CommandStatus{Index: i, State: state, Scheduled: start, Took: time.Minute})
		}
		if letter == 'r' {
			st.Schedule.Open = append(st.Schedule.Open, i)
		}
	}
	dropped := len(letters) - len(runs)
	st.Schedule.Dropped = protocol.PastRuns{Before: dropped, Ended: dropped, Failed: strings.Count(letters, "F")}
	st.Done = len(letters) - strings.Count(letters, "-") - len(st.Schedule.Open)
	st.Unwell = strings.Count(strings.ToLower(letters), "f")
	return st, runs
}

func TestRunsOfASchedule(t *testing.T) {
	for _, c := range []struct {
		views, want        string
		horizon            time.Duration // after noon
		inDoubt, unsettled bool
	}{
		{views: "r f fr fs f Fs fs", want: "run-failed/0 run-succeeded/1"},
		{views: "-r", unsettled: true},
		{views: "-r -r -r", want: "run-skipped/0"},
		{views: "-r rr fr", want: "run-failed/0"},
		{views: "-f -f", want: "run-failed/1", inDoubt: true, unsettled: true},
		{views: "?f ?f", want: "run-failed/1", unsettled: true},
		{views: "- - f s f S", want: "run-skipped/0 run-failed/0 run-succeeded/0"},
		{views: "-----------r- -----------r-", want: "run-skipped/10(11,0) run-skipped/12"},
		{views: "f FFSFf FFSFF", want: "run-failed/0 runs-missed/3(3,2) run-failed/4"},
		{views: "- - F", want: "run-skipped/0 runs-missed/0(1,1)"},
		{horizon: 4 * time.Hour, views: "Ff-r Ff-f FF-f", want: "run-failed/3"},
		{horizon: 2 * time.Hour, views: "Ffff", want: "run-failed/2 run-failed/3"},
		{horizon: time.Hour + time.Second, views: "ff", want: "run-failed/1"},
		{horizon: 2 * time.Hour, views: "-r fr", want: "run-failed/0"},
		{horizon: 3 * time.Hour, views: "F?? Ffs FFS"},
		{horizon: time.Hour, views: "SFFs", want: "runs-missed/2(3,2) run-succeeded/3"},
	} {
		var m jobMark
		st, _ := scheduleOf(strings.Fields(c.views)[0])
		m.skipHistory(st, noon.Add(c.horizon))
		var all, events []api.MeshEvent
		var settled bool
		for letters := range strings.FieldsSeq(c.views) {
			st, runs := scheduleOf(letters)
			events, settled = m.Runs.update(noon, st, runs, c.inDoubt)
			all = append(all, events...)
		}
		wantEvents(t, c.views, all, c.want)
		if settled == c.unsettled {
			t.Errorf("%s: settled is %v", c.views, settled)
		}
	}
}

func TestFailedRunsOfARemovedSchedule(t *testing.T) {
	for listed, want := range []string{"runs-missed/1(2,2)", "run-failed/0 runs-missed/1(1,1)", "run-failed/0 run-failed/1"} {
		st, runs := scheduleOf("ff")
		st.Removal = &protocol.Signed{}
		var w watcher
		w.Runs = func(context.Context, protocol.JobState) ([]api.CommandStatus, error) { return runs[:listed], nil }

		var m jobMark
		wantEvents(t, "at first", w.examineRuns(t.Context(), noon, &m, st), want)
		wantEvents(t, "again", w.examineRuns(t.Context(), noon, &m, st), "")
		if m.Unsettled {
			t.Errorf("with %d runs listed, the schedule is unsettled", listed)
		}
	}
}

func TestAbsentMembers(t *testing.T) {
	letters := map[rune]member{
		'a': {state: api.Alive}, 's': {state: api.Suspect}, 'd': {state: api.Dead}, 'l': {state: api.Left}, 'w': {state: api.Away},
		'x': {state: api.Dead, exited: true}, 'p': {state: api.Dead, portable: true},
		'c': {state: api.Suspect, exited: true},
	}
	for minutes, want := range map[string]string{
		"aa ad aa ad aa":              "",
		"aw aw aw":                    "",
		"aa a a":                      "",
		"aa ad ad aw aw":              "node-lost/1",
		"aa xx aa ax":                 "node-lost/0 node-lost/1 node-lost/1",
		"aa cs aa cl xa":              "node-lost/0 node-lost/0 node-stopped/1",
		"aa lp wp":                    "node-stopped/0 node-away/1",
		"aa aw aw":                    "node-offline/1",
		"aaa dsp ddp ddp wwp awp aaa": "cut-off/self",
		"aaaa addd addd aaad aaad":    "cut-off/self node-lost/3",
	} {
		var m meshMarks
		var events []api.MeshEvent
		for minute, view := range strings.Fields(minutes) {
			var others []member
			for i, letter := range view {
				p := letters[letter]
				p.id, p.name = peer.ID(fmt.Sprint(i)), fmt.Sprint(i)
				others = append(others, p)
			}
			events = append(events, m.absences(noon.Add(time.Duration(minute)*silentGrace), member{id: "self", name: "self"}, others)...)
		}
		wantEvents(t, minutes, events, want)
	}
}

func TestOnlyLastingShortagesAreReported(t *testing.T) {
	var m meshMarks
	var events []api.MeshEvent
	for i, copies := range []int{1, 3, 2, 2, 2, 1, 2, 1, 1, 1, 3, 2, 2} {
		short := api.Short{Roots: 3 - copies, Copies: copies}
		events = append(events, m.shortage(time.Unix(0, 0).Add(time.Duration(i)*shortGrace), short)...)
	}
	wantEvents(t, "shortages", events, "too-few-copies/360000 too-few-copies/960000 too-few-copies/1440000")
}
