// Package explain describes jobs as text. [Text] renders the history of a job or task, and [Plan],
// [Dot] and [Mermaid] render the plan of a dry run.
//
// The functions are safe for concurrent use.
package explain

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/core/job/overview"
	"github.com/meshnode/meshnode/protocol"
)

// writer formats an explanation as text.
type writer struct {
	e     api.Explanation
	names render.Names
	self  string // the command prefix for hints
	out   strings.Builder
}

// line writes one line.
func (t *writer) line(format string, args ...any) {
	t.out.WriteString(termtext.Printable(fmt.Sprintf(format, args...)) + "\n")
}

// paragraph writes one line after an empty one.
func (t *writer) paragraph(format string, args ...any) {
	t.out.WriteString("\n")
	t.line(format, args...)
}

// block writes a table after an empty line.
func (t *writer) block(rows [][]string) {
	t.out.WriteString("\n")
	t.table(rows)
}

// table writes aligned rows.
func (t *writer) table(rows [][]string) {
	_ = render.Table(&t.out, rows) // a strings.Builder takes everything
}

// now writes the current state and its reason.
func (t *writer) now() {
	state, text := t.e.Now.State, t.names.Replace(strings.TrimSpace(t.e.Now.Text))
	text = overview.WithShortCommands(overview.WithTimesIn(text, time.Local))
	state = t.stateWord(state)
	place := regexp.MustCompile(`^(on|to|by) `).MatchString(text)
	switch {
	case state == "" && text == "":
		state = "unknown: no coordinator answered"
	case text != "" && place:
		state += " " + text
	case text != "":
		state += ": " + text
	}
	if n := t.e.Job.CommandsFailed; n > 0 && t.e.Task == "" && !overview.IsOneScript(t.e.Job) {
		state += "; " + quantity.Count(n, render.FailureUnit(t.e.Job)) + " failed"
	}
	for _, r := range t.e.Runs {
		if r.CommandsFailed > 0 && !r.Discarded {
			state += "; the command failed on " + t.names.Of(r.Peer)
		}
	}
	if len(t.e.Silent) > 0 {
		t.paragraph("no answer from: %s, so the history may be incomplete", t.names.List(t.e.Silent))
	}
	t.paragraph("Now: %s", state)
}

// stateWord words the state that a coordinator has given for the job or the task.
func (t *writer) stateWord(state string) string {
	word := render.StateWord(t.e.Job)
	hasJobEnded := protocol.State(state).Ended()
	switch {
	case state == "", t.e.Task != "" && !hasJobEnded:
		return state
	case state == jobquery.Waiting && word == jobquery.Running:
		return "running, and some tasks wait"
	}
	return word
}

// Text describes the history and state of a job or task. The argument self is the
// command prefix for hints.
func Text(e api.Explanation, known render.Names, self string) string {
	t := &writer{e: e, names: known, self: self}
	if t.e.Task != "" {
		t.task()
	} else {
		t.job()
	}
	t.now()
	return t.out.String()
}
