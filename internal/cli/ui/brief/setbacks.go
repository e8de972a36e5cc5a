package brief

import (
	"fmt"
	"strings"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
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
	var texts []string
	if len(end.OnNode) > 0 {
		paths := render.Map(end.OnNode, func(f shellcmd.NodeFile) string { return f.Path })
		texts = append(texts, listFirst(paths)+" stayed at that path on the worker")
	}
	if len(end.Left) > 0 {
		texts = append(texts, listFirst(end.Left)+" stayed on the worker")
	}
	if len(end.Left) > 0 && end.Kept {
		texts = append(texts, "within three days, fetch with: "+j.command("result")+" --leftovers --files DIR")
	}
	return strings.Join(texts, "; ")
}

// listFirst names the first of some files. A report does not count them all.
func listFirst(names []string) string {
	first := render.Map(names[:min(len(names), maxListed)], func(name string) string { return shorten(name, maxQuoted/maxListed) })
	text := strings.Join(first, ", ")
	if len(names) > maxListed {
		text += " and more"
	}
	return text
}
