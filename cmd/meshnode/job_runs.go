package main

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

func newJobRuns(a *app) *cobra.Command {
	return a.define(command{
		use:   "runs JOB",
		short: "List the runs of a job's tasks, or of a schedule",
		details: `A task may run more than once, for example on both sides of a partition. At most one of its
runs counts. Job logs prints the logs of all, and job result --node fetches any of them.

For a schedule, the list has the runs of submit --cron whose time has come, without those
that --keep-runs has dropped. The --task of job logs, job result and job cancel takes a
run's number, latest or next.`,
		example: `meshnode job runs train
meshnode job result train --node laptop --files other
meshnode job runs nightly
meshnode job logs nightly --task latest
meshnode job result nightly --task 12 --files out`,
		args: exactly(1, "one job"),
		json: true,
		onNode: onJob(api.UseRead, func(x *invocation, job protocol.CID) error {
			st, err := x.node.JobStatus(x.ctx, job)
			if err != nil {
				return err
			}
			if st.Kind().Traits().Repeats {
				return listScheduledRuns(x, st)
			}
			runs, err := x.node.Runs(x.ctx, job)
			if err != nil || x.json {
				return x.printJSON(runs, err)
			}
			return x.table(taskRunRows(runs, x.names()))
		}),
	})
}

func taskRunRows(runs []api.JobRun, names render.Names) [][]string {
	rows := [][]string{{"TASK", "STATE", "NODE", "RUN TIME", "COUNTS"}}
	for _, run := range runs {
		rows = append(rows, append([]string{run.Task}, runCells(run, names)...))
	}
	return rows
}

// runCells returns a run's state, its node, its duration and whether it counts.
func runCells(run api.JobRun, names render.Names) []string {
	took := "-" // a failure without a result records none
	if run.Took > 0 {
		took = render.Duration(run.Took)
	}
	counts := "no"
	if run.Counts {
		counts = "yes"
	} else if run.State == api.RunRunning || run.State == api.RunSilent {
		counts = "-"
	}
	return []string{string(run.State), names.Short(run.Worker), took, counts}
}

// scheduledRun is one start time of a schedule, with the runs of its task.
type scheduledRun struct {
	api.CommandStatus
	Runs []api.JobRun `json:"runs,omitempty"`
}

func listScheduledRuns(x *invocation, st api.JobStatus) error {
	runs, err := x.node.Runs(x.ctx, st.Job)
	if err != nil {
		return err
	}
	byTask := map[string][]api.JobRun{}
	for _, run := range runs {
		byTask[run.Task] = append(byTask[run.Task], run)
	}

	all := []scheduledRun{}
	_, err = route.Commands.Call(x.ctx, x.node, st.Job, func(c api.CommandStatus) error {
		all = append(all, scheduledRun{c, byTask[c.Task]})
		return nil
	})
	if err != nil || x.json {
		return x.printJSON(all, err)
	}

	if past := st.Schedule.Dropped; past.Before > 0 {
		fmt.Fprintf(x.stderr, "Dropped %s: %d succeeded, %d failed, %d skipped.\n",
			quantity.Count(past.Before, "earlier run"), past.Ended-past.Failed, past.Failed, past.Before-past.Ended)
	}
	if !st.Schedule.Next.IsZero() {
		defer fmt.Fprintf(x.stderr, "The next run is at %s.\n", render.Time(&st.Schedule.Next))
	}
	return x.table(scheduledRunRows(all, x.names()))
}

// scheduledRunRows returns a row for each start time, or for each of its runs if it has several or a silent one.
// Skipped runs in a row share one.
func scheduledRunRows(all []scheduledRun, names render.Names) [][]string {
	rows := [][]string{{"RUN", "SCHEDULED", "STATE", "NODE", "RUN TIME", "COUNTS"}}
	firstSkipped := 0
	for i, run := range all {
		if run.isSkipped() && i > 0 && all[i-1].isSkipped() {
			rows[len(rows)-1][0] = fmt.Sprintf("%d-%d", firstSkipped, run.Index)
			continue
		}
		firstSkipped = run.Index
		for _, cells := range run.cells(names) {
			rows = append(rows, append([]string{strconv.Itoa(run.Index), render.Time(&run.Scheduled)}, cells...))
		}
	}
	return render.LastColumnIf(slices.ContainsFunc(all, scheduledRun.isRepeated), rows)
}

func (r scheduledRun) isSkipped() bool { return r.State == api.CommandSkipped && !r.isRepeated() }

func (r scheduledRun) isRepeated() bool { return len(r.Runs) > 1 }

// cells returns the last columns of the rows of a start time, as runCells does.
func (r scheduledRun) cells(names render.Names) (rows [][]string) {
	isSilent := len(r.Runs) == 1 && r.Runs[0].State == api.RunSilent
	switch {
	case r.isRepeated() || isSilent:
		for _, run := range r.Runs {
			rows = append(rows, runCells(run, names))
		}
		return rows
	case r.Report.Defined():
		return [][]string{{string(r.State), names.Short(r.Worker), render.Duration(r.Took), "yes"}}
	case r.State == api.CommandUnfinished && len(r.Runs) == 1 && r.Runs[0].State == api.RunRunning:
		return [][]string{{string(r.State), names.Short(r.Runs[0].Worker), render.Duration(r.Runs[0].Took), "-"}}
	}
	return [][]string{{string(r.State), "-", "-", "-"}}
}
