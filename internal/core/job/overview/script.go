package overview

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// ScriptInterval is the minimum interval between two calls of ReadScript for one job.
	ScriptInterval = 3 * time.Second
	// maxWatched bounds the scripts that a monitor reads for its list of jobs.
	maxWatched = 8
	// maxLine bounds the bytes of a last line.
	maxLine = 200
	// soleTask is the task of a job that has one script.
	soleTask = "0/0"
)

// IsOneScript reports whether a job is a single script. Its count of tasks says nothing about its progress.
func IsOneScript(j api.JobStatus) bool {
	return j.Kind().Traits().FiniteScripts() && j.Commands && j.Parts == 1
}

// Phase says what a single script is doing. It is empty once the job has ended. The caller must escape it.
func Phase(j api.JobStatus) string {
	switch {
	case j.State.Ended():
		return ""
	case j.CommandsDone > 0:
		return "copying its result"
	case len(j.Silent) > 0:
		return "silent"
	case len(j.Preparing) > 0:
		p := j.Preparing[0]
		return fmt.Sprintf("fetching %s (%s of %s)", p.What, quantity.FormatBytes(p.Done), quantity.FormatBytes(p.Total))
	case j.Running > 0:
		return "running"
	case WaitsAsPlanned(j.Cause, j.Waiting):
		return "not started"
	case j.Preempted > 0:
		return "preempted"
	}
	return "queued"
}

// InProgress reports whether a job is a single script that has started and not ended. It may have been preempted.
func InProgress(j api.JobStatus) bool {
	hasStarted := j.Running > 0 || j.Preempted > 0 || j.CommandsDone > 0
	return IsOneScript(j) && hasStarted && !j.State.Ended()
}

// Watched returns the first few jobs that are in progress.
func Watched(jobs []api.JobStatus) (watched []protocol.CID) {
	for _, j := range jobs {
		if InProgress(j) && len(watched) < maxWatched {
			watched = append(watched, j.Job)
		}
	}
	return watched
}

// Script is what a running script has last printed and saved.
type Script struct {
	LastLine      string    `json:"last_line"` // without control characters
	HasCheckpoint bool      `json:"has_checkpoint"`
	Saved         time.Time `json:"saved,omitzero"` // the time of that checkpoint, if it is known
}

// ScriptSource answers queries about running scripts; see localapi.Client.
type ScriptSource interface {
	RunningLogs(ctx context.Context, job protocol.CID, each func(api.LogEntry) error) error
	LastCheckpoint(ctx context.Context, job protocol.CID, task string) (saved time.Time, exists bool, err error)
}

// ReadScript updates what is known of a watched script. A part stays as it was unless a query has news of it,
// because a worker that does not answer looks like one that has printed and saved nothing.
func ReadScript(ctx context.Context, source ScriptSource, job protocol.CID, known Script) Script {
	_ = source.RunningLogs(ctx, job, func(e api.LogEntry) error {
		known.LastLine = cmp.Or(lastLine(e.Log), known.LastLine)
		return nil
	})

	saved, exists, err := source.LastCheckpoint(ctx, job, soleTask)
	if err != nil {
		return known
	}
	known.HasCheckpoint = exists
	if !exists || !saved.IsZero() {
		known.Saved = saved
	}
	return known
}

// lastLine returns the last line that a script has printed, or else the last note that its node has added to the log.
func lastLine(log string) string {
	isOwn := func(line string) bool { return !strings.HasPrefix(line, "meshnode: ") }
	line := cmp.Or(termtext.LastLineFunc(log, isOwn), termtext.LastLine(log))
	if len(line) > maxLine {
		return strings.ToValidUTF8(line[:maxLine], "") + "..."
	}
	return line
}
