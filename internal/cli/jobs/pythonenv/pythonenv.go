// Package pythonenv implements --python-env, which gives the commands of a job a virtual environment or a
// conda environment on nodes that lack it. See docs/reference/environments.md.
//
// An environment travels as its distributions, which the module meshnode._jobs.command_submit lists, and as
// all its other files. The job describes both to its workers' nodes, and carries a launcher that activates what
// those provide. An Env must not be used concurrently with its Close method.
package pythonenv

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/feature/environments/envspec"
	"github.com/meshnode/meshnode/internal/frontend/envplan"
	"github.com/meshnode/meshnode/internal/frontend/launcher"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/protocol"
)

const (
	sources = "active, the directory of a virtual or conda environment, the name of a conda environment, " +
		"environment.yml, pyproject.toml, a requirements file, or a script with a PEP 723 block"
	usage = "send the environment `ENV`: " + sources
)

// ownPlatform has the labels of the nodes that can run this machine's programs.
var ownPlatform = []string{"os=" + runtime.GOOS, "arch=" + runtime.GOARCH}

// Flag registers --python-env, whose value is envplan.Plan.Source.
func Flag(f *pflag.FlagSet, source *string) { f.StringVar(source, "python-env", "", usage) }

// Env is an environment whose files the local node keeps. A nil Env stands for none.
type Env struct {
	dir      string // temporary; it has the launcher
	launcher launcher.Launcher
	content  []string
	spec     envspec.Job
	platform []string // like ownPlatform for the nodes that can run it; nil if each node decides
	release  func()
}

// sender stores the parts of one Env.
type sender struct {
	*Env
	node      *localapi.Client
	nodeDir   string
	require   protocol.Require // see envplan.Plan
	project   string           // see envplan.Plan
	selection []string         // see envplan.Plan
	stderr    io.Writer
}

// Prepare stores the environments of a plan on the local node, which keeps them until ctx is done or
// the Env is closed. Progress, warnings and the output of installers go to stderr. Prepare returns nil if the job
// needs no launcher. The caller must close the Env once its jobs are submitted.
func Prepare(ctx context.Context, home config.Home, plan envplan.Plan, stderr io.Writer) (_ *Env, err error) {
	if !launcher.IsNeeded(plan) {
		return nil, nil
	}
	s := &sender{Env: &Env{}, require: plan.Require, project: plan.Project, selection: plan.Selection, stderr: stderr}
	if s.launcher, err = launcher.New(plan.Shell); err != nil {
		return nil, err
	}
	if s.nodeDir, err = home.Path(); err != nil {
		return nil, err
	}
	if s.node, err = home.Dial(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	s.release = func() {
		cancel()
		s.node.Close()
	}
	if s.dir, err = os.MkdirTemp("", "meshnode-python-"); err == nil {
		err = s.send(ctx, plan)
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s.Env, nil
}

func (s *sender) send(ctx context.Context, plan envplan.Plan) error {
	for i, prefix := range plan.Extra {
		if !envplan.IsConda(prefix) {
			return cause.WithHint(fmt.Errorf("--extra-env: %s is not a conda environment", prefix), "pass a directory that has conda-meta")
		}
		if err := s.sendWhole(ctx, prefix, envspec.ExtraVar(i)); err != nil {
			return fmt.Errorf("--extra-env %s: %w", prefix, err)
		}
	}
	if plan.Source == "" {
		return nil
	}
	source, err := envplan.Find(plan.Source, s.launcher.Dir, os.Environ())
	if err != nil {
		return cause.WithHint(fmt.Errorf("--python-env: %w", err), "pass "+sources)
	}
	ofScript, err := s.preferUV(ctx, source)
	if err != nil {
		return fmt.Errorf("--python-env %s: %w", plan.Source, err)
	}
	parts, err := resolve(cmp.Or(ofScript, source))
	if err != nil {
		return cause.WithHint(fmt.Errorf("--python-env: %w", err), "pass "+sources)
	}
	if ofScript != "" {
		parts.listing = source
		parts.isFresh = true
	} else {
		parts.selection = s.selection
	}

	if parts.tools != "" {
		s.checkLock(ctx, parts.tools)
		err = s.sendWhole(ctx, parts.tools, envspec.CondaVar)
	}
	if err == nil && parts.project != "" {
		parts, err = installProject(ctx, parts.project, s.selection, s.stderr)
	}
	if err == nil && parts.interpreter != "" {
		err = s.sendPython(ctx, parts)
	}
	if err != nil {
		return fmt.Errorf("--python-env %s: %w", plan.Source, err)
	}
	return nil
}

func (s *sender) warnf(format string, args ...any) {
	fmt.Fprintf(s.stderr, "meshnode: warning: "+format+"\n", args...)
}

// Places returns the submitter's paths of the environments, which the launcher fills.
func (e *Env) Places() (places []shellcmd.Place) {
	if e == nil {
		return nil
	}
	for _, env := range e.launcher.Environments {
		if _, holdsDir := shellcmd.Below(e.launcher.Dir, env.Path); env.Path == "" || holdsDir {
			continue
		}
		places = append(places, shellcmd.Place{Path: env.Path})
		if _, inDir := shellcmd.Below(env.Path, e.launcher.Dir); inDir { // it appears wherever the directory does
			continue
		}
		if rest, inHome := strings.CutPrefix(env.Path, e.launcher.Home+"/"); inHome && e.launcher.Home != "" {
			places = append(places, shellcmd.Place{Path: shellcmd.HomePrefix + rest})
		}
	}
	return slices.DeleteFunc(places, func(p shellcmd.Place) bool { return !p.Valid() })
}

// Apply makes the commands of a job run in the environment.
func (e *Env) Apply(spec *api.JobSpec) error {
	if e == nil {
		return nil
	}
	if !slices.ContainsFunc(spec.Programs(), func(p *api.ProgramSpec) bool { return p.Kind == protocol.Exec }) {
		return errors.New("--python-env applies to commands, and this job has none")
	}
	if err := e.launcher.Attach(spec, e.dir); err != nil {
		return err
	}
	spec.Content = slices.Concat(spec.Content, e.content)
	if len(e.content) == 0 {
		return nil
	}

	for _, label := range e.platform {
		if !slices.Contains(spec.Require.Labels, label) {
			spec.Require.Labels = append(slices.Clip(spec.Require.Labels), label)
		}
	}
	description, _ := json.Marshal(e.spec) // it has only strings
	return launcher.AttachFile(spec, filepath.Join(e.dir, envspec.FileName), description)
}

// Close lets the node remove the environment's files, unless a job retains them.
func (e *Env) Close() {
	if e != nil {
		e.release()
		_ = os.RemoveAll(e.dir) // it is temporary
	}
}
