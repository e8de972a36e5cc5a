package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/args/flagvalue"
	"github.com/meshnode/meshnode/internal/cli/jobs/result"
	"github.com/meshnode/meshnode/internal/cli/ui/explain"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/job/overview"
	"github.com/meshnode/meshnode/internal/frontend/notice"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

func newJobStatus(a *app) *cobra.Command {
	var verbose bool
	cmd := a.define(command{
		use:   "status JOB",
		short: "Show how a job is doing, and what to do next",
		details: `On a terminal, status says what ran, where, and how it ended or why it waits. With --verbose
or in a pipe, it also covers the job's tasks, workers and coordinators.

A job is scheduled, waiting, running, silent (its nodes do not answer), finishing (its result
is being replicated), succeeded, failed or cancelled. JSON has other states: there, a job
with failed commands is final. For a job's history, use meshnode job explain.`,
		example: "meshnode job status JOB\nmeshnode job status JOB --verbose\nmeshnode job status JOB --json | jq .workers",
		args:    exactly(1, "one job"),
		json:    true,
		onNode: onJob(api.UseRead, func(x *invocation, job protocol.CID) error {
			st, err := x.jobStatus(job)
			if err == nil && overview.WaitsForNode(st) {
				st.Candidates, err = route.JobCandidates.Call(x.ctx, x.node, job)
				err = x.optional("the reasons of the nodes", err)
			}
			if err != nil || x.json {
				return x.printJSON(st, err)
			}
			result.WarnModules(x.ctx, x.node, st, os.Stderr)
			if !verbose && render.IsTerminal(os.Stdout) {
				return x.printBrief(st)
			}
			notice.PrintLeftOut(x.stderr, overview.LeftOutOfFailed(st))
			known := x.names()
			d := render.Describe(st, known)
			rows := append(jobFacts(st, d, known), x.setbacks(st, known)...)
			if d.SoleTask != "" { // say where it runs
				if e, err := x.node.Explain(x.ctx, st.Job, d.SoleTask); err == nil && e.Now.State == "running" && e.Now.Text != "" {
					rows = append(rows, []string{"now", known.Replace(e.Now.Text)})
				}
			}
			if err := x.table(rows); err != nil || d.Trouble == "" {
				return err
			}
			return x.printf("\n%s\n", strings.TrimRight(d.Trouble, "\n"))
		}),
	})
	cmd.Flags().BoolVarP(&verbose, "verbose", "v", false, "show all that is known, as in a pipe")
	return cmd
}

// jobStatus returns a job's status with its changed outcomes. Most jobs can have none, and need no further query.
func (x *invocation) jobStatus(job protocol.CID) (node.JobStatus, error) {
	st, err := x.node.JobStatus(x.ctx, job)
	mayFollowFailure := st.RetryOf.Defined() || st.Policy.Script
	mayHaveVoidFailure := st.Rivals > 0 || st.Reopened != ""
	if err != nil || !mayFollowFailure && !mayHaveVoidFailure {
		return st, err
	}

	st.ChangedOutcomes, err = route.ChangedOutcomes.Call(x.ctx, x.node, job)
	return st, x.optional("changed outcomes of related jobs", err)
}

// optional handles the error of a query for some details of a status, which is valid without them.
func (x *invocation) optional(details string, err error) error {
	switch {
	case err == nil || errors.Is(err, route.ErrSandboxed):
	case x.ctx.Err() != nil:
		return err
	default:
		fmt.Fprintf(x.stderr, "meshnode: warning: %s are not shown: %v\n", details, err)
	}
	return nil
}

