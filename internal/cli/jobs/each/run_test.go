package each

import (
	"testing"

	"github.com/meshnode/meshnode/internal/compat/parallel/plan"
)

func TestEarlyEndCountsHeldResults(t *testing.T) {
	r := &runner{plan: &plan.Plan{}}
	jobs := []*plan.Job{{}, {}, {}}
	for i, j := range jobs {
		r.order.place(j, i)
	}
	r.order.ready(&outcome{job: jobs[1]})
	r.order.ready(&outcome{job: jobs[2]})
	want := "; -k drops the output and files of 2 finished commands after an unfinished one"
	if got := r.dropped(); got != want {
		t.Errorf("with two held results: %q, want %q", got, want)
	}
	r.order.ready(&outcome{job: jobs[0]})
	if got := r.dropped(); got != "" {
		t.Errorf("with no held result: %q", got)
	}
}
