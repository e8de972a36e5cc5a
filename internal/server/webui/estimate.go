package webui

import (
	"fmt"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/protocol"
)

// paceWindow is the period over which recent concurrency is measured.
const paceWindow = 30 * time.Second

// estimateRemaining estimates a job's remaining time. Completed tasks predict the duration of the
// others in their stage, and recent runs give the concurrency. The text mentions a stage that has
// not started, because its duration is unknown. The result is "" if there is no data yet.
func estimateRemaining(e api.Explanation, r *runs, now time.Time) string {
	if e.Job.State != protocol.StateRunning || e.Job.Started == nil {
		return ""
	}
	var work, spent time.Duration // task time remaining and task time used
	rest, unknown := 0, ""
	started := map[int]time.Duration{} // time already spent by running tasks, by stage
	var mean []time.Duration
	for _, s := range e.Stages {
		var m time.Duration
		if ended := s.Runs; ended > 0 {
			m = s.Took / time.Duration(ended)
		}
		mean = append(mean, m)
		spent += s.Took
		switch lacks := s.Tasks - s.Done; {
		case lacks > 0 && s.Done == 0 && unknown == "":
			unknown = jobquery.StageLabel(s.Kind, s.Name)
		case lacks > 0 && s.Done > 0:
			rest += lacks
			work += time.Duration(lacks) * m
		}
	}
	if rest == 0 || spent == 0 {
		return ""
	}
	for _, run := range r.active {
		var stage, index int
		if _, err := fmt.Sscanf(run.Task, "%d/%d", &stage, &index); err != nil || stage < 0 || stage >= len(mean) {
			continue
		}
		since := now.Sub(time.UnixMilli(run.From))
		spent += max(since, 0)
		started[stage] += min(max(since, 0), mean[stage])
	}
	for _, through := range started {
		work -= through
	}
	elapsed := now.Sub(*e.Job.Started)
	atOnce := float64(spent) / float64(max(elapsed, time.Millisecond))
	if recent := r.concurrency(now, min(elapsed, paceWindow)); recent > 0 && len(r.done) >= e.Job.Done*9/10 {
		atOnce = recent // the overall average is wrong after nodes leave or join
	}
	return formatRemaining(time.Duration(float64(work)/max(min(atOnce, float64(rest)), 0.01)), unknown)
}

// concurrency returns the average number of running tasks during the last period.
func (r *runs) concurrency(now time.Time, over time.Duration) float64 {
	to, sum := now.UnixMilli(), int64(0)
	from := to - over.Milliseconds()
	if from >= to {
		return 0
	}
	for i := len(r.ended) - 1; i >= 0 && r.ended[i].To > from-duplicateWindow.Milliseconds(); i-- { // runs are recorded roughly in order
		if run := r.ended[i]; run.How == howDone {
			sum += max(0, min(run.To, to)-max(run.From, from))
		}
	}
	for _, run := range r.active {
		sum += max(0, to-max(run.From, from))
	}
	return float64(sum) / float64(to-from)
}

// negligible is the duration below which an estimate has no number.
const negligible = 5 * time.Second

// formatRemaining formats an estimate, rounded to match its precision.
func formatRemaining(d time.Duration, unknown string) string {
	var text string
	switch {
	case d < negligible:
		text = "a few seconds"
	case d < 55*time.Second:
		text = fmt.Sprintf("%d s", 5*((d+2500*time.Millisecond)/(5*time.Second)))
	case d < 55*time.Minute:
		text = fmt.Sprintf("%d min", max(1, (d+30*time.Second)/time.Minute))
	default:
		text = fmt.Sprintf("%.1f h", d.Hours())
	}
	if unknown != "" {
		return fmt.Sprintf("more than %s: %s has not started", text, unknown)
	}
	if d < negligible {
		return text
	}
	return "about " + text
}
