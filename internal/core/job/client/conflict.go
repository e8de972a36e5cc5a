package client

import (
	"context"
	"fmt"
	"slices"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/protocol"
)

// maxBasisDepth bounds the chain of dependencies that a job's result is checked against. A script gets the files of
// as many.
const maxBasisDepth = 16

// maxSeenContests bounds the jobs in seenContests.
const maxSeenContests = 1024

// joinContests returns the successes and the choices that either of two views has. The nodes of two sides that have
// just met may each know only their own success.
func joinContests(views ...*protocol.JobState) (c protocol.Contest) {
	for _, s := range views {
		for _, success := range s.Contest.Successes {
			c.AddSuccess(success)
		}
		for _, choice := range s.Contest.Choices {
			c.AddChoice(choice)
		}
	}
	for _, s := range views {
		nodes := slices.Concat(s.Nodes, s.Stewards)
		if s.Output != 0 && len(nodes) > 0 {
			c.AddSuccess(protocol.Success{Node: nodes[0], Root: s.Root, Output: s.Output})
		}
	}
	return c
}

// seenContests remembers the conflicts that this node has found by comparing views. The coordinators need a moment to
// exchange their successes, and one of them alone would meanwhile make the job succeed again. It is safe for concurrent use.
type seenContests struct {
	byJob *lru.Cache[protocol.CID, protocol.Contest]
}

func newSeenContests() seenContests {
	byJob, _ := lru.New[protocol.CID, protocol.Contest](maxSeenContests) // it fails only for a size below 1
	return seenContests{byJob}
}

func (seen seenContests) has(job protocol.CID) bool { return seen.byJob.Contains(job) }

// join returns a view with what was seen earlier, and remembers its contest.
func (seen seenContests) join(s protocol.JobState) *protocol.JobState {
	if earlier, ok := seen.byJob.Get(s.Job); ok {
		s.SetContest(joinContests(&s, &protocol.JobState{Contest: earlier}))
	}
	if !s.Contest.IsZero() {
		seen.byJob.Add(s.Job, s.Contest)
	}
	return &s
}

// CheckBasis returns the state of a job as its readers must see it. It withholds the result of a script that has started
// after an outcome which no longer counts, directly or through other jobs. A dependency that is gone or out of reach
// changes nothing, and neither do those of a job whose result a user has chosen.
func (c *Client) CheckBasis(ctx context.Context, s protocol.JobState) protocol.JobState {
	if s.State != protocol.StateFinal {
		return s
	}
	seen := map[protocol.Basis]bool{}
	level := unseenBasis(&s, seen)
	for depth := 0; depth < maxBasisDepth && len(level) > 0; depth++ {
		states := make([]protocol.JobState, len(level))
		fanout.Each(parallelFetches, level, func(i int, b protocol.Basis) { states[i], _ = c.Lookup(ctx, b.Job) })

		var next []protocol.Basis
		for i, b := range level {
			if cause, why := b.Check(&states[i]); cause != "" {
				s.Withhold(cause, why)
				return s
			}
			next = append(next, unseenBasis(&states[i], seen)...)
		}
		level = next
	}
	return s
}

func unseenBasis(s *protocol.JobState, seen map[protocol.Basis]bool) (unseen []protocol.Basis) {
	if len(s.Contest.Choices) > 0 {
		return nil
	}
	for _, b := range s.Basis {
		if !seen[b] {
			seen[b] = true
			unseen = append(unseen, b)
		}
	}
	return unseen
}

// CheckNoConflict fails with api.ErrInput if a job cannot be retried because of a conflict.
func CheckNoConflict(s protocol.JobState) error {
	if s.Cause != protocol.CauseConflict {
		return nil
	}
	return fmt.Errorf("%w: job %s has succeeded with different results; choose one with: meshnode job choose %[2]s --node NODE", api.ErrInput, s.Job)
}

// Choose settles a conflict in favor of the success with the given root. It does nothing if that is chosen already.
func (c *Client) Choose(ctx context.Context, job, root protocol.CID) error {
	s, err := c.State(ctx, job)
	if err != nil {
		return err
	}
	c.lastFinal.Store(nil)
	at := slices.IndexFunc(s.Contest.Successes, func(success protocol.Success) bool { return success.Root == root })
	switch {
	case at >= 0 && s.Root == root:
		return nil
	case s.Cause != protocol.CauseConflict:
		return fmt.Errorf("%w: job %s has no conflict to settle", api.ErrInput, job)
	case at < 0:
		return fmt.Errorf("%w: %s is not a result of job %s", api.ErrInput, root, job)
	case !c.cluster.ActsFor(c.cluster.ID(), s.Submitter) && !c.isAdmin():
		return fmt.Errorf("%w: job %s belongs to node %s", api.ErrNotSubmitter, job, s.Submitter)
	case !c.cluster.AllHave(protocol.LevelChoices):
		return fmt.Errorf("%w: a member of 0.6.0 would ignore the choice; update or remove it first", api.ErrInput)
	}

	choice := s.Contest.Choose(s.Contest.Successes[at])
	if err := c.state(ctx, s, protocol.Fact{Job: job, Kind: protocol.Resolved, Choice: &choice}, detailWait(s)); err != nil {
		return fmt.Errorf("no coordinator accepted the choice: %w", err)
	}
	return nil
}