// jobFacts lays out the rows of job status. Those that depend on the job's kind come from d.
func jobFacts(st node.JobStatus, d render.Description, known render.Names) [][]string {
	rows := render.Facts{{"job", st.Job.String()}, {"name", render.OrDash(st.Name)}, {"state", render.JobState(st)}}
	rows = append(rows, render.CallFacts(st)...)
	rows = append(rows, d.Progress...)
	for _, p := range st.Preparing {
		rows.Add("preparing", render.Preparation(p, known))
	}
	if p := st.Progress; p != (protocol.Progress{}) {
		rows.Add("reported", fmt.Sprintf("%d of %d", p.Done, p.Total))
	}
	rows.Add("copies", copiesText(st))
	if st.Person != "" {
		rows.Add("owner", st.Person)
	}
	rows.Add("submitter", known.Of(st.Submitter))
	if render.IsTerminal(os.Stdout) {
		rows.Add("submitted", render.Time(st.Started))
	} else { // scripts know the row by the name of its JSON field
		rows.Add("started", render.Time(st.Started))
	}
	rows.Add("finished", render.Time(st.Finished))
	rows = append(rows, d.Result...)
	rows = append(rows, policyFacts(st, d, known)...)

	if st.Place > 0 {
		rows.Add("queue", fmt.Sprintf("number %d in line for a node", st.Place))
	}
	if len(st.Nodes) > 0 {
		rows.Add("longest task", render.JobRunTime(st))
		rows.Add("where", strings.Join(render.Map(st.Nodes, known.Short), ", "))
	}
	rows = append(rows, rankFacts(st, known)...)
	rows.Add("usage", render.Usage(st.PeakMemory, st.CPUTime))

	rows = append(rows, d.Runs...)
	if next := st.Schedule.Next; !next.IsZero() {
		rows.Add("next run", render.Time(&next))
	}
	if st.Preempted > 0 {
		rows.Add("preempted", quantity.Count(st.Preempted, "run")+" gave way to other work")
		rows.Add("preempted by", st.PreemptedBy.String())
	}
	if st.TakenOver {
		rows.Add("taken over", "portable nodes run it without a stationary node, until they next meet one")
	}
	rows.Add("silent", render.Silences(st, known)...)
	if st.Cause != protocol.CauseStartTime {
		reason, remedy := render.Waiting(st, known)
		rows.Add("waiting", reason)
		rows.Add("hint", remedy)
	}
	rows = append(rows, render.Candidates(st.Candidates, known)...)

	if st.Port != 0 {
		rows.Add("port", strconv.Itoa(st.Port))
	}
	for _, s := range st.Sessions {
		rows.Add("session", fmt.Sprintf("%s: %s in task %s, since %s",
			known.Of(s.Member), termtext.Printable(string(s.Kind)), termtext.Printable(s.Task), render.Time(&s.Since)))
	}
	rows.Add("coordinators", known.List(st.Stewards))
	if overview.IsOneScript(st) && len(st.Nodes) > 0 { // the task that assembles its result would look like a second run
		return rows
	}
	for _, id := range render.ByCount(st.Workers) {
		rows.Add("worker", known.Of(id)+": "+quantity.Count(st.Workers[id], "task"))
	}
	return rows
}

// copiesText formats a job's number of copies, with the target if there are too few.
func copiesText(st node.JobStatus) string {
	text := strconv.Itoa(st.Copies)
	if st.Copies < st.CopiesWanted && st.State != protocol.StatePending {
		text += " of " + strconv.Itoa(st.CopiesWanted)
	}
	if st.Copies < st.CopiesWanted && st.State == protocol.StateFinal && st.Rivals > 0 {
		text += " when it ended" // on one side of a partition; repair has made the others since
	}
	if st.Uncommitted && st.State.Ended() {
		text += "; a retry depends on the job's submitter until its inputs are copied"
	} else if st.Uncommitted {
		text += "; the job depends on its submitter until its inputs are copied"
	}
	if st.CommitError != "" {
		text += ", which has failed so far: " + termtext.Printable(st.CommitError)
	}
	return text
}

// policyFacts returns the rows that are shown only when they differ from the defaults.
func policyFacts(st node.JobStatus, d render.Description, known render.Names) [][]string {
	var rows render.Facts
	if p := st.Policy; p != (protocol.Policy{}) && p != (protocol.Policy{}).WithDefaults() {
		text := d.Order
		if p.Priority != 0 {
			text += ", priority " + strconv.Itoa(p.Priority)
		}
		if p.Preemptible {
			text += ", preemptible"
		}
		if d.Retries != "" {
			text += ", " + d.Retries
		}
		rows.Add("policy", text)
	}
	rows.Add("verification", render.Verification(st.Policy))
	rows.Add("mode", string(st.Mode))
	rows.Add("image", termtext.Printable(st.Image.Reference))
	rows.Add("digest", st.Image.Digest)
	rows.Add("requires", (*flagvalue.Requirement)(&st.Require).String())
	for _, m := range st.Require.Mounts {
		rows.Add("mount", termtext.Printable(m.String()))
	}
	if limit := st.Policy.TimeLimit; limit > 0 {
		rows.Add("time limit", render.Duration(limit)+" for each task, with its grace period and retries")
	}
	if st.RunUntil != nil && !st.State.Ended() {
		rows.Add("expires", render.Time(st.RunUntil))
	}
	rows.Add("retry of", st.RetryOf.String())
	if st.CommandsFailed > 0 {
		rows.Add("failures", "see: meshnode job logs "+st.Job.String())
	}
	rows = append(rows, d.Repeated...)
	for _, id := range st.Distrusted {
		rows.Add("distrusted", known.Of(id)+": outvoted, so its results for this job are ignored")
	}
	return rows
}

