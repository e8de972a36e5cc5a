package main

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/charmbracelet/x/ansi"
	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/job/overview"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// jobsShown is the default number of jobs listed.
const jobsShown = 500

func newJobList(a *app) *cobra.Command {
	var all bool
	limit := jobsShown
	cmd := a.define(command{
		use:     "ls",
		aliases: []string{"list"},
		short:   "List jobs, newest first",
		details: `The list covers the jobs that live nodes know, and a warning says if others may be
missing. With --json, all of them are printed unless you pass --limit. ELAPSED is the time
from the submission to the end, and includes any wait.`,
		example: "meshnode job ls\nmeshnode job ls --limit 10\nmeshnode job ls --json | jq -r '.[] | select(.state == \"running\") | .job'",
		json:    true,
		check: func(x *invocation) error {
			switch {
			case limit < 1:
				return fmt.Errorf("--limit must be positive, not %d", limit)
			case all && x.changed("limit"):
				return errors.New("--all and --limit cannot be combined")
			}
			return nil
		},
		onNode: func(x *invocation) error {
			fetch := min(limit, math.MaxInt-1) + 1 // one more shows whether there are older jobs
			if all || x.json && !x.changed("limit") {
				fetch, limit = 0, math.MaxInt
			}
			found, err := x.node.ListJobs(x.ctx, fetch)
			if err != nil {
				return err
			}
			if missing := uncovered(found); missing != "" {
				defer fmt.Fprintf(x.stderr, "meshnode: warning: the list may be incomplete: %s; see: %s peer ls\n", missing, x.Command())
			}
			shown := found.Jobs[:min(len(found.Jobs), limit)]
			if x.json {
				return render.JSON(x.out, shown)
			}
			if err = x.table(jobRows(shown, x.names(), time.Now())); err == nil && len(found.Jobs) > len(shown) {
				fmt.Fprintf(x.stderr, "There are older jobs. List all with: %s job ls --all\n", x.Command())
			}
			return err
		},
	})
	cmd.Flags().IntVar(&limit, "limit", jobsShown, "number of jobs to list")
	cmd.Flags().BoolVar(&all, "all", false, "list all jobs")
	return cmd
}

// uncovered describes the members that a list does not cover, or returns "".
func uncovered(list node.JobList) string {
	var parts []string
	add := func(count int, noun, state string) {
		if count > 0 {
			parts = append(parts, render.Count(count, noun)+state)
		}
	}
	add(list.Offline, "member", " offline")
	add(list.Silent, "member", " not answering")
	add(list.SilentRegions, "region", " not answering")
	return strings.Join(parts, ", ")
}

// maxWaitingShown is the length to which a table cuts the reason for a wait.
const maxWaitingShown = 80

func jobRows(jobs []node.JobStatus, names render.Names, now time.Time) [][]string {
	rows := [][]string{{"JOB", "NAME", "STATE", "TASKS", "STARTED", "OWNER", "WHERE", "LONGEST TASK", "ELAPSED", "WAITING"}}
	reasons := map[string]string{} // a queue repeats a few, and finding the names in them is slow
	for _, st := range jobs {
		if reasons[st.Waiting] == "" {
			reason, _ := render.Waiting(st, names)
			reasons[st.Waiting] = render.OrDash(ansi.Truncate(overview.WithJobNames(reason), maxWaitingShown, "..."))
		}
		s := render.Summarize(st)
		rows = append(rows, []string{
			st.Job.String(), render.OrDash(st.Name), s.State, s.Fraction, render.Time(st.Started),
			names.Short(st.Submitter), render.JobWhere(st, names), render.JobRunTime(st), render.JobElapsed(st, now),
			cmp.Or(silenceNote(st, names), nextRunNote(st), reasons[st.Waiting]),
		})
	}
	return rows
}

// silenceNote returns what job ls shows for a job with a silent run, unless that is only part of a larger absence.
func silenceNote(st node.JobStatus, names render.Names) string {
	if st.Cause == protocol.CauseAway {
		return ""
	}
	return render.BriefSilence(st, names)
}

// nextRunNote returns what job ls shows for a job that waits for its start time, or for a schedule that runs.
func nextRunNote(st node.JobStatus) string {
	hasOtherReason := st.Waiting != "" && st.Cause != protocol.CauseStartTime
	if st.Schedule.Next.IsZero() || hasOtherReason {
		return ""
	}
	return "next run " + render.Time(&st.Schedule.Next)
}
