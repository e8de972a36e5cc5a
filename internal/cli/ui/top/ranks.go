package top

import (
	"context"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// attemptsTimeout bounds the queries of one refresh for the ranks of jobs.
	attemptsTimeout = time.Second
	// maxAttemptsShown bounds the scripts of an array whose ranks get a row.
	maxAttemptsShown = 3
)

// addAttempts adds the running attempts, which a list of jobs lacks, as far as they arrive in time.
func addAttempts(ctx context.Context, ask func(context.Context, protocol.CID) (api.JobStatus, error), jobs []api.JobStatus) {
	ctx, cancel := context.WithTimeout(ctx, attemptsTimeout)
	defer cancel()
	for i, j := range jobs {
		if j.Ranks.Nodes == 0 || j.Running == 0 {
			continue
		}
		if st, err := ask(ctx, j.Job); err == nil {
			jobs[i].Attempts = st.Attempts
		}
	}
}

// rankNotes describes the scripts of a job that run on several nodes.
func rankNotes(j api.JobStatus, names render.Names) (notes []note) {
	for _, a := range j.Attempts[:min(len(j.Attempts), maxAttemptsShown)] {
		text := "ranks on " + render.RankList(a, names)
		if len(a.Links) > 0 {
			text += "; " + render.SlowLinks(a)
		}
		notes = append(notes, note{text: text})
	}
	return notes
}
