package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxEvents is the number of events listed individually for a job.
	maxEvents = 12
	// maxNamed is the number of nodes or tasks named in one line.
	maxNamed = 8
)

// job describes the history of a job.
func (t *writer) job() {
	j, reused := t.e.Job, 0
	for _, s := range t.e.Stages {
		reused += s.Reused
	}
	if j.Commands {
		t.line("job %s %s: %d of %d commands done%s", t.title(), render.JobPredicate(j), j.CommandsDone, j.Parts, render.WaitingCommands(j))
	} else {
		t.line("job %s %s: %d of %d tasks done, %s", t.title(), render.JobPredicate(j), j.Done, j.Total, quantity.Count(j.Executions-reused, "run"))
	}
	t.stages()
	if len(t.e.Workers) > 0 {
		rows := [][]string{{"WORKER", "RESULTS", "FAILED", "TIME", "READ"}}
		for _, w := range t.e.Workers {
			failed := strconv.Itoa(w.Failed + w.CommandsFailed)
			rows = append(rows, []string{t.names.Of(w.Peer), strconv.Itoa(w.Runs), failed, render.Duration(w.Took), quantity.FormatBytes(w.Read)})
		}
		read := slices.ContainsFunc(t.e.Workers, func(w api.WorkerShare) bool { return w.Read > 0 })
		t.block(render.LastColumnIf(read, rows))
	}
	t.timing()
	if text := render.Verification(j.Policy); text != "" {
		t.paragraph("verification: %s", text)
	} else if j.Rivals > 0 {
		t.paragraph("%s not count, because another run of the same task was preferred; see: %s job runs %s",
			quantity.CountAs(j.Rivals, "run does", "runs do"), t.self, j.Job)
	} else if n := repeats(t.e.Stages, t.e.Workers); n > 0 {
		t.paragraph("%s repeated a task whose result was lost with a node, or that was slow", quantity.Count(n, "run"))
	}
	for _, id := range j.Distrusted {
		t.paragraph("%s was outvoted: other nodes agreed on a different result, so none of its results count and its tasks run elsewhere", t.names.Of(id))
	}
	t.reused()
	t.truncated()
	t.refusals()
	t.anomalies()
}

// stages counts the tasks and runs of each stage. The user of a job of commands has written no stages.
func (t *writer) stages() {
	if len(t.e.Stages) == 0 {
		return
	}
	rows := [][]string{{"STAGE", "TASKS", "DONE", "RUNS", "FAILED", "REUSED"}}
	for _, s := range t.e.Stages {
		rows = append(rows, []string{
			fmt.Sprintf("%d %s", s.Stage, jobquery.StageLabel(s.Kind, s.Name)), strconv.Itoa(s.Tasks), strconv.Itoa(s.Done),
			strconv.Itoa(s.Runs - s.Reused), strconv.Itoa(s.Failed + s.CommandsFailed), strconv.Itoa(s.Reused),
		})
	}
	if t.e.Job.Commands {
		rows = [][]string{rows[0][1:], rows[1][1:]}
	}
	t.block(render.LastColumnIf(t.e.Job.Policy.Memo, rows))
}

// truncated adds a note if the coordinators retain only part of the history, in which case the
// counts that follow are not totals.
func (t *writer) truncated() {
	done := map[string]bool{}
	for _, e := range t.e.Events {
		if e.Kind == protocol.EventDone {
			for _, k := range e.Tasks {
				done[k] = true
			}
		}
	}
	if 0 < len(done) && len(done) < t.e.Job.Done {
		t.paragraph("offers, steals and losses are known only for the period of the last %s", quantity.Count(len(done), "task"))
	}
}

// reused reports how many results came from earlier jobs and how many were computed.
func (t *writer) reused() {
	if !t.e.Job.Policy.Memo {
		return
	}
	reused, computed := 0, 0
	for _, s := range t.e.Stages {
		reused += s.Reused
		if s.Kind != protocol.ConcatStage {
			computed += s.Runs - s.Reused
		}
	}
	if computed == 0 && reused > 0 {
		t.paragraph("no program ran: %s reused results of earlier jobs", quantity.Count(reused, "task"))
		return
	}
	t.paragraph("%s reused results of earlier jobs, and programs ran %s", quantity.Count(reused, "task"), times(computed))
}

// repeats returns the number of successful runs beyond one per task.
func repeats(stages []api.StageShare, workers []api.WorkerShare) int {
	n := 0
	for _, w := range workers {
		n += w.Runs // unlike a stage's runs, these exclude interrupted ones
	}
	for _, s := range stages {
		n -= s.Done
		if s.Kind == protocol.ConcatStage { // the user has not written those tasks
			n -= max(0, s.Runs-s.Failed-s.Done)
		}
	}
	return max(0, n)
}

