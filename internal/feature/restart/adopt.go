package restart

import (
	"context"
	"errors"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/task/handover"
	"github.com/meshnode/meshnode/scheduler"
)

// Adopt continues the scripts of the earlier process, and lets the node take work. It returns nil if there was no
// earlier process. The node must be ready, and must serve the sockets of its tasks.
func (s *Service) Adopt(ctx context.Context) *api.Restart {
	if s.inherited == nil {
		return nil
	}
	scripts := s.inherited.Scripts
	failures := make([]error, len(scripts))
	fanout.Each(len(scripts), scripts, func(i int, script *handover.Script) { failures[i] = s.adopt(ctx, script) })
	for _, script := range s.inherited.Stopped {
		scripts = append(scripts, script)
		failures = append(failures, errors.New("the node was still saving its output or a checkpoint, and has stopped it"))
	}
	s.inherited = nil

	_ = s.node.Engine.AwaitResumed(ctx) // only then does this node coordinate its jobs again
	if announced := s.node.Mesh.Marks().Of(s.node.Mesh.ID()).Restart; announced.Boot != 0 {
		announced.Done = true
		s.announce(ctx, announced)
	}
	_ = s.worker().Hold(ctx, false) // fails only if the node is stopping

	r := &api.Restart{Began: true, Version: s.node.Config.Version, Kept: []api.LocalWork{}, Ended: []api.LocalWork{}}
	for i, script := range scripts {
		work := api.LocalWork{Job: script.Job, Task: script.Task.String(), Name: script.Name, Since: time.Unix(0, script.Since)}
		if failures[i] == nil {
			r.Kept = append(r.Kept, work)
			continue
		}
		s.node.Config.Logger.Warn("a script did not outlast the restart", "job", script.Job, "task", script.Task, "why", failures[i])
		work.Why = failures[i].Error()
		r.Ended = append(r.Ended, work)
	}
	return r
}

// adopt continues one script, or else kills it.
func (s *Service) adopt(ctx context.Context, script *handover.Script) error {
	release, err := s.host.Residents.Inherit(&script.Child)
	if err != nil {
		return err
	}

	started := scheduler.Started{
		Job: script.Job, Task: script.Task, Inputs: script.Inputs, Turn: script.Turn,
		Since: time.Unix(0, script.Since), Memory: script.Memory, GPUs: script.GPUs, Yielded: script.Yielded,
	}
	run, err := s.worker().Adopt(ctx, started, script)
	if run != nil {
		lifetime.Await(ctx, run.Settled())
	}

	switch isTaken := release(); {
	case isTaken:
		return nil
	case err != nil:
		return err
	case run == nil:
		return errors.New("its job has ended")
	}
	return errors.New("the node could not continue it; see its log")
}
