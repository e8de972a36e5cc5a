package progress

import (
	"fmt"
	"io"
	"math"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// rateWindow is the period over which the rate is measured. It is short enough to follow
	// changes and long enough to bridge the gaps between large tasks.
	rateWindow = 10 * time.Second
	// maxSamples bounds the samples in the window.
	maxSamples = 64
	// maxLeft bounds the estimate for a transfer that has nearly stalled.
	maxLeft = 1000 * time.Hour
)

// meter measures the speed of a job or transfer.
type meter struct {
	first   sample
	samples []sample
}

type sample struct {
	at    time.Time
	bytes int64
	tasks int
}

func (m *meter) add(s sample) {
	if len(m.samples) == 0 {
		m.first = s
	}
	if n := len(m.samples); n > 1 && s.at.Sub(m.samples[n-2].at) < rateWindow/maxSamples {
		m.samples[n-1] = s // too soon for a new sample
		return
	}
	m.samples = append(m.samples, s)
	for len(m.samples) > maxSamples || s.at.Sub(m.samples[0].at) > rateWindow && len(m.samples) > 2 {
		m.samples = m.samples[1:]
	}
}

// rate returns the bytes per second over the last rateWindow, or 0 if unknown.
func (m *meter) rate() float64 {
	if len(m.samples) < 2 {
		return 0
	}
	from, to := m.samples[0], m.samples[len(m.samples)-1]
	took := to.at.Sub(from.at).Seconds()
	if took <= 0 || to.bytes < from.bytes {
		return 0
	}
	return float64(to.bytes-from.bytes) / took
}

// eta estimates the remaining time from the average pace so far. It returns 0 if unknown.
func (m *meter) eta(total int) time.Duration {
	if len(m.samples) == 0 {
		return 0
	}
	last := m.samples[len(m.samples)-1]
	done, left := last.tasks-m.first.tasks, total-last.tasks
	if done <= 0 || left <= 0 {
		return 0
	}
	return time.Duration(float64(last.at.Sub(m.first.at)) / float64(done) * float64(left))
}

// jobText formats a job's progress as one line.
func jobText(st api.JobStatus, rate float64, eta time.Duration) string {
	p := render.Summarize(st).Progress
	parts := []string{fmt.Sprintf("%d/%d %ss", p.Done, p.Total, p.Unit)}
	if st.CommandsFailed > 0 {
		parts = append(parts, fmt.Sprintf("%d failed", st.CommandsFailed))
	}
	if st.State == protocol.StatePending || st.State == protocol.StateRunning {
		parts = append(parts, fmt.Sprintf("%d running", st.Running), fmt.Sprintf("%d queued", st.Queued))
	} else {
		parts = append(parts, render.StateWord(st))
	}
	if rate >= 1 {
		parts = append(parts, quantity.FormatBytes(int64(rate))+"/s")
	}
	if eta > 0 && st.Waiting == "" {
		parts = append(parts, "ETA "+max(eta.Round(time.Second), time.Second).String())
	}
	parts = append(parts, quantity.Count(workers(st), "worker"))
	if st.Waiting != "" && st.Running == 0 && !st.State.Ended() {
		parts = append(parts, "waiting: "+termtext.Printable(st.Waiting))
	}
	return strings.Join(parts, ", ")
}

// workers counts the nodes that finished tasks. A node that only joined the reports of commands must
// not make it seem that a command ran twice.
func workers(st api.JobStatus) int {
	if st.Commands && len(st.Nodes) > 0 && st.State.Ended() {
		return len(st.Nodes)
	}
	if st.Commands {
		return min(len(st.Workers), st.CommandsDone)
	}
	return len(st.Workers)
}

// bytesText formats a transfer's progress as one line.
func bytesText(done, total int64, rate float64) string {
	text := quantity.FormatBytes(done)
	if total > 0 {
		text += " of " + quantity.FormatBytes(total)
	}
	if rate >= 1 {
		text += ", " + quantity.FormatBytes(int64(rate)) + "/s"
	}
	if rate >= 1 && done < total {
		left := min(float64(total-done)/rate, maxLeft.Seconds())
		text += ", " + render.Duration(time.Duration(math.Ceil(left))*time.Second) + " left"
	}
	return text
}

// Summary summarizes a successful job in one line.
func Summary(st api.JobStatus, took time.Duration) string {
	if st.Started != nil && st.Finished != nil {
		took = st.Finished.Sub(*st.Started)
	}
	p := render.Summarize(st).Progress
	text := fmt.Sprintf("%s on %s in %s", quantity.Count(p.Done, p.Unit), quantity.Count(workers(st), "node"), render.Duration(took))
	if again := st.Executions - st.Done; again > 0 {
		text += fmt.Sprintf(", %d run again", again)
	}
	return text
}

// Writer returns a writer that reports the bytes written to w, with a total of 0. Report may be nil.
func Writer(w io.Writer, report api.Progress) io.Writer {
	if report == nil {
		return w
	}
	counted := &stream.Counter{W: w}
	return stream.Func(func(p []byte) (int, error) {
		n, err := counted.Write(p)
		report(counted.N, 0)
		return n, err
	})
}
