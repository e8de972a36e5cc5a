// Package pythonenv implements --python-env, which gives the commands of a job a Python environment
// on nodes that have only an interpreter.
//
// The work is done by the module meshnode._jobs.command_submit, which runs on the user's Python. It
// stores the packages in the mesh and writes a launcher, which the job carries as one of its files.
// An Env must not be used concurrently with its Close method.
package pythonenv

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/jobs/pyrun"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/exec/command"
	"github.com/meshnode/meshnode/protocol"
)

// Active is the source that stands for the environment in which the user runs the command.
const Active = "active"

const (
	usage = "send Python packages with the commands: active, a virtual environment, a requirements file, or a script with a PEP 723 block"
	// The module writes the CIDs of the packages into this file.
	contentFile = "content"
)

// Flag registers --python-env, whose value is the source for Prepare.
func Flag(f *pflag.FlagSet, source *string) { f.StringVar(source, "python-env", "", usage) }

// Env is an environment whose packages the mesh has. A nil Env stands for none.
type Env struct {
	dir     string // temporary; it has the launcher
	content []string
}

// Prepare stores the packages of a source in the mesh, which keeps them for an hour unless a job
// retains them. Progress and the output of installers go to stderr. Prepare returns nil if source is
// empty. The caller must close the Env once its jobs are submitted.
func Prepare(ctx context.Context, home config.Home, source string, stderr io.Writer) (*Env, error) {
	if source == "" {
		return nil, nil
	}
	interpreter, requirements, err := resolve(source)
	if err != nil {
		return nil, clierr.WithHint(fmt.Errorf("--python-env: %w", err),
			"pass active, the directory of a virtual environment, a requirements file, or a script with a PEP 723 block")
	}
	nodeDir, err := home.Path()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "meshnode-python-")
	if err != nil {
		return nil, err
	}
	e := &Env{dir: dir}
	if err := e.capture(ctx, interpreter, requirements, nodeDir, stderr); err != nil {
		e.Close()
		return nil, fmt.Errorf("--python-env %s: %w", source, err)
	}
	return e, nil
}

// resolve returns the Python that a source refers to, and the file with its requirements, if any.
func resolve(source string) (interpreter, requirements string, err error) {
	prefix := os.Getenv("VIRTUAL_ENV")
	if source != Active {
		info, err := os.Stat(source)
		switch {
		case err != nil:
			return "", "", err
		case info.IsDir():
			prefix = source
		default:
			requirements = source
		}
	}
	interpreter, err = pyrun.Interpreter(prefix)
	return interpreter, requirements, err
}

func (e *Env) capture(ctx context.Context, interpreter, requirements, nodeDir string, stderr io.Writer) error {
	call := pyrun.Call{
		Interpreter: interpreter, Module: "meshnode._jobs.command_submit", Dir: e.dir, Argument: requirements,
		Env: []string{config.DirVariable + "=" + nodeDir}, Stdout: stderr, Stderr: stderr,
	}
	if err := call.Run(ctx); err != nil {
		return err
	}
	cids, err := os.ReadFile(filepath.Join(e.dir, contentFile))
	e.content = strings.Fields(string(cids))
	return err
}

// Apply makes the commands of a job run in the environment.
func (e *Env) Apply(spec *api.JobSpec) error {
	if e == nil {
		return nil
	}
	if !slices.ContainsFunc(spec.Programs(), func(p *api.ProgramSpec) bool { return p.Kind == protocol.Exec }) {
		return errors.New("--python-env applies to commands, and this job has none")
	}
	launcher := filepath.Join(e.dir, command.Launcher)
	spec.Files = append(slices.Clip(spec.Files), launcher)
	// The launcher is content too, because only a job with content can reach its nodes' caches.
	spec.Content = slices.Concat(spec.Content, []string{launcher}, e.content)
	return nil
}

// Close removes the environment's local files.
func (e *Env) Close() {
	if e != nil {
		_ = os.RemoveAll(e.dir) // they are temporary
	}
}
