package restart

import (
	"context"
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/job/engine"
	"github.com/meshnode/meshnode/protocol"
)

// minRoom is the free space that it takes to store the end of a script's output, which is still in memory.
const minRoom = 4 << 20

// survey is the work on a node at one moment.
type survey struct {
	tasks  []engine.LocalRun // all that run
	kept   []engine.LocalRun
	ending []api.LocalWork // the other tasks, and the pools and processes
}

func (s *Service) survey(ctx context.Context) (found survey, _ error) {
	runs, err := s.worker().Running(ctx)
	if err != nil {
		return found, err
	}
	found.tasks = runs
	found.ending = []api.LocalWork{}
	for _, run := range runs {
		if why := s.obstacle(run); why != "" {
			found.ending = append(found.ending, describe(run, why))
		} else {
			found.kept = append(found.kept, run)
		}
	}

	for _, pool := range s.node.Calls.Pools() {
		found.ending = append(found.ending, api.LocalWork{Name: pool.Name, Since: pool.Started, Why: "it is a pool of a program on this node"})
	}
	if n := s.node.Calls.Processes(); n > 0 {
		found.ending = append(found.ending, api.LocalWork{Name: "actors and processes", Why: fmt.Sprintf("this node hosts %d", n)})
	}
	return found, nil
}

// Tasks returns the tasks that run on the node. Those that a restart would keep have no Why.
func (s *Service) Tasks(ctx context.Context) (tasks []api.LocalWork) {
	runs, _ := s.worker().Running(ctx) // a node that has stopped runs none
	for _, run := range runs {
		tasks = append(tasks, describe(run, s.obstacle(run)))
	}
	return tasks
}

func (w survey) keeps(job protocol.CID, k protocol.Key) bool {
	return slices.ContainsFunc(w.kept, func(r engine.LocalRun) bool { return r.Job == job && r.Task == k })
}

func (w survey) has(run engine.LocalRun) bool {
	return slices.ContainsFunc(w.tasks, func(r engine.LocalRun) bool { return r.Handover == run.Handover })
}

func (w survey) describeKept() []api.LocalWork {
	all := []api.LocalWork{}
	for _, run := range w.kept {
		all = append(all, describe(run, ""))
	}
	return all
}

func describe(run engine.LocalRun, why string) api.LocalWork {
	return api.LocalWork{Job: run.Job, Task: run.Task.String(), Name: run.Manifest.Name, Since: run.Since, Why: why}
}

// obstacle returns why a run cannot outlast a restart, or "".
func (s *Service) obstacle(run engine.LocalRun) string {
	m := run.Manifest
	switch {
	case m.Ranks.Nodes > 0:
		return "it is a rank of a job with --nodes"
	case m.Access.Shell:
		return "it is a shell"
	case run.Handover == nil:
		return "it is not a script"
	case len(m.Require.Mounts) > 0:
		return "it has a mount, which the node serves"
	case m.Policy.Once:
		return "its job has --once, which binds it to this process"
	case !m.RunsCommands():
		return "it is a function, which needs its node to return its result"
	case run.Stopping:
		return "it is being stopped"
	case s.node.Store.Room() != nil || s.node.Store.Space().Free < minRoom:
		return "the store has no room for what it has printed"
	case !run.Handover.IsReady():
		return "it has not started yet, or has not read all of its standard input"
	}
	return ""
}
