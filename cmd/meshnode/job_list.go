package main

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/render"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/node"
)

// jobsShown is the default number of jobs listed.
const jobsShown = 500

func newJobList(a *app) *cobra.Command {
	var asJSON, all bool
	limit := jobsShown
	cmd := &cobra.Command{
		Use:     "ls",
		Aliases: []string{"list"},
		Short:   "List jobs, newest first",
		Long: `List jobs, newest first.

The list covers the jobs that live nodes know, and a warning says if others may be
missing. With --json, all of them are printed unless you pass --limit.`,
		Example: "meshnode job ls\nmeshnode job ls --limit 10\nmeshnode job ls --json | jq -r '.[] | select(.state == \"running\") | .job'",
		Args:    exactly(0, "no arguments"),
	}
	list := a.withNode(func(cmd *cobra.Command, _ []string, c *localapi.Client) error {
		fetch := min(limit, math.MaxInt-1) + 1 // one more shows whether there are older jobs
		if all || asJSON && !cmd.Flags().Changed("limit") {
			fetch, limit = 0, math.MaxInt
		}
		found, err := c.ListJobs(cmd.Context(), fetch)
		if err != nil {
			return err
		}
		if missing := uncovered(found); missing != "" {
			defer fmt.Fprintf(cmd.ErrOrStderr(), "meshnode: warning: the list may be incomplete: %s; see: %s peer ls\n", missing, a.Command())
		}
		jobs := found.Jobs
		shown := jobs[:min(len(jobs), limit)]
		if asJSON {
			return render.JSON(cmd.OutOrStdout(), shown)
		}
		if err := render.Table(cmd.OutOrStdout(), jobRows(shown)); err != nil {
			return err
		}
		if len(jobs) > len(shown) {
			fmt.Fprintf(cmd.ErrOrStderr(), "There are older jobs. List all with: %s job ls --all\n", a.Command())
		}
		return nil
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case limit < 1:
			return clierr.Usage(cmd, fmt.Errorf("--limit must be positive, not %d", limit))
		case all && cmd.Flags().Changed("limit"):
			return clierr.Usage(cmd, errors.New("--all and --limit cannot be combined"))
		}
		return list(cmd, args)
	}
	cmd.Flags().IntVar(&limit, "limit", jobsShown, "number of jobs to list")
	cmd.Flags().BoolVar(&all, "all", false, "list all jobs")
	jsonFlag(cmd, &asJSON)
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

func jobRows(jobs []node.JobStatus) [][]string {
	rows := [][]string{{"JOB", "NAME", "STATE", "TASKS", "STARTED"}}
	for _, st := range jobs {
		rows = append(rows, []string{
			st.Job.String(), render.OrDash(st.Name), render.JobState(st), render.JobFraction(st), render.Time(st.Started),
		})
	}
	return rows
}
