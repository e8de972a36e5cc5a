package result

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

// schedule presents a script that runs at given times. Each run has a result of its own.
type schedule struct{ batch }

// collect writes the output and the files of one run. It returns an error if that failed.
func (schedule) collect(ctx context.Context, c *localapi.Client, o Output, st api.JobStatus, stdout, stderr io.Writer) error {
	run, err := findRun(ctx, c, st, cmp.Or(o.Run, "latest"))
	if err != nil {
		return cause.WithHint(err, "list the runs with: meshnode job runs "+st.Job.String())
	}
	fmt.Fprintf(stderr, "meshnode: run %d, scheduled for %s\n", run.Index, render.Time(&run.Scheduled))
	failure, err := o.collectReport(ctx, c, st, run.Task, run.Report, stdout, stderr)
	if err != nil || failure == nil {
		return err
	}
	return cause.WithHint(fmt.Errorf("run %d failed: %s", run.Index, failure.Text()),
		fmt.Sprintf("see its log with: meshnode job logs %s --task %d", st.Job, run.Index))
}

// findRun returns a run that has a report.
func findRun(ctx context.Context, c *localapi.Client, st api.JobStatus, name string) (run api.CommandStatus, err error) {
	task, err := route.CommandTask.Call(ctx, c, route.Task{Job: st.Job, Name: name})
	if err != nil {
		return run, err
	}
	_, err = route.Commands.Call(ctx, c, st.Job, func(command api.CommandStatus) error {
		if command.Task == task.Task {
			run = command
		}
		return nil
	})
	switch {
	case err != nil || run.Report.Defined():
		return run, err
	case run.State == api.CommandSkipped:
		return run, fmt.Errorf("run %d was skipped", run.Index)
	case run.State == api.CommandFailed:
		return run, fmt.Errorf("run %d failed without a result; job logs has the reason", run.Index)
	}
	return run, errors.New("that run has not ended yet")
}