// refusals lists the nodes that declined tasks, grouped by reason.
func (t *writer) refusals() {
	nodes, counts := map[string][]peer.ID{}, map[string]int{} // by reason
	for _, e := range t.e.Events {
		why := ""
		switch e.Kind {
		case protocol.EventRefused:
			why = t.names.Replace(e.Text)
		case protocol.EventFull:
			why = "no free capacity"
		case protocol.EventSilent:
			why = "no answer in time"
		default:
			continue
		}
		counts[why] += max(1, e.Times)
		if !slices.Contains(nodes[why], e.Peer) {
			nodes[why] = append(nodes[why], e.Peer)
		}
	}
	if len(counts) > 0 {
		t.paragraph("declined offers:")
	}
	for _, why := range render.ByCount(counts) {
		slices.SortFunc(nodes[why], func(a, b peer.ID) int { return cmp.Compare(t.names.Of(a), t.names.Of(b)) })
		t.line("  %s: %s (%s)", why, quantity.JoinUpTo(render.Map(nodes[why], t.names.Of), ", ", maxNamed), times(counts[why]))
	}
}

func times(n int) string {
	if n == 1 {
		return "once"
	}
	return strconv.Itoa(n) + " times"
}

// anomaly is a kind of event that does not occur in a task's normal course.
type anomaly struct {
	kind protocol.EventKind
	what string // what happened to the tasks
}

// anomalyKinds lists the unusual events, most significant first.
func anomalyKinds() []anomaly {
	return []anomaly{
		{protocol.EventReopened, ""},
		{protocol.EventFailed, "failed"},
		{protocol.EventSuperseded, "running on two nodes, and stopped on one"},
		{protocol.EventResult, "recomputed because no node held the result"},
		{protocol.EventLost, "lost with a node and offered again"},
		{protocol.EventPreempted, "stopped to give way to other work, and offered again"},
		{protocol.EventSpeculate, "slow, and offered to a second node"},
		{protocol.EventSteward, ""},
		{protocol.EventStolen, "stolen by an idle node"},
		{protocol.EventRecalled, "taken back from behind a slow link"},
		{protocol.EventMoved, "moved away from the data, to finish sooner"},
		{protocol.EventStayed, "kept near the data, because moving would not have been faster"},
	}
}

// anomalies counts the unusual events and lists the most significant ones.
func (t *writer) anomalies() {
	var telling []api.StoryEvent
	var counted [][]string
	events := mergeSteals(t.e.Events)
	for _, kind := range anomalyKinds() {
		tasks := map[string]bool{}
		for _, e := range events {
			failedCommand := kind.kind == protocol.EventFailed && e.CommandsFailed > 0
			if e.Kind != kind.kind && !failedCommand {
				continue
			}
			routine := len(tasks) > 0 && (e.Kind == protocol.EventMoved || e.Kind == protocol.EventStayed) // one example is enough
			for _, k := range e.Tasks {
				tasks[k] = true
			}
			if len(telling) < maxEvents && !routine {
				telling = append(telling, e)
			}
		}
		if len(tasks) > 0 {
			counted = append(counted, []string{quantity.Count(len(tasks), "task"), kind.what})
		}
	}
	if len(counted) > 0 {
		t.block(counted)
	}
	if len(telling) == 0 {
		return
	}
	began, what := t.origin()
	t.paragraph("notable events, timed from %s, %s:", render.Time(&began), what)
	t.dropped()
	slices.SortStableFunc(telling, func(a, b api.StoryEvent) int { return a.At.Compare(b.At) })
	var rows [][]string
	for _, e := range telling {
		rows = append(rows, []string{since(began, e.At), render.OrDash(quantity.JoinUpTo(e.Tasks, " ", maxNamed)), t.event(e)})
	}
	t.table(rows)
	for _, e := range telling {
		if len(e.Tasks) > 0 {
			t.line("see one task's history with: %s job explain %s %s", t.self, t.e.Job.Job, e.Tasks[0])
			return
		}
	}
}

// mergeSteals merges all steals between one pair of nodes into a single event. An idle node
// routinely steals many tasks in a row.
func mergeSteals(events []api.StoryEvent) []api.StoryEvent {
	var out []api.StoryEvent
	first := map[string]int{}
	for _, e := range events {
		if e.Kind != protocol.EventStolen {
			out = append(out, e)
			continue
		}
		pair := fmt.Sprint(e.Peer, e.Peers)
		i, known := first[pair]
		if !known {
			e.Tasks = slices.Clone(e.Tasks)
			e.Times = 0
			first[pair] = len(out)
			out = append(out, e)
			continue
		}
		for _, k := range e.Tasks {
			if !slices.Contains(out[i].Tasks, k) {
				out[i].Tasks = append(out[i].Tasks, k)
			}
		}
	}
	return out
}
