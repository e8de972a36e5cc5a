package task

import (
	"context"

	"github.com/meshnode/meshnode/internal/core/task/gpu"
	"github.com/meshnode/meshnode/internal/core/task/resource"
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
