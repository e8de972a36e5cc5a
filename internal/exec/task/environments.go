package task

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/exec/command"
	"github.com/meshnode/meshnode/internal/exec/envcache"
	"github.com/meshnode/meshnode/internal/exec/envspec"
	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/internal/exec/tenant"
	"github.com/meshnode/meshnode/internal/sys/disk"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// maxNamedFiles limits the files that a warning names.
const maxNamedFiles = 5

// environments holds the environments of one run of a program. They stay on the disk until close.
type environments struct {
	t     *running
	owner tenant.Tenant
	image *command.Image

	variables []string // for the launcher
	trees     []*envcache.Tree
}

// provideEnvironments provides what a program's files describe, and removes that description from them.
func (t *running) provideEnvironments(ctx context.Context, p *localProgram, image *command.Image) (*environments, error) {
	m := t.w.Manifest
	e := &environments{t: t, owner: tenant.Of(m.Submitter, m.Require.Network), image: image}
	at := slices.IndexFunc(p.files, func(f subprocess.File) bool { return f.Name == envspec.FileName })
	if at < 0 {
		return e, nil
	}
	text, err := disk.ReadHead(p.files[at].Path, envspec.MaxSize)
	if err != nil {
		return nil, err
	}
	p.files = slices.Delete(p.files, at, at+1)

	job, err := envspec.Decode(text)
	if err != nil {
		return nil, &Failed{Kind: protocol.FailLoad, Text: "reading the description of the job's environments: " + err.Error(), cause: err}
	}
	if err := e.addAll(ctx, job); err != nil {
		e.close()
		return nil, err
	}
	return e, nil
}

func (e *environments) close() {
	for _, tree := range e.trees {
		tree.Close()
	}
}

func (e *environments) addAll(ctx context.Context, job envspec.Job) error {
	if e.t.r.cfg.Environments == nil {
		return unavailable("it provides no environments")
	}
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

func (e *environments) addConda(ctx context.Context, conda envspec.Conda) error {
	dir, err := e.provide(ctx, envcache.CondaRecipe(conda.Tree))
	if err != nil {
		return err
	}
	e.variables = append(e.variables, conda.Variable+"="+dir)
	if conda.Python == nil {
		return nil
	}

	answer, err := e.askSent(ctx, *conda.Python, dir)
	if err == nil && answer.Problem != "" {
		return unavailable("it cannot run the conda environment %s: %s", conda.Name, answer.Problem)
	}
	return err
}

func (e *environments) addVirtual(ctx context.Context, v *envspec.Virtual) error {
	python, err := e.chooseInterpreter(ctx, v)
	if err != nil {
		return err
	}
	dir, err := e.provide(ctx, envcache.VirtualRecipe(v, python))
	e.variables = append(e.variables, envspec.VirtualVar+"="+dir)
	return err
}

// chooseInterpreter returns the node's own Python or the job's. It fetches the latter only if it is needed.
func (e *environments) chooseInterpreter(ctx context.Context, v *envspec.Virtual) (envspec.Answer, error) {
	own, err := e.ask(ctx, v.Probe, "own", v.Candidates)
	if err != nil {
		return own, err
	}

	sent := v.Interpreter
	fits := sent != nil && sent.OS == runtime.GOOS && sent.Arch == runtime.GOARCH
	if fits && (sent.Preferred || own.Executable == "") {
		dir, err := e.provide(ctx, envcache.InterpreterRecipe(sent.Tree))
		if err != nil {
			return own, err
		}
		answer, err := e.askSent(ctx, v.Probe, dir)
		if err != nil || answer.Problem == "" {
			e.variables = append(e.variables, envspec.InterpreterVar+"="+dir)
			return answer, err
		}
		if answer.Executable != "" && own.Executable == "" {
			own = answer // its problem says more
		}
	}

	if own.Problem != "" {
		return own, unavailable("%s", own.Problem)
	}
	return own, nil
}

// askSent asks the interpreter of a tree.
func (e *environments) askSent(ctx context.Context, probe envspec.Probe, dir string) (envspec.Answer, error) {
	answer, err := e.ask(ctx, probe, "sent", []string{filepath.Join(dir, "bin", "python"+probe.Version)})
	if answer.Executable == "" {
		answer.Problem = "its Python does not start there"
	}
	return answer, err
}

// provide returns the directory of a tree.
func (e *environments) provide(ctx context.Context, r envcache.Recipe) (dir string, err error) {
	cfg, w := &e.t.r.cfg, &e.t.w
	what := "the " + r.Name + " " + r.Version
	tree, err := cfg.Environments.Provide(ctx, cfg.Tenants.NameOf(e.owner), r, func(done, total int64) { w.Preparing(what, done, total) })
	switch {
	case err == nil:
	case ctx.Err() != nil:
		return "", ctx.Err()
	case errors.Is(err, envcache.ErrInvalid):
		return "", &Failed{Kind: protocol.FailLoad, Text: fmt.Sprintf("cannot use %s: %v", what, err), cause: err}
	case errors.Is(err, storage.ErrNotFound): // its holders may return
		return "", lost(r.Sets()[0], err)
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
func unavailable(format string, args ...any) *Failed {
	return &Failed{Kind: protocol.FailHost, Code: protocol.Unavailable, Text: fmt.Sprintf(format, args...)}
}
