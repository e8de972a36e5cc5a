package explain

import (
	"fmt"
	"time"

	"github.com/meshnode/meshnode/internal/cli/ui/render"
)

// PartitionsHint is the advice for api.Timing.SuggestPartitions.
const PartitionsHint = "one reducer took most of the time; unless it must see all keys, run with --partitions auto " +
	"(--out then names a new folder of parts)"

// minGain is the smallest speed-up that is worth more nodes.
const minGain = 1.1

// timing says where the time of a job went, and what would shorten it.
func (t *writer) timing() {
	spent := t.e.Timing
	if spent == nil || spent.Doubled <= 0 {
		return
	}
	row := func(phase string, d time.Duration, meaning string) []string {
		return []string{phase, render.Duration(d), fmt.Sprintf("%.0f%%", 100*d.Seconds()/spent.Total.Seconds()), meaning}
	}
	t.block([][]string{
		{"PHASE", "TIME", "SHARE", "SPENT ON"},
		row("waiting", spent.Waiting, "queues, scheduling and lost runs"),
		row("fetching", spent.Fetching, "the input of parallel tasks"),
		row("running", spent.Running, "parallel tasks"),
		row("serial", spent.Serial, "stages of one task"),
		row("copying", spent.Copying, "copies of the result, after the last task"),
	})

	switch {
	case spent.Total.Seconds() >= minGain*spent.Doubled.Seconds():
		t.paragraph("on twice as many nodes, these tasks would take about %s instead of %s",
			render.Duration(spent.Doubled), render.Duration(spent.Total))
	case spent.Fetching+spent.Running > spent.Total/2:
		t.paragraph("the longest tasks set the pace, so more nodes would help only with more and shorter tasks")
	default:
		t.paragraph("more nodes would hardly speed up these tasks, unless they waited for other jobs")
	}
	if spent.SuggestSpread {
		t.line("hint: the few nodes that hold the input limited the job; store it with: %s put --spread", t.self)
	}
	if spent.SuggestPartitions {
		t.line("hint: %s", PartitionsHint)
	}
}
