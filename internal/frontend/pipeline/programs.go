package pipeline

import (
	"context"
	"slices"
	"sync"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/frontend/envplan"
	"github.com/meshnode/meshnode/internal/frontend/native"
	"github.com/meshnode/meshnode/protocol"
)

// PlacePrograms restricts a job to the nodes that can run its compiled programs, and fails if no node can.
func PlacePrograms(ctx context.Context, node Assessor, job native.Job, need *protocol.Require, notify func(Notice)) error {
	programs := native.Find(job)
	if len(programs) == 0 {
		return nil
	}

	placed, err := native.Place(programs, need.Labels, workersFor(ctx, node, *need))
	if err != nil {
		return err
	}
	for _, text := range placed.Warnings {
		notify(FileWarning(text))
	}
	need.Labels = slices.Concat(need.Labels, placed.Labels)
	if len(placed.Nodes) > 0 {
		need.Nodes = placed.Nodes
	}
	return nil
}

// checkReplacements warns of the first new program that a node of a retry cannot run. It refuses none, because the
// job's code is not at hand, and may never call the program.
func (p *Steps) checkReplacements(ctx context.Context, spec api.RetrySpec, need protocol.Require) {
	files := spec.Files
	if spec.Script != nil {
		files = slices.Concat([]api.Replacement{*spec.Script}, files)
	}
	workers := sync.OnceValue(func() []native.Worker { return workersFor(ctx, p.Node, need) })
	for _, f := range files {
		program, ok := native.Executable(f.Name, f.Path)
		if !ok {
			continue
		}
		if why := native.Misfit(program, need.Labels, workers()); why != "" {
			p.Notify(FileWarning(why + "; a retry keeps the job's nodes, so build it for them, or submit the job again"))
			return
		}
	}
}

// workersFor returns the members that could run a job, and those of which that is unknown.
func workersFor(ctx context.Context, node Assessor, need protocol.Require) (workers []native.Worker) {
	answer, _ := node.Candidates(ctx, api.CandidateQuery{Require: need}) // the submission reports a failure
	if len(answer.Silent) > 0 {
		workers = append(workers, native.Worker{})
	}
	for _, m := range answer.Members {
		switch p := m.Peer; {
		case m.Obstacle.Passes():
			workers = append(workers, native.Worker{ID: p.ID.String(), Name: p.Name, Labels: slices.Concat(p.Platform, p.Capabilities)})
		case m.Obstacle == protocol.ObstacleUnknown:
			workers = append(workers, native.Worker{Name: p.Name})
		}
	}
	return workers
}

// networkFor says whether the commands of a job can download.
func networkFor(ctx context.Context, node Assessor, need protocol.Require) envplan.Network {
	answer, _ := node.Candidates(ctx, api.CandidateQuery{Require: need}) // the submission reports a failure
	workers := slices.DeleteFunc(answer.Members, func(m api.PeerCandidate) bool { return !m.Obstacle.Passes() })
	isConfined := func(m api.PeerCandidate) bool { return m.Peer.Sandbox }
	switch {
	case need.Network || !slices.ContainsFunc(workers, isConfined):
		return envplan.MayHaveNetwork
	case slices.ContainsFunc(workers, func(m api.PeerCandidate) bool { return !isConfined(m) || m.Peer.SandboxNetwork }):
		return envplan.NetworkOnRequest // it also keeps the job from the other sandboxes
	}
	return envplan.NoNetwork
}

// Planner is an Assessor that can also try a job without submitting it.
type Planner interface {
	Assessor
	Plan(ctx context.Context, spec api.JobSpec, report api.Progress) (api.Plan, error)
}

// CheckRunnable fails with api.ErrNoCapableNode if no members meet the requirements of a job of commands. It needs none
// of the job's files, so a caller can ask before it stores them. It leaves any doubt to the submission.
func CheckRunnable(ctx context.Context, node Planner, job api.JobSpec, stage string) error {
	query := api.CandidateQuery{Require: job.Require, Ranks: job.Ranks, OwnRegion: true}
	answer, _ := node.Candidates(ctx, query) // the submission reports a failure
	isUnable := func(m api.PeerCandidate) bool { return m.Obstacle == protocol.ObstacleUnable }
	others := slices.DeleteFunc(answer.Members, isUnable)
	if len(others) >= max(1, job.Ranks.Nodes) {
		return nil
	}

	// The node's own check also asks other regions, and waits for members that have just started.
	probe := api.JobSpec{Require: job.Require, Ranks: job.Ranks}
	probe.Policy = protocol.Policy{Script: job.Policy.Script, WaitForNode: job.Policy.WaitForNode}
	probe.Stages = []api.StageSpec{{Name: stage, Tasks: 1, Steps: []api.ProgramSpec{{Kind: protocol.Exec, Command: "true", Errands: true}}}}
	if plan, err := node.Plan(ctx, probe, nil); err == nil && plan.Unable != "" {
		return protocol.WithLacks(cause.WithDetail(api.ErrNoCapableNode, plan.Unable), plan.Lacks...)
	}
	return nil
}