func newJobCounters(a *app) *cobra.Command {
	return a.define(command{
		use:   "counters JOB",
		short: "Print a job's counters",
		details: `Counters are summed over the finished tasks, and a task that ran twice counts once. As in
Hadoop Streaming, a program increments one by writing this line to standard error:

  reporter:counter:GROUP,NAME,AMOUNT`,
		example: "meshnode job counters JOB\nmeshnode job counters JOB --json",
		args:    exactly(1, "one job"),
		json:    true,
		onNode: onJob(api.UseRead, func(x *invocation, job protocol.CID) error {
			all, err := x.node.Counters(x.ctx, job)
			if err != nil || x.json {
				return x.printJSON(all, err)
			}
			return printCounters(x.out, all)
		}),
	})
}

// printCounters prints counters in Hadoop's format.
func printCounters(w io.Writer, all []node.Counter) error {
	if _, err := fmt.Fprintf(w, "Counters: %d\n", len(all)); err != nil {
		return err
	}
	for i, c := range all {
		if i == 0 || all[i-1].Group != c.Group {
			fmt.Fprintf(w, "\t%s\n", termtext.Printable(c.Group))
		}
		if _, err := fmt.Fprintf(w, "\t\t%s=%d\n", termtext.Printable(c.Name), c.Value); err != nil {
			return err
		}
	}
	return nil
}

func newJobExplain(a *app) *cobra.Command {
	return a.define(command{
		use:   "explain JOB [TASK]",
		short: "Explain what happened to a job or task",
		details: `For a job, explain shows its stages, its workers, where its time went, the nodes that
declined its tasks, and notable events. For a task, it shows every offer, bid and run.
The last line gives the current state and the reason for any wait. TASK is STAGE/INDEX,
such as 0/17 or map/17, or an index of an array.`,
		example: "meshnode job explain JOB\nmeshnode job explain JOB 0/17\nmeshnode job explain JOB reduce/3 --json | jq .now",
		args:    jobAndTask,
		json:    true,
		onNode: reportOnJob(func(x *invocation, job protocol.CID) error {
			task, err := x.task(job, firstOr(x.args[1:], ""))
			if err != nil {
				return err
			}
			e, err := x.node.Explain(x.ctx, job, task)
			if errors.Is(err, node.ErrUnknownTask) {
				return cause.WithHint(err, "see the job's tasks with: "+x.Command()+" job explain "+job.String())
			}
			if err != nil || x.json {
				return x.printJSON(e, err)
			}
			return x.printf("%s", explain.Text(e, x.names(), x.Command()))
		}),
	})
}

// taskPattern matches a task name, the number of a command, or a run of a schedule.
var taskPattern = regexp.MustCompile(`^(([\w-]+/)?[0-9]+|latest|next)$`)

// task resolves the index of an array, or the number of a command of each, to STAGE/INDEX.
func (x *invocation) task(job protocol.CID, text string) (string, error) {
	if text == "" || strings.Contains(text, "/") {
		return text, nil
	}
	if st, err := x.node.JobStatus(x.ctx, job); err == nil && !st.Commands {
		return "", x.usagef("a task must be STAGE/INDEX, such as 0/17 or map/17, not %q", text)
	}
	t, err := route.CommandTask.Call(x.ctx, x.node, route.Task{Job: job, Name: text})
	return t.Task, err
}

// jobAndTask accepts a job and an optional task.
func jobAndTask(cmd *cobra.Command, args []string) error {
	if len(args) == 2 && !taskPattern.MatchString(args[1]) {
		return fmt.Errorf("a task must be STAGE/INDEX, such as 0/17 or map/17, or an index of an array, not %q", args[1])
	}
	return between(1, 2, "a job and an optional task")(cmd, args)
}
