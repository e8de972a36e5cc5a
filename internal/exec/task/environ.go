package task

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/exec/shuffle"
)

// The variables by which every program is told what it runs for. Their values
// are the same in every run of a task, so that its results can be.
const (
	jobVar   = "MESHNODE_JOB"   // the job's ID
	stageVar = "MESHNODE_STAGE" // the stage's name, such as map
	taskVar  = "MESHNODE_TASK"  // STAGE/INDEX, such as 0/17

	// Of a task that reads of one file, where the job asks for that: its name where
	// the job was submitted, at which byte its part begins, and how many it has.
	inputVar       = "MESHNODE_INPUT"
	inputStartVar  = "MESHNODE_INPUT_START"
	inputLengthVar = "MESHNODE_INPUT_LENGTH"
)

// env is the environment of a task's programs: what the job gives them, and
// what they run for.
func (t *running) env() []string {
	given := t.w.Manifest.Env
	env := given[:len(given):len(given)]
	if t.w.Manifest.Policy.Memo { // what it gives may count for other jobs
		env = append(env, stageVar+"="+t.stage.Name)
	} else {
		env = append(env, jobVar+"="+t.w.Job.String(), stageVar+"="+t.stage.Name, taskVar+"="+t.w.Task.String())
	}
	if t.split.Name == "" || len(t.split.Ranges) == 0 {
		return env
	}
	part := t.split.Ranges[0]
	return append(env, inputVar+"="+t.split.Name,
		fmt.Sprintf("%s=%d", inputStartVar, part.Offset), fmt.Sprintf("%s=%d", inputLengthVar, part.Length))
}

// Invocation is what a function of a job can know of the task that it runs in:
// see [Of].
type Invocation struct {
	Args         []byte      // that the job gives it
	Index, Tasks int         // which task of its stage this is, and of how many
	Streams      []io.Reader // what it reads, where it takes arguments: one for each stage, if side by side

	t *running
}

// Beside opens all results of the i-th of the stages that lie beside.
func (v *Invocation) Beside(ctx context.Context, i int) (io.ReadCloser, error) {
	return v.t.besideReader(ctx, i)
}

// Scratch opens a new file for what does not fit into memory. It has no name:
// closing it removes it.
func (v *Invocation) Scratch() (*os.File, error) { return shuffle.Scratch(v.t.r.scratch) }

// invocationKey is the key under which a function's context holds its
// invocation.
type invocationKey struct{}

func withInvocation(ctx context.Context, v *Invocation) context.Context {
	return context.WithValue(ctx, invocationKey{}, v)
}

// Of is the invocation of the function that was given ctx, or nil.
func Of(ctx context.Context) *Invocation {
	v, _ := ctx.Value(invocationKey{}).(*Invocation)
	return v
}

// Getenv is the value of an environment variable of the task whose function
// was given ctx; "" when there is none.
func Getenv(ctx context.Context, name string) string {
	v := Of(ctx)
	if v == nil || v.t == nil {
		return ""
	}
	for _, e := range slices.Backward(v.t.env()) { // the last one counts, as for a command
		if key, value, _ := strings.Cut(e, "="); key == name {
			return value
		}
	}
	return ""
}
