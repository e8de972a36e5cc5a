package pythonenv

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/cli/frontend/envplan"
	"github.com/meshnode/meshnode/internal/cli/jobs/pyrun"
)

const (
	uvLock = "uv.lock"
	// lockPoll is how often a command checks whether another has finished installing.
	lockPoll = 50 * time.Millisecond
	// quietPolls is the number of those checks after which it says that it waits.
	quietPolls = 40
)

// installProject brings an environment in the user's cache up to date with a project, and returns its Python.
func installProject(ctx context.Context, project string, stderr io.Writer) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	prefix := filepath.Join(cache, "meshnode", "projects", fmt.Sprintf("%x", sha256.Sum256([]byte(project)))[:16])
	if err := os.MkdirAll(filepath.Dir(prefix), 0o700); err != nil {
		return "", err
	}
	lock, err := lockProject(ctx, prefix+".lock", stderr)
	if err != nil {
		return "", err
	}
	defer lock.Close()
	i := installer{project: project, prefix: prefix, stderr: stderr}
	switch _, noUV := exec.LookPath("uv"); {
	case noUV == nil:
		err = i.run(ctx, "uv", "sync", "--quiet")
	case exists(filepath.Join(project, uvLock)):
		err = errors.New("only uv can install the versions in uv.lock; install uv, or activate an environment that has them")
	default:
		err = i.withPip(ctx)
	}
	if err != nil {
		return "", err
	}
	return pyrun.Interpreter(prefix)
}

// lockProject waits until no other command installs a project. It has no timeout, because two installers would
// damage the environment.
func lockProject(ctx context.Context, path string, stderr io.Writer) (*os.File, error) {
	for polls := 0; ; polls++ {
		lock, err := disk.Lock(path, os.O_RDWR|os.O_CREATE, syscall.LOCK_EX|syscall.LOCK_NB)
		if !errors.Is(err, syscall.EWOULDBLOCK) {
			return lock, err
		}
		if polls == quietPolls {
			fmt.Fprintln(stderr, "meshnode: waiting for another of your commands, which is installing this project; resume or end it if it is stopped")
		}
		if !lifetime.Sleep(ctx, lockPoll) {
			return nil, context.Cause(ctx)
		}
	}
}

// preferUV replaces a project's script that has a PEP 723 block with the environment that uv keeps for it.
func (s *sender) preferUV(ctx context.Context, source string) (string, error) {
	if _, noUV := exec.LookPath("uv"); noUV != nil || s.project == "" || !envplan.HasInlineBlock(source) {
		return source, nil
	}
	sync := exec.CommandContext(ctx, "uv", "sync", "--quiet", "--script", source)
	sync.Env = uvEnviron()
	sync.Stderr = s.stderr
	if err := sync.Run(); err != nil {
		return "", fmt.Errorf("uv could not install its dependencies: %w", err)
	}
	find := exec.CommandContext(ctx, "uv", "python", "find", "--script", source)
	find.Env = uvEnviron()
	find.Stderr = s.stderr
	python, err := find.Output()
	if err != nil {
		return "", fmt.Errorf("uv could not find its environment: %w", err)
	}
	return filepath.Dir(filepath.Dir(strings.TrimSpace(string(python)))), nil
}

// uvEnviron returns this process's variables. Unless they say otherwise, uv downloads no interpreter.
func uvEnviron() []string { return append([]string{"UV_PYTHON_DOWNLOADS=manual"}, os.Environ()...) }

// installer runs the commands that install a project into an environment.
type installer struct {
	project, prefix string
	stderr          io.Writer
}

func (i installer) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = i.project
	cmd.Env = append(uvEnviron(), "PWD="+i.project, "UV_PROJECT_ENVIRONMENT="+i.prefix, "VIRTUAL_ENV="+i.prefix)
	cmd.Stdout, cmd.Stderr = i.stderr, i.stderr
	return cmd
}

func (i installer) run(ctx context.Context, program string, args ...string) error {
	if err := i.command(ctx, program, args...).Run(); err != nil {
		return fmt.Errorf("%s could not install the project: %w", filepath.Base(program), err)
	}
	return nil
}

// withPip installs the project again whenever its description has changed.
func (i installer) withPip(ctx context.Context) error {
	description, installed := filepath.Join(i.project, envplan.ProjectFile), i.prefix+".toml"
	python := filepath.Join(i.prefix, "bin", "python3")
	if disk.SameContent(description, installed) && exists(python) {
		return nil
	}
	text, err := os.ReadFile(description)
	if err != nil {
		return err
	}
	_ = os.Remove(installed) // it usually does not exist
	if err := i.run(ctx, "python3", "-m", "venv", "--clear", i.prefix); err != nil {
		return err
	}
	if err := i.run(ctx, python, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--no-input", "--editable", "."); err != nil {
		return err
	}
	return disk.ReplaceFile(installed, text, false)
}

// checkLock warns if "uv run" would first change the project's own environment, as a task cannot.
func (s *sender) checkLock(ctx context.Context, prefix string) {
	const outdated = 1 // uv's status; 2 means that it could not tell
	if prefix != filepath.Join(s.project, envplan.DefaultName) || !exists(filepath.Join(s.project, uvLock)) {
		return
	}
	check := installer{project: s.project, prefix: prefix}.command(ctx, "uv", "sync", "--check", "--inexact", "--no-dev", "--offline")
	if failed, ok := errors.AsType[*exec.ExitError](check.Run()); ok && failed.ExitCode() == outdated {
		s.warnf("%s lacks what %s or %s asks for, and is sent as it is; run uv sync first", envplan.DefaultName, envplan.ProjectFile, uvLock)
	}
}
