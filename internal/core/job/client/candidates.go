package client

import (
	"context"
	"math"

	"github.com/meshnode/meshnode/internal/core/job/candidate"
	"github.com/meshnode/meshnode/internal/core/job/overview"
	"github.com/meshnode/meshnode/internal/core/job/runnable"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

// Candidates says why each member does not run a job's next task. It is empty unless the job waits for a node.
func (c *Client) Candidates(ctx context.Context, job protocol.CID) ([]protocol.Candidate, error) {
	none := []protocol.Candidate{}
	s, err := c.State(ctx, job)
	if err != nil || !overview.WaitsForNode(statusOf(s)) {
		return none, err
	}
	m, err := c.manifest(ctx, s)
	if err != nil {
		return none, err
	}

	stall := c.stall(ctx, s)
	if stall == nil && s.Done == 0 { // a coordinator of an earlier release does not say which stage is next
		stall = &protocol.Stall{}
	}
	if stall == nil || stall.Stage >= len(m.Stages) {
		return none, nil
	}
	members, _ := runnable.Members(ctx, c.cluster, false)
	return candidate.ForJob(members, m, s.Region, *stall), nil
}

// stall returns what a job's active coordinator knows about its next task, or nil.
func (c *Client) stall(ctx context.Context, s protocol.JobState) *protocol.Stall {
	q := &protocol.Explain{Job: s.Job, From: math.MaxInt32} // without any history
	isActive := func(a *protocol.ExplainAnswer) bool { return a.Stall != nil }
	for _, a := range cluster.AskAll(ctx, c.cluster, s.Stewards, protocol.ExplainCall, q, rpc.CallWait, isActive) {
		if isActive(a) {
			return a.Stall
		}
	}
	return nil
}
