package main

import (
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

func newJobRuns(a *app) *cobra.Command {
	return a.define(command{
		use:   "runs JOB",
		short: "List the runs of a schedule",
		details: `The list has the runs of submit --cron whose time has come, without those that --keep-runs
has dropped. The --task of job logs, job result and job cancel takes a run's number, latest
or next.`,
		example: "meshnode job runs nightly\nmeshnode job logs nightly --task latest\nmeshnode job result nightly --task 12 --files out",
		args:    exactly(1, "one job"),
		json:    true,
		onNode: onJob(func(x *invocation, job protocol.CID) error {
			st, err := x.node.JobStatus(x.ctx, job)
			if err != nil {
				return err
			}
			if st.Kind() != protocol.KindSchedule {
				return clierr.WithHint(fmt.Errorf("job %s is not a schedule", x.args[0]), "see its tasks with: "+x.Command()+" job explain "+job.String())
			}
			runs := []api.CommandStatus{}
			_, err = route.Commands.Call(x.ctx, x.node, job, func(run api.CommandStatus) error {
				runs = append(runs, run)
				return nil
			})
			if err != nil || x.json {
				return x.printJSON(runs, err)
			}
			if past := st.Schedule.Dropped; past.Before > 0 {
				fmt.Fprintf(x.stderr, "Dropped %s: %d succeeded, %d failed, %d skipped.\n",
					render.Count(past.Before, "earlier run"), past.Ended-past.Failed, past.Failed, past.Before-past.Ended)
			}
			if !st.Schedule.Next.IsZero() {
				defer fmt.Fprintf(x.stderr, "The next run is at %s.\n", render.Time(&st.Schedule.Next))
			}
			return x.table(runRows(runs, x.names()))
		}),
	})
}

// runRows returns a row for each run. Skipped runs in a row share one.
func runRows(runs []api.CommandStatus, names render.Names) [][]string {
	rows := [][]string{{"RUN", "SCHEDULED", "STATE", "NODE", "RUN TIME"}}
	firstSkipped := 0
	for i, run := range runs {
		if run.State == api.CommandSkipped && i > 0 && runs[i-1].State == api.CommandSkipped {
			rows[len(rows)-1][0] = fmt.Sprintf("%d-%d", firstSkipped, run.Index)
			continue
		}
		firstSkipped = run.Index
		where, took := "-", "-"
		if run.Report.Defined() {
			where, took = names.Short(run.Worker), render.Duration(run.Took)
		}
		rows = append(rows, []string{strconv.Itoa(run.Index), render.Time(&run.Scheduled), string(run.State), where, took})
	}
	return rows
}
