// Package scriptrun takes one attempt of a script through an ordered list of hooks, which hooks.go explains.
//
// Other features take part through the context of the task: see [WithAccess] and [WithRank].
package scriptrun

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/feature/access/attach"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/storage"
)

// Runner runs the scripts of a node. It is safe for concurrent use.
type Runner struct {
	Scratch     string           // a directory for temporary files
	Checkpoints task.Checkpoints // if it is nil, scripts fail
	Leftovers   Leftovers        // may be nil
	Blocks      storage.Getter   // has the reports of the scripts that outlast a restart

	graces gracePeriods
}

// Run runs one attempt. The function note adds a line to the task's log, and start runs the command in its sandbox.
func (r *Runner) Run(
	ctx context.Context, w task.Work, note func(string), start subprocess.Runner, run subprocess.Run,
) (subprocess.Report, error) {
	rank, checkpoints := RankOf(ctx)
	switch {
	case r.Checkpoints == nil:
		return subprocess.Report{}, fmt.Errorf("this node cannot store the checkpoints of job %s", w.Job)
	case rank == nil && w.Manifest.Ranks.Nodes > 0:
		return subprocess.Report{}, errors.New("this node cannot run a script on several nodes")
	}

	s := &scriptRun{
		work:        w,
		scratch:     r.Scratch,
		blocks:      r.Blocks,
		note:        note,
		checkpoints: cmp.Or(checkpoints, r.Checkpoints),
		leftovers:   r.Leftovers,
		rank:        rank,
		isPart:      checkpoints != nil,
		graces:      &r.graces,
		run:         run,
		start:       start,
	}
	return s.execute(ctx, scriptHooks)
}

type accessKey struct{}

// WithAccess returns a context in which the node can enter a task's commands while they run.
func WithAccess(ctx context.Context, cfg *attach.Config) context.Context {
	return context.WithValue(ctx, accessKey{}, cfg)
}

// AccessOf returns the argument of WithAccess, or nil.
func AccessOf(ctx context.Context) *attach.Config {
	cfg, _ := ctx.Value(accessKey{}).(*attach.Config)
	return cfg
}
