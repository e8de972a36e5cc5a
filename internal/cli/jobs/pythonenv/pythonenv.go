// Package pythonenv implements --python-env, which gives the commands of a job a virtual environment or a
// conda environment on nodes that lack it. See docs/reference/environments.md.
//
// An environment travels as its distributions, which the module meshnode._jobs.command_submit stores, and as
// a tree of all its other files. The job carries a launcher, which puts both into the node's cache and
// then runs each command. An Env must not be used concurrently with its Close method.
package pythonenv

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/clierr"
	"github.com/meshnode/meshnode/internal/cli/jobs/launcher"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/exec/command"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

const usage = "send an environment with the commands: active, the directory of a virtual or conda environment, " +
	"a requirements file, or a script with a PEP 723 block"

// platform has the labels of the nodes that can run this machine's programs.
var platform = []string{"os=" + runtime.GOOS, "arch=" + runtime.GOARCH}

// Flag registers --python-env, whose value is the source for Prepare.
func Flag(f *pflag.FlagSet, source *string) { f.StringVar(source, "python-env", "", usage) }

// Env is an environment whose files the mesh has. A nil Env stands for none.
type Env struct {
	dir      string // temporary; it has the launcher
	launcher launcher.Launcher
	content  []string
}

// sender stores the parts of one Env.
type sender struct {
	*Env
	node    *localapi.Client
	nodeDir string
	stderr  io.Writer
}

// Prepare stores the environment of a source in the mesh, which keeps it for an hour unless a job
// retains it. Progress, warnings and the output of installers go to stderr. Prepare returns nil if source is
// empty. The caller must close the Env once its jobs are submitted.
func Prepare(ctx context.Context, home config.Home, source string, stderr io.Writer) (_ *Env, err error) {
	if source == "" {
		return nil, nil
	}
	parts, err := resolve(source)
	if err != nil {
		return nil, clierr.WithHint(fmt.Errorf("--python-env: %w", err),
			"pass active, the directory of a virtual or conda environment, a requirements file, or a script with a PEP 723 block")
	}
	s := &sender{Env: &Env{}, stderr: stderr}
	if s.nodeDir, err = home.Path(); err != nil {
		return nil, err
	}
	if s.node, err = home.Dial(); err != nil {
		return nil, err
	}
	defer s.node.Close()
	if s.dir, err = os.MkdirTemp("", "meshnode-python-"); err != nil {
		return nil, err
	}
	if err := s.send(ctx, parts); err != nil {
		s.Close()
		return nil, fmt.Errorf("--python-env %s: %w", source, err)
	}
	return s.Env, nil
}

func (s *sender) send(ctx context.Context, parts parts) error {
	if parts.tools != "" {
		if err := s.sendTools(ctx, parts.tools); err != nil {
			return err
		}
	}
	if parts.interpreter != "" {
		return s.sendPython(ctx, parts)
	}
	return nil
}

func (s *sender) warnf(format string, args ...any) {
	fmt.Fprintf(s.stderr, "meshnode: warning: "+format+"\n", args...)
}

// Apply makes the commands of a job run in the environment.
func (e *Env) Apply(spec *api.JobSpec) error {
	if e == nil {
		return nil
	}
	if !slices.ContainsFunc(spec.Programs(), func(p *api.ProgramSpec) bool { return p.Kind == protocol.Exec }) {
		return errors.New("--python-env applies to commands, and this job has none")
	}
	file := filepath.Join(e.dir, command.Launcher)
	if err := e.launcher.Save(file); err != nil {
		return err
	}
	spec.Files = append(slices.Clip(spec.Files), file)
	// The launcher is content too, because only a job with content can reach its nodes' caches.
	spec.Content = slices.Concat(spec.Content, []string{file}, e.content)
	for _, label := range platform {
		if e.launcher.Conda != "" && !slices.Contains(spec.Require.Labels, label) {
			spec.Require.Labels = append(slices.Clip(spec.Require.Labels), label)
		}
	}
	return nil
}

// Close removes the environment's local files.
func (e *Env) Close() {
	if e != nil {
		_ = os.RemoveAll(e.dir) // they are temporary
	}
}
