package executor

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/job/livelog"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/protocol"
)

// reportLease is how long the report of a kept script is protected. The next process has read it by then.
const reportLease = time.Hour

// streams are what the followers of one run read.
type streams struct {
	began  time.Time
	log    *livelog.Buffer
	output *livelog.Buffer // nil unless the task is a script
}

// openStreams begins or continues the streams of a run, and adds them to w.
func (x *Executor) openStreams(w *task.Work) (s streams) {
	if earlier := w.Handover.Inherited(); earlier != nil {
		s.began = time.Unix(0, earlier.Since)
		s.log = x.Logs.Resume(earlier)
		s.output = x.Outputs.Resume(earlier)
		w.Run = earlier.Run
	} else {
		s.began = time.Now()
		s.log = x.Logs.Begin(w.Job, w.Task)
		if w.Manifest.Traits().Scripts {
			s.output = x.Outputs.Begin(w.Job, w.Task)
			w.Run = max(1, rand.Uint64())
		}
	}

	w.LiveLog = s.log
	if s.output != nil {
		w.LiveOutput = s.output
	}
	return s
}

// closeOutput ends the live output of a script.
func (x *Executor) closeOutput(s streams, hasResult bool) {
	if s.output == nil {
		return
	}
	if !hasResult {
		x.Outputs.Drain(x.Group.Context(), s.output)
	}
	x.Outputs.End(s.output)
}

// handOver completes the description of a kept script. The run has not ended, so handOver returns only when the
// node stops. Until then, the worker claims the task, and followers can read its streams.
func (x *Executor) handOver(w *task.Work, s streams, report protocol.CID) {
	next := &w.Handover.Next
	next.Run = w.Run
	next.LiveLog = s.log.Tail()
	next.LiveOutput = s.output.Tail()
	next.Report = report

	if report.Defined() {
		name := fmt.Sprintf("%s%s/%s", replica.ReportLeasePrefix, w.Job, w.Task)
		if err := x.Store.Lease(name, []protocol.CID{report}, nil, time.Now().Add(reportLease)); err != nil {
			x.Logger.Warn("failed to protect the output of a script during the restart", "job", w.Job, "error", err)
		}
	}

	w.Handover.Complete()
	<-x.Group.Context().Done()
}
