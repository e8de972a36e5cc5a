package batch

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/protocol"
)

// maxResumed bounds the checkpoints of a retry. Each is an input, as are the commands and the kept
// reports.
const maxResumed = protocol.MaxInputs - 2

// resume adds the checkpoints of a job's tasks to m, the manifest of its retry, if the choice calls
// for that; see api.RetrySpec.Resume. It describes the outcome in out. The checkpoints stay on this
// node until release is called.
func (s *Service) resume(ctx context.Context, j *job, tasks []int, choice *bool, m *protocol.Manifest, out *api.Retried) (release func(), err error) {
	if choice != nil && !*choice {
		return func() {}, nil
	}
	saved, err := s.withCheckpoints(ctx, j, tasks)
	out.Checkpoints = len(saved)
	wanted := choice != nil || len(out.Replaced) == 0 // by default, a job resumes unless its files were replaced
	out.Resumed = wanted && len(saved) > 0
	switch {
	case err != nil:
		return nil, err
	case len(saved) == 0 && choice != nil:
		return nil, fmt.Errorf("%w: no command to rerun has a checkpoint; omit --resume to start over", api.ErrInput)
	case !out.Resumed:
		return func() {}, nil
	case len(saved) > maxResumed:
		return nil, fmt.Errorf("%w: a retry can use at most %d checkpoints, not %d; pass --resume=false to start over", api.ErrInput, maxResumed, len(saved))
	}
	var releases []func()
	release = func() {
		for _, f := range releases {
			f()
		}
	}
	m.Retry.Checkpoints = map[int]protocol.CID{}
	for _, i := range saved {
		root, done, err := s.Checkpoints.Fetch(ctx, j.state.Job, j.manifest, protocol.Key{Index: tasks[i]})
		if err == nil && !root.Defined() {
			err = fmt.Errorf("%w: it has just expired", api.ErrNotFound)
		}
		if err != nil {
			release()
			return nil, fmt.Errorf("reading the checkpoint of task 0/%d: %w; pass --resume=false to start over", tasks[i], err)
		}
		releases, m.Retry.Checkpoints[i] = append(releases, done), root
	}
	m.Inputs = append(m.Inputs, slices.Compact(slices.Sorted(maps.Values(m.Retry.Checkpoints)))...)
	return release, nil
}

// withCheckpoints returns the positions in tasks of those that have a checkpoint.
func (s *Service) withCheckpoints(ctx context.Context, j *job, tasks []int) (saved []int, err error) {
	if !j.manifest.Traits().Scripts {
		return nil, nil
	}
	has, err := fanout.Map(ctx, parallelQueries, tasks, func(ctx context.Context, index int) (bool, error) {
		return s.Checkpoints.Has(ctx, j.state.Job, j.manifest, protocol.Key{Index: index})
	})
	for i := range tasks {
		if has[i] {
			saved = append(saved, i)
		}
	}
	return saved, err
}
