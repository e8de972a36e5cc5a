package webui

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxRuns limits the runs kept per job. At the limit, the oldest quarter is dropped.
	maxRuns = 20_000
	// duplicateWindow is how far apart two coordinators may report the end of the same run.
	duplicateWindow = 15 * time.Second
)

// Values of Run.How.
const (
	howDone      = "done"
	howFailed    = "failed"
	howLost      = "lost"  // its node died or gave it up, so another node runs it
	howRedundant = "spare" // another node finished first, or the job ended
	howRuns      = "running"
)

// Run is one execution of a task on a node. Times are Unix milliseconds.
type Run struct {
	Task string  `json:"task"` // STAGE/INDEX
	Node peer.ID `json:"node"`
	From int64   `json:"from"`
	To   int64   `json:"to,omitempty"` // 0 while running
	How  string  `json:"how"`
	// CommandsFailed counts the failed commands of a run that is done.
	CommandsFailed int `json:"commands_failed,omitempty"`
}

// runs accumulates a job's runs across explanations. Coordinators forget the early events of a long
// job, and almost all events of a finished one.
type runs struct {
	ended   []Run // in the order of arrival
	dropped int   // number of runs dropped from the front of ended
	done    map[doneRun]bool
	last    map[string]int64    // latest completion time, by task
	broken  map[brokenRun]int64 // latest time that the run was reported
	active  []Run
}

// doneRun identifies a successful run. Its fields are the same from every coordinator.
type doneRun struct {
	task string
	node peer.ID
	took time.Duration
}

// brokenRun identifies an unsuccessful run. Several runs may share one key.
type brokenRun struct {
	task string
	node peer.ID
	how  string
}

// assignment is a task on a node.
type assignment struct {
	task string
	node peer.ID
}

func newRuns() *runs {
	return &runs{done: map[doneRun]bool{}, last: map[string]int64{}, broken: map[brokenRun]int64{}}
}

// update merges an explanation, whose events must be sorted by time.
func (r *runs) update(e api.Explanation) {
	started := map[assignment]int64{} // start times of the active runs
	for _, run := range r.active {
		started[assignment{run.Task, run.Node}] = run.From // the coordinators may have forgotten the start
	}
	for _, v := range e.Events {
		for _, task := range v.Tasks {
			r.event(started, v, task)
		}
	}
	r.active = r.active[:0]
	for at, from := range started {
		last, over := r.last[at.task]
		if end := e.Job.Finished; end != nil && last < from {
			last, over = end.UnixMilli(), true
		}
		if over && from <= last {
			r.addBroken(started, at, last, howRedundant)
			continue
		}
		if e.Job.State.Ended() {
			continue
		}
		r.active = append(r.active, Run{Task: at.task, Node: at.node, From: from, How: howRuns})
	}
	slices.SortFunc(r.active, func(a, b Run) int { return int(a.From - b.From) })
}

// event applies one event to one task.
func (r *runs) event(started map[assignment]int64, v api.StoryEvent, task string) {
	at, who := v.At.UnixMilli(), assignment{task, v.Peer}
	switch v.Kind {
	case protocol.EventStarted:
		if _, known := started[who]; !known {
			started[who] = at
		}
		return
	case protocol.EventDone:
		r.last[task] = max(r.last[task], at)
		if key := (doneRun{task, v.Peer, v.Took}); !r.done[key] {
			r.done[key] = true
			r.add(Run{Task: task, Node: v.Peer, From: at - v.Took.Milliseconds(), To: at, How: howDone, CommandsFailed: v.CommandsFailed})
		}
	case protocol.EventFailed:
		r.addBroken(started, who, at, howFailed)
	case protocol.EventLost, protocol.EventPreempted:
		r.addBroken(started, who, at, howLost)
	case protocol.EventReleased, protocol.EventSuperseded:
		r.addBroken(started, who, at, howRedundant)
	case protocol.EventStolen: // usually from a queue
		if len(v.Peers) > 0 {
			delete(started, assignment{task, v.Peers[0]})
		}
		return
	default:
		return
	}
	if from, running := started[who]; running && from <= at {
		delete(started, who)
	}
}

// addBroken records an unsuccessful run, unless it never started or is a duplicate.
func (r *runs) addBroken(started map[assignment]int64, who assignment, at int64, how string) {
	key := brokenRun{who.task, who.node, how}
	last, known := r.broken[key]
	if known && at-last <= duplicateWindow.Milliseconds() {
		return
	}
	from, began := started[who]
	if !began {
		if how != howFailed {
			return // it was only queued
		}
		from = at
	}
	r.broken[key] = at
	r.add(Run{Task: who.task, Node: who.node, From: min(from, at), To: at, How: how})
}

func (r *runs) add(run Run) {
	if len(r.ended) >= maxRuns {
		r.ended = slices.Delete(r.ended, 0, maxRuns/4)
		r.dropped += maxRuns / 4
	}
	r.ended = append(r.ended, run)
}

// since returns a copy of the finished runs after the first n ever recorded, and the total ever
// recorded. The slice is never nil, so that it encodes as [] rather than null.
func (r *runs) since(n int) (news []Run, total int) {
	from := min(max(n-r.dropped, 0), len(r.ended))
	return append([]Run{}, r.ended[from:]...), r.dropped + len(r.ended)
}
