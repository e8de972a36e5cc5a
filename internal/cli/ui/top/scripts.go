package top

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/job/overview"
)

// scriptsTimeout bounds the time that a refresh spends on running scripts.
const scriptsTimeout = 2 * time.Second

// addScripts sets s.Scripts for the jobs that match a filter. It reuses those of the previous snapshot, which may be
// nil, while they are recent.
func (s *Snapshot) addScripts(ctx context.Context, source overview.ScriptSource, before *Snapshot, filter string) {
	if before == nil {
		before = &Snapshot{}
	}
	isDue := s.At.Sub(before.scriptsRead) >= overview.ScriptInterval
	s.scriptsRead = before.scriptsRead
	if isDue {
		s.scriptsRead = s.At
	}

	ctx, cancel := context.WithTimeout(ctx, scriptsTimeout)
	defer cancel()
	isHidden := func(j api.JobStatus) bool { return !jobMatches(filter, j) }
	jobs := overview.Watched(slices.DeleteFunc(slices.Clone(s.Jobs), isHidden))
	scripts := make([]overview.Script, len(jobs))
	var reads sync.WaitGroup
	for i, job := range jobs {
		scripts[i] = before.Scripts[job.String()]
		if isDue {
			reads.Go(func() { scripts[i] = overview.ReadScript(ctx, source, job, scripts[i]) })
		}
	}
	reads.Wait()

	s.Scripts = map[string]overview.Script{}
	for i, job := range jobs {
		s.Scripts[job.String()] = scripts[i]
	}
}

// scriptNotes describes a single script that has started. It repeats the owner and the node, because a narrow
// screen lacks their columns.
func (d describer) scriptNotes(j api.JobStatus) (notes []note) {
	if !overview.InProgress(j) {
		return nil
	}
	script := d.scripts[j.Job.String()]
	if script.LastLine != "" {
		notes = append(notes, note{text: "last line: " + script.LastLine, routine: true})
	}

	text := overview.Phase(j)
	if j.Running > 0 && len(j.Nodes) > 0 {
		text += " on " + render.JobWhere(j, d.names)
	}
	text += ", from " + d.names.Owner(j.Owner())
	if !script.Saved.IsZero() {
		text += "; last checkpoint " + age(script.Saved, d.now) + " ago"
	} else if script.HasCheckpoint {
		text += "; has a checkpoint"
	}
	return append(notes, note{text: text, routine: true})
}
