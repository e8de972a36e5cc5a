package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/charmbracelet/x/ansi"
	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/internal/core/job/overview"
	"github.com/meshnode/meshnode/internal/frontend/starttime"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// jobsShown is the default number of jobs listed.
const jobsShown = 500

// jobListing holds the options of job ls.
type jobListing struct {
	selection jobSelection
	query     api.JobQuery
	all       bool
	since     string
}

func newJobList(a *app) *cobra.Command {
	l := &jobListing{query: api.JobQuery{AllOpen: true, CheckActors: true, DescribeCalls: true}}
	cmd := a.define(command{
		use:     "ls",
		aliases: []string{"list"},
		short:   "List jobs, newest first",
		details: `The list has the newest 500 jobs and all older ones that have not ended, except a backlog
of calls, or with --json all jobs. It covers what live nodes know, and a warning says if
others may be missing.
ELAPSED is the time from the submission to the end, and includes any wait. On a terminal,
JOB is the end of the ID, and columns that do not fit are left out. A pipe gets everything.

--state takes open, ended, or any state that the list shows. A job that ended with a failed
command has failed. Filters apply before --limit.`,
		example: `meshnode job ls
meshnode job ls --limit 10
meshnode job ls --mine --state failed --since 7d
meshnode job ls --name 'sweep-*'
meshnode job ls --state running --json | jq -r '.[].job'`,
		json:   true,
		check:  l.check,
		onNode: l.run,
	})
	cmd.Flags().IntVar(&l.query.Limit, "limit", jobsShown, "number of jobs to list")
	cmd.Flags().BoolVar(&l.all, "all", false, "list all jobs")
	l.selection.addFlags(cmd, "list")
	cmd.Flags().StringVar(&l.since, "since", "", "leave out the jobs that ended before this time, such as 2h, 7d or 2030-01-31")
	return cmd
}

// check completes the query from the flags.
func (l *jobListing) check(x *invocation) (err error) {
	switch {
	case l.query.Limit < 1:
		return fmt.Errorf("--limit must be positive, not %d", l.query.Limit)
	case l.all && x.changed("limit"):
		return errors.New("--all and --limit cannot be combined")
	case l.all, x.json && !x.changed("limit"):
		l.query.Limit = 0
	}
	asksForQueue := x.changed("state") && !x.changed("limit")
	l.query.SkipBacklog = l.query.Limit > 0 && !asksForQueue
	if x.changed("since") {
		if l.query.Since, err = starttime.Since(l.since, time.Local, time.Now()); err != nil {
			return fmt.Errorf("--since %q: %w", l.since, err)
		}
	}
	return l.selection.check(x)
}

func (l *jobListing) run(x *invocation) error {
	found, err := l.selection.find(x, l.query)
	if err != nil {
		return err
	}

	shown := found.Jobs
	if x.changed("limit") { // scripts rely on the number of rows
		shown = shown[:min(len(shown), l.query.Limit)]
	}
	if x.json {
		err = render.JSON(x.out, shown)
	} else {
		err = printJobs(x, x.out, render.Width(os.Stdout), shown)
	}
	if err == nil {
		noteMissingJobs(x, found, len(found.Jobs)-len(shown)+found.Backlog)
	}
	return err
}

// ownerNames returns the names of the peers, and those of removed members if a job needs them. These are marked,
// because a replacement often has the same name.
func ownerNames(x *invocation, jobs []node.JobStatus) render.Names {
	names := render.Names{}
	maps.Copy(names, x.names())
	if !slices.ContainsFunc(jobs, func(st node.JobStatus) bool { return st.Person == "" && names[st.Submitter] == "" }) {
		return names
	}

	members, _ := route.Members.Call(x.ctx, x.node, route.None{}) // without them, the list shows IDs
	for _, m := range members {
		if m.Removed != nil && m.Removed.Name != "" {
			names[m.ID] = termtext.Printable(m.Removed.Name) + " (removed)"
		}
	}
	return names
}

// noteMissingJobs says what a printed list lacks. Open counts the jobs that it hides although they have not ended.
func noteMissingJobs(x *invocation, list node.JobList, open int) {
	switch {
	case open > 0:
		fmt.Fprintf(x.stderr, "There are older jobs, including %s. List all with: %s job ls --all\n", quantity.Count(open, "open job"), x.Command())
	case list.Older > 0 && !list.Cut && !x.json:
		fmt.Fprintf(x.stderr, "There are older jobs. List all with: %s job ls --all\n", x.Command())
	}
	warnOfGaps(x, list)
}

// warnOfGaps warns if a list may lack jobs that its query selects.
func warnOfGaps(x *invocation, list node.JobList) {
	if list.Cut {
		fmt.Fprintln(x.stderr, "meshnode: warning: the list is too long and lacks the oldest jobs; narrow it with --mine or --state")
	}
	if missing := jobquery.Uncovered(list); missing != "" {
		fmt.Fprintf(x.stderr, "meshnode: warning: the list may be incomplete: %s; see: %s peer ls\n", missing, x.Command())
	}
}

// maxWaitingShown is the length to which a table cuts the reason for a wait.
const maxWaitingShown = 80

// shortIDLength is how much of the end of a job's ID a terminal shows. Every command takes that for the job.
const shortIDLength = 8

var jobColumns = []render.Column{
	{Title: "JOB"},
	{Title: "NAME"},
	{Title: "STATE"},
	{Title: "TASKS", Dispensable: 1},
	{Title: "SUBMITTED", Dispensable: 5},
	{Title: "OWNER", Dispensable: 3},
	{Title: "WHERE", Dispensable: 4},
	{Title: "LONGEST TASK", Dispensable: 6},
	{Title: "ELAPSED", Dispensable: 2},
	{Title: "WAITING"},
}

// printJobs prints a table of jobs that fits a terminal. If width is 0, it prints all columns and whole IDs.
func printJobs(x *invocation, w io.Writer, width int, jobs []node.JobStatus) error {
	rows := jobRows(jobs, ownerNames(x, jobs), time.Now(), width > 0)
	if width == 0 {
		titles := render.Map(jobColumns, func(c render.Column) string { return c.Title })
		return render.Table(w, append([][]string{titles}, rows...))
	}
	_, err := fmt.Fprintln(w, strings.Join(render.Fit(jobColumns, rows, width), "\n"))
	return err
}

// jobRows returns the cells of jobColumns.
func jobRows(jobs []node.JobStatus, names render.Names, now time.Time, isNarrow bool) (rows [][]string) {
	reasons := map[string]string{} // a queue repeats a few, and finding the names in them is slow
	for _, st := range jobs {
		if reasons[st.Waiting] == "" {
			reason, _ := render.Waiting(st, names)
			if isNarrow {
				reason = overview.WithoutJobIDs(reason)
			}
			reasons[st.Waiting] = render.OrDash(ansi.Truncate(overview.WithJobNames(reason), maxWaitingShown, "..."))
		}
		s := render.Summarize(st)
		id, state := st.Job.String(), s.State
		if isNarrow {
			id = id[max(0, len(id)-shortIDLength):]
			state = s.ShortState
		}
		rows = append(rows, []string{
			id, render.JobTitle(st), state, s.Fraction, render.Time(st.Started),
			names.Owner(st.Owner()), render.JobWhere(st, names), render.JobRunTime(st), render.JobElapsed(st, now),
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
