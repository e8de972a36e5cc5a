package task

import (
	"context"
	"os"
	"slices"

	"github.com/meshnode/meshnode/internal/exec/command"
	"github.com/meshnode/meshnode/internal/exec/gpu"
	"github.com/meshnode/meshnode/internal/exec/resource"
	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/internal/exec/usage"
	"github.com/meshnode/meshnode/protocol"
)

// Grant is what the node has reserved for a task or a pool worker.
type Grant struct {
	GPUs   []protocol.GPU
	Memory int64 // bytes
	// MemoryCeiling is the most that a retry could reserve, or 0 if there must be none.
	MemoryCeiling int64
	Preemptible   resource.Preemptible // may be nil
}

// Confine restricts a run to a grant and to the node's limits on memory and disk space.
func (r *Runner) Confine(run subprocess.Run, g Grant) subprocess.Run {
	run.Share = resource.Share{Budget: r.cfg.Memory, Reserved: g.Memory, Ceiling: g.MemoryCeiling, Preemptible: g.Preemptible}
	if setup, ok := command.SetupOf(run.Program); ok { // a module must see the same environment on every node
		setup.Disk = r.cfg.Disk
		setup.GPUs = gpu.IDs(g.GPUs)
		run.Program = command.WithSetup(run.Program, setup)
		run.Env = slices.Concat(gpu.Inherited(os.LookupEnv), run.Env, gpu.Env(g.GPUs)) // the last value of a name counts
	}
	return run
}

// watchUsage prepares to measure one of the task's programs. The caller must end the watch.
func (t *running) watchUsage(module bool) *usage.Watch {
	return t.r.cfg.Usage.Watch(usage.Program{Job: t.w.Job, GPUs: gpu.IDs(t.w.Grant.GPUs), Module: module})
}

// gpusKey is the context key of the GPUs of a function.
type gpusKey struct{}

// WithGPUs returns a context in which Getenv reports the variables that select the given devices.
func WithGPUs(ctx context.Context, gpus []protocol.GPU) context.Context {
	if len(gpus) == 0 {
		return ctx
	}
	return context.WithValue(ctx, gpusKey{}, gpus)
}

func gpuEnv(ctx context.Context) []string {
	gpus, _ := ctx.Value(gpusKey{}).([]protocol.GPU)
	return gpu.Env(gpus)
}
