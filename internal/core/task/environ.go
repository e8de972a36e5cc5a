package task

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/task/secret"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/core/task/shuffle"
)

// Environment variables that identify the task to its programs. Their values are the same in every
// run of a task, so that its result can be deterministic.
const (
	jobVar   = "MESHNODE_JOB"            // the job's ID
	stageVar = "MESHNODE_STAGE"          // the stage's name, such as map
	taskVar  = "MESHNODE_TASK"           // STAGE/INDEX, such as 0/17
	timeVar  = "MESHNODE_SCHEDULED_TIME" // the task's start time in UTC, as in RFC 3339, if it has one

	// secretsVar lists the names of a script's secrets, and may be empty. A Python pool that the script starts does
	// not pass them on. In a task that lacks it, such a pool takes any variable for a secret.
	secretsVar = "MESHNODE_SECRETS"

	// These are set if the task reads a single file and the job asks for them: the file's name on
	// the submitting node, and the byte offset and length of the task's part.
	inputVar       = "MESHNODE_INPUT"
	inputStartVar  = "MESHNODE_INPUT_START"
	inputLengthVar = "MESHNODE_INPUT_LENGTH"
)

// env returns the environment of the task's programs: the job's variables and secrets, followed by
// the variables that identify the task.
func (t *running) env() []string {
	env := t.jobEnv()
	if t.w.Manifest.Policy.Memo { // other jobs may reuse the result, so it must not depend on the job or index
		env = append(env, stageVar+"="+t.stage.Name)
	} else {
		env = append(env, jobVar+"="+t.w.Job.String(), stageVar+"="+t.stage.Name, taskVar+"="+t.w.Task.String())
	}
	if t.w.Manifest.Policy.Script {
		env = append(env, secretsVar+"="+t.secretNames())
	}
	if s := t.w.Manifest.Schedule; !s.IsZero() {
		env = append(env, timeVar+"="+s.StartOf(t.w.Task.Index).UTC().Format(time.RFC3339))
	}
	if t.inputs.split.Name == "" || len(t.inputs.split.Ranges) == 0 {
		return env
	}
	part := t.inputs.split.Ranges[0]
	return append(env, inputVar+"="+t.inputs.split.Name,
		fmt.Sprintf("%s=%d", inputStartVar, part.Offset), fmt.Sprintf("%s=%d", inputLengthVar, part.Length))
}

// jobEnv returns the variables that all tasks of the job share.
func (t *running) jobEnv() []string {
	return slices.Concat(t.secrets.Env, t.w.Manifest.Env, secret.Env(t.secrets.Secrets))
}

// secretNames returns the value of secretsVar.
func (t *running) secretNames() string {
	var names []string
	for _, s := range t.secrets.Secrets {
		names = append(names, s.Name)
	}
	return strings.Join(names, ",")
}

// Env returns the environment of a task's programs, without the variables that describe its input.
func Env(w Work) []string {
	t := &running{assignment: &assignment{w: w, stage: &w.Manifest.Stages[w.Task.Stage]}, inputs: &inputs{}}
	return t.env()
}

// Invocation describes the task in which a function runs. See [Of].
type Invocation struct {
	Args         []byte      // arguments from the job
	Index, Tasks int         // the task's index and the number of tasks in its stage
	Streams      []io.Reader // for a function with arguments: its inputs, one per stage if they are read in parallel

	t         *running
	generates bool
}

// Generates reports whether the function is the first step of a stage without input.
func (v *Invocation) Generates() bool { return v.generates }

// Beside opens the concatenated results of the stage's i-th side input.
func (v *Invocation) Beside(ctx context.Context, i int) (io.ReadCloser, error) {
	return v.t.inputs.openSideInput(ctx, i)
}

// Scratch creates a temporary file for data that does not fit in memory. Closing the file removes
// it.
func (v *Invocation) Scratch() (*os.File, error) { return shuffle.Scratch(v.t.r.scratch) }

// invocationKey is the context key of a function's Invocation.
type invocationKey struct{}

func withInvocation(ctx context.Context, v *Invocation) context.Context {
	return context.WithValue(ctx, invocationKey{}, v)
}

// Of returns the Invocation of the function that received ctx, or nil.
func Of(ctx context.Context) *Invocation {
	v, _ := ctx.Value(invocationKey{}).(*Invocation)
	return v
}

// NodeOf returns the node that runs the task whose function received ctx, or "".
func NodeOf(ctx context.Context) peer.ID {
	if v := Of(ctx); v != nil && v.t != nil {
		return v.t.r.cfg.Node
	}
	return ""
}

// Getenv returns an environment variable of the task whose function received ctx. It returns "" if
// the variable is not set.
func Getenv(ctx context.Context, name string) string {
	env := gpuEnv(ctx)
	if v := Of(ctx); v != nil && v.t != nil {
		env = append(v.t.env(), env...)
	}
	value, _ := shellcmd.LookupEnv(env, name)
	return value
}
