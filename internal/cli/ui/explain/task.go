package explain

import (
	"fmt"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/protocol"
)

// task describes the history of one task.
func (t *writer) task() {
	name := t.e.Task
	for _, s := range t.e.Stages {
		isCommand := t.e.Job.Commands && s.Stage == 0
		if strings.HasPrefix(t.e.Task, fmt.Sprintf("%d/", s.Stage)) && !isCommand {
			name += " (" + jobquery.StageLabel(s.Kind, s.Name) + ")"
		}
	}
	t.line("task %s of job %s, which %s", name, t.title(), render.JobPredicate(t.e.Job))
	if len(t.e.Events) == 0 {
		t.line("no coordinator has any history for it")
	} else {
		began, what := t.origin()
		t.line("times are relative to %s, %s", render.Time(&began), what)
		t.dropped()
		var rows [][]string
		for _, e := range t.e.Events {
			rows = append(rows, []string{since(began, e.At), t.event(e)})
		}
		t.table(rows)
	}
	t.ledger()
	for _, r := range t.e.Runs {
		if r.Discarded {
			t.line("a run on %s does not count, because another run was preferred", t.names.Of(r.Peer))
		}
		if r.Reused {
			t.line("nothing ran on %s: it reused the result of an earlier job", t.names.Of(r.Peer))
		}
	}
}

// title returns the job's ID and name.
func (t *writer) title() string {
	if t.e.Job.Name == "" {
		return t.e.Job.Job.String()
	}
	return t.e.Job.Job.String() + " (" + t.e.Job.Name + ")"
}

// origin returns the origin for event times, which is the job's start if known. Clock skew can
// put events before it.
func (t *writer) origin() (time.Time, string) {
	if s := t.e.Job.Started; s != nil && !s.IsZero() {
		return *s, "when the job was submitted"
	}
	return t.e.Events[0].At, "the first recorded event"
}

func (t *writer) dropped() {
	if n := t.e.Dropped; n > 0 {
		t.line("%s older and omitted", quantity.CountAs(n, "event is", "events are"))
	}
}

// since formats at as an offset from began.
func since(began, at time.Time) string {
	return fmt.Sprintf("%+.3f s", at.Sub(began).Seconds())
}

// event describes one event.
func (t *writer) event(e api.StoryEvent) string {
	text := t.describe(e)
	if e.Times > 1 {
		text += fmt.Sprintf(" (%d times)", e.Times)
	}
	return text
}

func (t *writer) describe(e api.StoryEvent) string {
	who, why := t.names.Of(e.Peer), t.names.Replace(e.Text)
	switch e.Kind {
	case protocol.EventOffered:
		return "offered to " + t.names.List(e.Peers)
	case protocol.EventBid:
		return t.bid(who, e)
	case protocol.EventRefused:
		return who + " refused" + because(why)
	case protocol.EventFull:
		return who + " had no free capacity"
	case protocol.EventSilent:
		return who + " did not answer in time"
	case protocol.EventAwarded:
		return "awarded to " + who
	case protocol.EventStayed:
		return "stayed near its data on " + who + because(why)
	case protocol.EventMoved:
		return "moved away from its data to " + who + because(why)
	case protocol.EventRecalled:
		return "taken back from " + who + because(why)
	case protocol.EventStarted:
		return "started on " + who
	case protocol.EventStolen:
		return "stolen by " + who + " from " + t.names.List(e.Peers)
	case protocol.EventPreempted:
		return "gave way to other work on " + who
	case protocol.EventLost:
		return "lost on " + who + because(why)
	case protocol.EventSpeculate:
		return "backup run offered while running on " + who + because(why)
	case protocol.EventReleased:
		return who + " was released because another node finished it"
	case protocol.EventDone:
		if e.CommandsFailed > 0 {
			return "the command failed on " + who + " after " + render.Duration(e.Took)
		}
		return "done by " + who + " in " + render.Duration(e.Took)
	case protocol.EventFailed:
		return "failed on " + who + because(why)
	case protocol.EventResult:
		return "no node holds its result, so it runs again" + because(why)
	case protocol.EventReopened:
		return who + " voided a failure" + because(why)
	case protocol.EventSuperseded:
		return "stopped on " + who + ", because the run on " + t.names.List(e.Peers) + " goes on"
	case protocol.EventSteward:
		return "coordinator " + who + " " + why
	}
	return strings.TrimSpace(fmt.Sprintf("%s %s %s", e.Kind, who, why)) // an event kind from a newer release
}

func (t *writer) bid(who string, e api.StoryEvent) string {
	when := who + " can start at once"
	if e.Took > 0 {
		when = who + " can start in " + render.Duration(e.Took)
	}
	if e.Room > 1 {
		when += " and take up to " + quantity.Count(e.Room, "task")
	}
	return when
}

// because formats a reason as a suffix.
func because(why string) string {
	if why == "" {
		return ""
	}
	return ": " + why
}

// ledger lists finished runs that are missing from the history, for example because a coordinator
// restarted.
func (t *writer) ledger() {
	remembered := map[string]int{}
	for _, e := range t.e.Events {
		if e.Kind == protocol.EventDone || e.Kind == protocol.EventFailed {
			remembered[fmt.Sprint(e.Peer, e.Kind == protocol.EventFailed)]++
		}
	}
	for _, r := range t.e.Runs {
		key := fmt.Sprint(r.Peer, r.Failed != "")
		if remembered[key]--; remembered[key] >= 0 {
			continue
		}
		if r.Failed != "" {
			t.line("there was also a run that failed on %s: %s", t.names.Of(r.Peer), r.Failed)
			continue
		}
		if r.CommandsFailed > 0 {
			t.line("there was also a run whose command failed on %s", t.names.Of(r.Peer))
			continue
		}
		t.line("there was also a run by %s, in %s", t.names.Of(r.Peer), render.Duration(r.Took))
	}
}
