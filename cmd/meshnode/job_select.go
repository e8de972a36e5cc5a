package main

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/cli/ui/render"
	"github.com/meshnode/meshnode/internal/core/job/jobquery"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// jobSelection holds the flags with which job ls, job cancel and job rm select jobs.
type jobSelection struct {
	mine   bool
	states []string
	name   string

	pattern jobquery.Pattern // of name, once check has run
}

func (s *jobSelection) addFlags(cmd *cobra.Command, verb string) {
	cmd.Flags().BoolVar(&s.mine, "mine", false, verb+" the jobs of this node, or of its owner's machines")
	cmd.Flags().StringSliceVar(&s.states, "state", nil, verb+" only the jobs in one of these states, such as waiting or failed,cancelled")
	cmd.Flags().StringVar(&s.name, "name", "", verb+" only the jobs whose whole name matches this pattern, such as 'sweep-*'")
}

// check refuses empty values, because an unset variable of a shell must not select everything.
func (s *jobSelection) check(x *invocation) (err error) {
	if x.changed("state") && len(s.states) == 0 {
		return errors.New("--state must not be empty")
	}
	if x.changed("name") {
		if s.pattern, err = jobquery.ParsePattern(s.name); err != nil {
			return fmt.Errorf("--name %q: %w", s.name, err)
		}
	}
	_, err = jobquery.Parse(api.JobQuery{States: s.states})
	return err
}

// find returns the selected jobs that also meet a query.
func (s *jobSelection) find(x *invocation, query api.JobQuery) (api.JobList, error) {
	if len(s.states) > 0 {
		query.States = s.states
	}
	if s.mine {
		self, err := x.node.Status(x.ctx)
		if err != nil {
			return api.JobList{}, err
		}
		query.Person = self.Person
		if self.Person == "" {
			query.Submitter = self.ID
		}
	}
	if s.name == "" {
		return x.node.FindJobs(x.ctx, query)
	}
	return s.pattern.Find(x.ctx, x.node, query)
}

// jobChange cancels or removes the jobs that a command's arguments name, or else those that its flags select.
type jobChange struct {
	verb    string
	ofEnded bool // it applies to the jobs that have ended, instead of the open ones

	selection jobSelection
	yes       bool
	hasBegun  bool // apply has got past the selection and its confirmation
}

func (c *jobChange) addFlags(cmd *cobra.Command) {
	c.selection.addFlags(cmd, c.verb)
	cmd.Flags().BoolVar(&c.yes, "yes", false, "do not ask for a confirmation")
}

// checkArgs accepts either arguments or a selection.
func (c *jobChange) checkArgs(cmd *cobra.Command, args []string) error {
	selects := c.selection.mine || cmd.Flags().Changed("state") || cmd.Flags().Changed("name")
	switch {
	case !selects:
		return atLeast(1, "one or more jobs, or --mine, --state or --name")(cmd, args)
	case len(args) > 0:
		return fmt.Errorf("--mine, --state and --name cannot be combined with a job, such as %q; quote a pattern, as in --name 'sweep-*'", args[0])
	}
	return nil
}

func (c *jobChange) check(x *invocation) error { return c.selection.check(x) }

// apply calls do for each job, even after a failure. Text is the argument that has named the job, or else its ID.
func (c *jobChange) apply(x *invocation, do func(text string, job protocol.CID) error) error {
	if len(x.args) > 0 {
		c.hasBegun = true
		return changeJobs(x, api.UseEnd, do)
	}

	found, err := c.find(x)
	if err != nil {
		return err
	}
	if err := c.confirm(x, found); err != nil {
		return err
	}
	c.hasBegun = true

	// The newest come first, so a job is canceled before the one that it waits for could let it start.
	ids := render.Map(found.Jobs, func(st node.JobStatus) string { return st.Job.String() })
	err = eachCID(x, ids, func(job protocol.CID) error {
		err := do(job.String(), job)
		if errors.Is(err, node.ErrEnded) {
			fmt.Fprintf(x.stderr, "job %s has ended meanwhile\n", job)
		} else if err != nil {
			return fmt.Errorf("cannot %s job %s: %w", c.verb, job, err)
		}
		return nil
	})
	if err == nil && found.Cut {
		return cause.WithHint(errors.New("there are too many jobs for one list, so older ones may remain"),
			"run the command again; if it finds none, narrow it with --state, or with a name that has no wildcard")
	}
	if gap := jobquery.CheckWhole(found); err == nil && gap != nil {
		return fmt.Errorf("there may be more jobs to %s: %w", c.verb, gap)
	}
	return err
}

// find returns the selected jobs to which the change applies. They are the caller's own, even for an admin.
func (c *jobChange) find(x *invocation) (api.JobList, error) {
	self, err := x.node.Status(x.ctx)
	if err != nil {
		return api.JobList{}, err
	}
	wanted, err := jobquery.Parse(api.JobQuery{States: c.selection.states})
	if err != nil {
		return api.JobList{}, err
	}

	c.selection.mine = true
	found, err := c.selection.find(x, api.JobQuery{States: []string{c.phase()}, CheckActors: true, DescribeCalls: true})

	found.Jobs = slices.DeleteFunc(found.Jobs, func(st node.JobStatus) bool {
		return st.State.Ended() != c.ofEnded || !self.Owner().Same(st.Owner()) || !wanted.IsShownAs(&st)
	})
	return found, err
}

// phase returns the state of all jobs to which the change applies.
func (c *jobChange) phase() string {
	if c.ofEnded {
		return jobquery.Ended
	}
	return jobquery.Open
}

// confirm lists all of the jobs, and fails unless the user agrees. A script needs --yes even if no job matches, so that
// its mistake shows at once.
func (c *jobChange) confirm(x *invocation, found api.JobList) error {
	if len(found.Jobs) == 0 {
		fmt.Fprintf(x.stderr, "none of your %s jobs matches\n", c.phase())
	} else if err := printJobs(x, x.stderr, render.Width(os.Stderr), found.Jobs); err != nil {
		return err
	}
	warnOfGaps(x, found)

	jobs := quantity.Count(len(found.Jobs), "job")
	switch {
	case c.yes:
	case !render.CanConfirm(x.in, os.Stderr):
		return x.usagef("without a terminal, add --yes to %s the selected jobs", c.verb)
	case len(found.Jobs) > 0 && !render.Confirm(x.ctx, x.in, os.Stderr, c.verb+" "+jobs+"?"):
		return fmt.Errorf("did not %s %s", c.verb, jobs)
	}
	return nil
}
