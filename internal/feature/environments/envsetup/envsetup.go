// Package envsetup provides the environments of a task's commands, before the first one starts. It follows the
// job's envspec.Job, chooses an interpreter, and gets the trees from the node's cache.
//
// A Provider is safe for concurrent use.
package envsetup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/environments/envcache"
	"github.com/meshnode/meshnode/internal/feature/environments/envspec"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

// maxNamedFiles limits the files that a warning names.
const maxNamedFiles = 5

// Provider serves the tasks of one node. A nil Provider declines them.
type Provider struct {
	Trees *envcache.Trees

	answers answers
}

// Task describes where a job's commands will run.
type Task struct {
	Job      protocol.CID
	Sandbox  string         // see envcache.Package
	Image    *command.Image // may be nil
	Start    subprocess.Runner
	Base     subprocess.Run // has the job's limits, variables and secrets
	Reporter Reporter
}

// Reporter informs a task's user. The methods of task.Work document it.
type Reporter interface {
	Preparing(what string, done, total int64)
	Note(text string)
}

// MissingError means that no reachable node has a part of an environment.
type MissingError struct {
	Set   protocol.CID // the environment's first
	Cause error
}

func (e *MissingError) Error() string { return e.Cause.Error() }

// Environments holds the environments of one task. The zero value has none.
type Environments struct {
	Variables []string // for the job's launcher

	provider *Provider
	task     Task
	trees    []*envcache.Tree
}

// Provide provides the environments that a local file describes. They stay on the disk until they are closed. It
// fails with a *subprocess.Error or a *MissingError.
func (p *Provider) Provide(ctx context.Context, description string, t Task) (*Environments, error) {
	if p == nil {
		return nil, unavailable("it provides no environments")
	}
	text, err := disk.ReadHead(description, envspec.MaxSize)
	if err != nil {
		return nil, err
	}
	job, err := envspec.Decode(text)
	if err != nil {
		return nil, subprocess.Errorf(protocol.FailLoad, "reading the description of the job's environments: %v", err)
	}

	e := &Environments{provider: p, task: t}
	if err := e.addAll(ctx, job); err != nil {
		e.Close()
		return nil, err
	}
	return e, nil
}

// Close lets the cache remove the environments.
func (e *Environments) Close() {
	for _, tree := range e.trees {
		tree.Close()
	}
}

func (e *Environments) addAll(ctx context.Context, job envspec.Job) error {
	for _, conda := range job.Conda {
		if err := e.addConda(ctx, conda); err != nil {
			return err
		}
	}
	if job.Virtual != nil {
		return e.addVirtual(ctx, job.Virtual)
	}
	return nil
}

func (e *Environments) addConda(ctx context.Context, conda envspec.Conda) error {
	dir, err := e.provide(ctx, envcache.CondaRecipe(conda.Tree))
	if err != nil {
		return err
	}
	e.Variables = append(e.Variables, conda.Variable+"="+dir)
	if conda.Python == nil {
		return nil
	}

	answer, err := e.askSent(ctx, *conda.Python, dir)
	if err == nil && answer.Problem != "" {
		return unavailable("it cannot run the conda environment %s: %s", conda.Name, answer.Problem)
	}
	return err
}

func (e *Environments) addVirtual(ctx context.Context, v *envspec.Virtual) error {
	python, err := e.chooseInterpreter(ctx, v)
	if err != nil {
		return err
	}
	dir, err := e.provide(ctx, envcache.VirtualRecipe(v, python))
	e.Variables = append(e.Variables, envspec.VirtualVar+"="+dir)
	return err
}

// chooseInterpreter returns the node's own Python or the job's. It fetches the latter only if it is needed.
func (e *Environments) chooseInterpreter(ctx context.Context, v *envspec.Virtual) (envspec.Answer, error) {
	own, err := e.ask(ctx, v.Probe, "own", v.Candidates)
	if err != nil {
		return own, err
	}

	sent := v.Interpreter
	fits := sent != nil && sent.OS == runtime.GOOS && sent.Arch == runtime.GOARCH
	if fits && own.Executable == "" {
		dir, err := e.provide(ctx, envcache.InterpreterRecipe(sent.Tree))
		if err != nil {
			return own, err
		}
		answer, err := e.askSent(ctx, v.Probe, dir)
		if err != nil || answer.Problem == "" {
			e.Variables = append(e.Variables, envspec.InterpreterVar+"="+dir)
			return answer, err
		}
		if answer.Executable != "" {
			own = answer // its problem says more
		}
	}

	if own.Problem != "" {
		return own, unavailable("%s", own.Problem)
	}
	return own, nil
}

// askSent asks the interpreter of a tree.
func (e *Environments) askSent(ctx context.Context, probe envspec.Probe, dir string) (envspec.Answer, error) {
	answer, err := e.ask(ctx, probe, "sent", []string{filepath.Join(dir, "bin", "python"+probe.Version)})
	if answer.Executable == "" {
		answer.Problem = "its Python does not start there"
	}
	return answer, err
}

// provide returns the directory of a tree.
func (e *Environments) provide(ctx context.Context, r envcache.Recipe) (dir string, err error) {
	w := e.task.Reporter
	what := "the " + r.Name + " " + r.Version
	tree, err := e.provider.Trees.Provide(ctx, e.task.Sandbox, r, func(done, total int64) { w.Preparing(what, done, total) })
	switch {
	case err == nil:
	case ctx.Err() != nil:
		return "", ctx.Err()
	case errors.Is(err, envcache.ErrInvalid):
		return "", subprocess.Errorf(protocol.FailLoad, "cannot use %s: %v", what, err)
	case errors.Is(err, dag.ErrNotFound): // its holders may return
		return "", &MissingError{Set: r.Sets()[0], Cause: err}
	default:
		return "", unavailable("cannot copy %s: %v", what, err)
	}

	e.trees = append(e.trees, tree)
	if len(tree.Foreign) > 0 {
		names := quantity.JoinUpTo(tree.Foreign, ", ", maxNamedFiles)
		w.Note("warning: these files are left out, because they were built for another platform (" + names + ")")
	}
	return tree.Dir, nil
}

// unavailable returns the failure that moves a job's tasks to other nodes.
func unavailable(format string, args ...any) error {
	return &subprocess.Error{Kind: protocol.FailHost, Code: protocol.Unavailable, Text: fmt.Sprintf(format, args...)}
}
