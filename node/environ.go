package node

import (
	"context"

	"github.com/meshnode/meshnode/internal/exec/task"
)

// Getenv is the value of an environment variable of the task whose Func was
// given ctx: of those in JobSpec.Env, and of MESHNODE_JOB, MESHNODE_STAGE and
// MESHNODE_TASK, which say what it runs for, and in a stage that is read Apart
// MESHNODE_INPUT, the name of the file that it reads, MESHNODE_INPUT_START and
// MESHNODE_INPUT_LENGTH. It is "" when there is none.
func Getenv(ctx context.Context, name string) string { return task.Getenv(ctx, name) }

// Invocation is what a Func can know of the task that it runs in: its arguments,
// which task of its stage that is, and what it reads besides its input.
type Invocation = task.Invocation

// Of is the invocation of the Func that was given ctx; nil outside of a task.
func Of(ctx context.Context) *Invocation { return task.Of(ctx) }
