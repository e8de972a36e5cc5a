package brief

import (
	"fmt"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
)

// Setbacks returns a row each for the job's lost runs, its attempts, and the files that its script has left on the
// worker, if it has any. The full status has these rows too.
func (j Job) Setbacks() (rows render.Facts) {
	rows.Add("left behind", j.leftBehind())
	rows.Add("lost", j.lostRuns())
	rows.Add("attempts", j.attempts())
	return rows
}

func (j Job) lostRuns() string {
	if len(j.Lost) == 0 {
		return ""
	}
	last := j.Lost[len(j.Lost)-1]
	where := "on " + j.Names.Short(last.Node) + ": " + shorten(j.Names.Replace(last.Why), maxQuoted)
	if len(j.Lost) == 1 {
		return "1 run, " + where
	}
	return fmt.Sprintf("%d runs, the last %s", len(j.Lost), where)
}

func (j Job) attempts() string {
	st, a := j.Status, j.Attempts
	switch {
	case a.Tasks == 0:
		return ""
	case st.Parts == 1 && a.Tasks == 1:
		return fmt.Sprintf("%d of %d; its log says why", a.Most, st.Policy.Tries)
	}
	tasks := quantity.Count(a.Tasks, "task")
	if a.IsCut {
		tasks = "at least " + tasks
	}
	return fmt.Sprintf("up to %d of %d; %s needed more than one", a.Most, st.Policy.Tries, tasks)
}

// leftBehind names the first files that a script has written and not returned.
func (j Job) leftBehind() string {
	end := j.Files.Outcome
	if end == nil {
		return ""
	}
	names := slices.Clone(end.Left)
	for _, f := range end.OnNode {
		names = append(names, f.Path)
	}
	if len(names) == 0 {
		return ""
	}

	names = render.Map(names, func(name string) string { return shorten(name, maxQuoted/maxListed) })
	text := strings.Join(names[:min(len(names), maxListed)], ", ")
	if len(names) > maxListed { // a report does not count them all
		text += " and more"
	}
	text += " stayed on the worker"
	if end.Kept {
		text += "; within three days, fetch with: " + j.command("result") + " --leftovers --files DIR"
	}
	return text
}
