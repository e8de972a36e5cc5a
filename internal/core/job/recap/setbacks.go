package recap

import (
	"context"
	"errors"
	"regexp"
	"strconv"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// ReadAttempts reads at most this many logs, and stops after this many bytes.
const (
	maxLogs     = 1000
	maxLogBytes = 4 << 20
)

// LostRun is a run that had started, and that its node has neither finished nor reported as failed.
type LostRun struct {
	Node peer.ID
	Why  string
}

// LostRuns returns the lost runs in a job's history, oldest first. A task that was lost from a queue has cost nothing,
// and a preempted run is counted by the job's status, so it leaves those out.
func LostRuns(history []api.StoryEvent) (lost []LostRun) {
	type run struct {
		task string
		node peer.ID
	}
	isRunning := map[run]bool{}
	for _, e := range history {
		for _, task := range e.Tasks {
			r := run{task, e.Peer}
			switch e.Kind {
			case protocol.EventStarted:
				isRunning[r] = true
			case protocol.EventLost:
				if isRunning[r] {
					lost = append(lost, LostRun{Node: e.Peer, Why: e.Text})
				}
				delete(isRunning, r)
			case protocol.EventDone, protocol.EventFailed, protocol.EventPreempted, protocol.EventReleased, protocol.EventSuperseded:
				delete(isRunning, r)
			}
		}
	}
	return lost
}

// LogSource has the logs of a job's ended and running tasks; see localapi.Client.
type LogSource interface {
	Logs(ctx context.Context, job protocol.CID, each func(api.LogEntry) error) error
	RunningLogs(ctx context.Context, job protocol.CID, each func(api.LogEntry) error) error
}

// Attempts says how often the tasks of a job were tried again after their programs had failed.
type Attempts struct {
	Tasks int  // that have needed more than one attempt
	Most  int  // the highest attempt of those, from 2
	IsCut bool // some logs were not read
}

// attemptNote matches the line that a worker adds to a task's log before a further attempt. Nothing else records the
// attempts that a worker makes by itself.
var attemptNote = regexp.MustCompile(`(?m)meshnode: .*; starting attempt (\d+) of \d+$`)

// ReadAttempts returns the attempts of a job, for display only.
func ReadAttempts(ctx context.Context, from LogSource, st api.JobStatus) (a Attempts) {
	if st.Policy.Tries < 2 {
		return a
	}
	repeated := map[string]bool{}
	logs, size := 0, 0
	read := func(e api.LogEntry) error {
		if logs == maxLogs || size > maxLogBytes {
			return errEnough
		}
		logs++
		size += len(e.Log)
		for _, note := range attemptNote.FindAllStringSubmatch(e.Log, -1) {
			attempt, _ := strconv.Atoi(note[1]) // too many digits give the largest int
			a.Most = max(a.Most, min(attempt, st.Policy.Tries))
			repeated[e.Task] = true
		}
		return nil
	}

	err := from.Logs(ctx, st.Job, read)
	if st.Running > 0 {
		err = errors.Join(err, from.RunningLogs(ctx, st.Job, read))
	}
	a.Tasks = len(repeated)
	a.IsCut = err != nil
	return a
}
