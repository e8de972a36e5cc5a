package top

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/job/overview"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxFailuresShown and maxPortsShown bound the failed commands and the ports that are listed under a job.
	maxFailuresShown = 3
	maxPortsShown    = 3
	// maxCommandWidth bounds the text of a failed command, so that its error stays on the screen.
	maxCommandWidth = 40
)

// notes returns the remarks on a job, the most important first.
func (d describer) notes(j api.JobStatus, s render.Summary) []note {
	return slices.Concat(d.failureNotes(j), d.waitNotes(j, s), d.portNotes(j), d.scriptNotes(j), rankNotes(j, d.names))
}

// waitNotes says when a job runs next, or why it does not.
func (d describer) waitNotes(j api.JobStatus, s render.Summary) (notes []note) {
	if j.State.Ended() {
		return nil
	}
	reason, remedy := render.Waiting(j, d.names)
	reason = overview.WithoutJobIDs(reason)
	switch {
	case reason == "" || !s.HeldUp || j.Cause == protocol.CauseStartTime:
	case j.Place > 1: // it waits for the first in the queue, which has the reason
		notes = append(notes, note{text: "waiting: behind " + quantity.Count(j.Place-1, "other job") + " in the queue"})
	case overview.WaitsAsPlanned(j.Cause, j.Waiting):
		notes = append(notes, note{text: strings.TrimPrefix(reason, "it ")})
	default:
		notes = append(notes, note{text: "waiting: " + reason})
	}
	if remedy != "" {
		notes = append(notes, note{text: remedy})
	}
	for _, text := range render.Silences(j, d.names) {
		notes = append(notes, note{text: text})
	}
	if s.NextStart != "" {
		notes = append(notes, note{text: s.NextStart})
	}
	return notes
}

// failureNotes has a job's error or its first failed commands, and then what the job was not given.
func (d describer) failureNotes(j api.JobStatus) (notes []note) {
	if j.State == protocol.StateFailed && j.Error != "" {
		text := strings.Join(strings.Fields(d.names.Replace(overview.WithJobNames(j.Error))), " ")
		notes = append(notes, note{text: text, failed: true})
	}
	failures := overview.CurrentFailures(j, d.failures[j.Job.String()])
	for _, f := range failures[:min(len(failures), maxFailuresShown)] {
		what := cmp.Or(f.Args, render.Cut(f.Command, maxCommandWidth), "task "+f.Task)
		where := " on " + d.names.Short(f.Worker)
		if f.NamesNode {
			where = ""
		}
		text := fmt.Sprintf("failed%s: %s (%s)", where, what, cmp.Or(f.Reason, "see its log"))
		if f.Stderr != "" {
			text += ": " + f.Stderr
		}
		notes = append(notes, note{text: text, failed: true})
	}
	for _, text := range overview.ReportLeftOut(j.LeftOut) {
		notes = append(notes, note{text: text})
	}
	return notes
}

// portNotes says how to reach a job's ports.
func (d describer) portNotes(j api.JobStatus) (notes []note) {
	forwards := d.forwards[j.Job.String()]
	for i, f := range forwards {
		if i == maxPortsShown {
			return append(notes, note{text: "and " + quantity.Count(len(forwards)-i, "more port")})
		}
		text := fmt.Sprint("port ", f.Port)
		if f.Port == 0 {
			text = "its port"
		} else if !f.Listening {
			text += " (not open yet)"
		}
		notes = append(notes, note{text: text + ": " + cmp.Or(f.Command, "not shared with this node")})
	}
	return notes
}
