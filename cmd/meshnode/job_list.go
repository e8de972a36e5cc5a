package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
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
	query     api.JobQuery
	all, mine bool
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
ELAPSED is the time from the submission to the end, and includes any wait.

--state takes open, ended, succeeded, failed, or any state that job ls or top shows. A job
that ended with a failed command counts as failed. Filters apply before --limit.`,
		example: `meshnode job ls
meshnode job ls --limit 10
meshnode job ls --mine --state failed --since 7d
meshnode job ls --state running --json | jq -r '.[].job'`,
		json:   true,
		check:  l.check,
		onNode: l.run,
	})
	cmd.Flags().IntVar(&l.query.Limit, "limit", jobsShown, "number of jobs to list")
	cmd.Flags().BoolVar(&l.all, "all", false, "list all jobs")
	cmd.Flags().BoolVar(&l.mine, "mine", false, "list only the jobs of this node, or of its owner's machines")
	cmd.Flags().StringSliceVar(&l.query.States, "state", nil, "list only the jobs in one of these states, such as open or failed,cancelled")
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
	case x.changed("state") && len(l.query.States) == 0:
		return errors.New("--state must not be empty")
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
	_, err = jobquery.Parse(l.query)
	return err
}

func (l *jobListing) run(x *invocation) error {
	if l.mine {
		self, err := x.node.Status(x.ctx)
		if err != nil {
			return err
		}
		l.query.Person = self.Person
		if self.Person == "" {
			l.query.Submitter = self.ID
		}
	}
	found, err := x.node.FindJobs(x.ctx, l.query)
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
		err = x.table(jobRows(shown, ownerNames(x, shown), time.Now()))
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
	if list.Cut {
		fmt.Fprintln(x.stderr, "meshnode: warning: the list is too long and lacks the oldest jobs; narrow it with --mine or --state")
	}
	if missing := uncovered(list); missing != "" {
		fmt.Fprintf(x.stderr, "meshnode: warning: the list may be incomplete: %s; see: %s peer ls\n", missing, x.Command())
	}
}

// uncovered describes the members that a list does not cover, or returns "".
func uncovered(list node.JobList) string {
	var parts []string
	add := func(count int, noun, state string) {
		if count > 0 {
			parts = append(parts, quantity.Count(count, noun)+state)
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
			st.Job.String(), render.JobTitle(st), s.State, s.Fraction, render.Time(st.Started),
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
