package result

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/dirrecord"
	"github.com/meshnode/meshnode/internal/frontend/receive"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// collectOnNode writes the output and the files of a task's run on o.Node, whether or not that counts. It returns
// an error unless the run has succeeded.
func (o Output) collectOnNode(ctx context.Context, c *localapi.Client, st api.JobStatus, stdout, stderr io.Writer) error {
	if !st.Commands {
		return cause.WithHint(errors.New("--node selects a run of a job of submit or each, and this job is neither"), "remove --node")
	}
	names := render.FetchNames(ctx, c)
	run, err := o.findOnNode(ctx, c, st, names)
	if err != nil {
		return cause.WithHint(err, "list the runs with: meshnode job runs "+st.Job.String())
	}

	title := fmt.Sprintf("the run of task %s on %s", run.Task, termtext.Printable(names.Short(run.Worker)))
	if !run.Counts {
		fmt.Fprintf(stderr, "meshnode: note: %s does not count, so this is not the job's result\n", title)
	}
	failure, err := o.collectReport(ctx, c, st, run.Task, run.Result, stdout, stderr)
	switch {
	case err != nil:
		return err
	case run.Reason != "":
		return fmt.Errorf("%s was stopped, so its output and files may be incomplete: %s", title, termtext.Printable(run.Reason))
	case failure != nil:
		return cause.WithHint(fmt.Errorf("%s failed: %s", title, termtext.Printable(failure.Text())),
			fmt.Sprintf("see its log with: meshnode job logs %s --task %s", st.Job, run.Task))
	}
	return nil
}

// findOnNode returns the run that o selects.
func (o Output) findOnNode(ctx context.Context, c *localapi.Client, st api.JobStatus, names render.Names) (api.JobRun, error) {
	name := o.Run
	switch {
	case st.Kind().Traits().Repeats:
		name = cmp.Or(name, "latest")
	case st.Parts == 1:
		name = cmp.Or(name, "0/0")
	case name == "":
		return api.JobRun{}, fmt.Errorf("the job has %d tasks, so --node needs --task", st.Parts)
	}
	task, err := route.CommandTask.Call(ctx, c, route.Task{Job: st.Job, Name: name})
	if err != nil {
		return api.JobRun{}, err
	}
	runs, err := c.Runs(ctx, st.Job)
	if err != nil {
		return api.JobRun{}, err
	}

	runs = slices.DeleteFunc(runs, func(r api.JobRun) bool {
		return r.Task != task.Task || !render.MeansNode(o.Node, r.Worker, names[r.Worker])
	})
	if len(runs) == 0 {
		return api.JobRun{}, fmt.Errorf("task %s has no run on a node with the name or ID %q", task.Task, o.Node)
	}
	if i := slices.IndexFunc(runs, func(r api.JobRun) bool { return r.Worker != runs[0].Worker }); i >= 0 {
		return api.JobRun{}, fmt.Errorf("task %s has run on several nodes named %q; use an ID, such as %s or %s",
			task.Task, o.Node, render.ShortID(runs[0].Worker), render.ShortID(runs[i].Worker))
	}
	best := slices.MaxFunc(runs, byInterest)
	if !best.Result.Defined() {
		return best, fmt.Errorf("the run of task %s on %s has no output or files; its state is %s", task.Task, o.Node, best.State)
	}
	return best, nil
}

// byInterest orders the runs of a task on one node, with the most useful last: one that has a report, then one that
// only --node can fetch, and then the longest.
func byInterest(a, b api.JobRun) int {
	rank := func(r api.JobRun) int {
		switch {
		case !r.Result.Defined():
			return 0
		case r.Counts:
			return 1
		}
		return 2
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Took, b.Took))
}

// collectReport writes the output and the files in the report of one run. It returns the run's outcome if that is
// a failure.
func (o Output) collectReport(
	ctx context.Context, c *localapi.Client, st api.JobStatus, task string, report protocol.CID, stdout, stderr io.Writer,
) (failure *shellcmd.Outcome, err error) {
	r := &reportReader{commands: 1, isRetry: st.RetryOf.Defined()}
	r.sentTo = func(int) receive.Sent {
		return receive.Sent{Job: st.Job, Task: dirrecord.NoTask, Inputs: Inputs(c, st.Job).Task(ctx, task)}
	}
	if err := o.readReports(ctx, c, st, r, report, stdout, stderr); err != nil {
		return nil, err
	}
	r.failed = 0 // a single run cannot be retried, so the caller words its error
	return r.first, r.summarize(st, stderr)
}

// readReports lets r write the output and the files in some consecutive reports.
func (o Output) readReports(
	ctx context.Context, c *localapi.Client, st api.JobStatus, r *reportReader, reports protocol.CID, stdout, stderr io.Writer,
) error {
	defer r.outside.print(stderr, o.Files)
	return o.withReceiver(ctx, c, st, stderr, func(files *receive.Receiver) error {
		return o.writePieces(ctx, stdout, func(open openFunc) error {
			r.open, r.files = open, files
			return r.stream(func(w io.Writer) error { return c.Cat(ctx, reports, w) }, 0)
		})
	})
}
