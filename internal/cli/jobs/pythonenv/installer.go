package pythonenv

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/frontend/envplan"
)

const uvLock = "uv.lock"

// lockTool is the only program that can install the versions in one kind of lock.
type lockTool struct {
	lock, program string
	install       func(*installer, context.Context) error
}

// lockTools is in the order of precedence.
var lockTools = []lockTool{
	{uvLock, "uv", (*installer).withUV},
	{"poetry.lock", "poetry", (*installer).withPoetry},
	{"pdm.lock", "pdm", (*installer).withPDM},
	{envplan.PixiLock, "pixi", (*installer).withPixi},
}

// installer runs the commands that install a project. None of them may write into the project, though the
// project's own build may.
type installer struct {
	project string
	// prefix is a directory in the cache. A tool that has an environment of its own replaces it with that one.
	prefix    string
	selection []string // see parts
	listing   string   // see parts
	variables []string // for the commands
	stderr    io.Writer
}

func (i *installer) install(ctx context.Context) error {
	scratch, err := os.MkdirTemp("", "meshnode-build-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	if err := i.keepBuildsIn(scratch); err != nil {
		return err
	}

	var lacking []lockTool
	for _, tool := range lockTools {
		lock := filepath.Join(i.project, tool.lock)
		switch {
		case !exists(lock):
		case isInstalled(tool.program):
			i.listing = lock
			return tool.install(i, ctx)
		default:
			lacking = append(lacking, tool)
		}
	}
	if len(lacking) > 0 {
		tool := lacking[0]
		return fmt.Errorf("only %s can install the versions in %s; install %[1]s, or activate an environment that has them",
			tool.program, tool.lock)
	}
	if !isInstalled("uv") {
		return i.withPip(ctx)
	}
	if i.listing = i.workspaceLock(ctx); i.listing != "" {
		return i.withUV(ctx)
	}
	return i.withoutLock(ctx)
}

// keepBuildsIn makes setuptools write its metadata into a directory, and not beside the sources.
func (i *installer) keepBuildsIn(dir string) error {
	const variable = "DIST_EXTRA_CONFIG"
	if os.Getenv(variable) != "" {
		return nil
	}
	path := filepath.Join(dir, "setup.cfg")
	i.variables = append(i.variables, variable+"="+path)
	return os.WriteFile(path, fmt.Appendf(nil, "[egg_info]\negg_base = %s\n[build]\nbuild_base = %[1]s/build\n", dir), 0o600)
}

// workspaceLock returns the lock of the uv workspace that the project is a member of, or "".
func (i *installer) workspaceLock(ctx context.Context) string {
	for dir := i.project; dir != filepath.Dir(dir); {
		dir = filepath.Dir(dir)
		if lock := filepath.Join(dir, uvLock); exists(lock) {
			if _, err := i.command(ctx, "uv", "export", "--frozen", "--offline").Output(); err != nil {
				return ""
			}
			return lock
		}
	}
	return ""
}

func (i *installer) withUV(ctx context.Context) error {
	if i.isOutdated(ctx, []string{"lock", "--check"}) {
		fmt.Fprintf(i.stderr, "meshnode: warning: %s may be behind %s, and is installed as it is; run uv lock first\n",
			uvLock, envplan.ProjectFile)
	}
	return i.run(ctx, "uv", append([]string{"sync", "--quiet", "--frozen"}, i.selection...)...)
}

// withoutLock installs what uv sync would, which itself would leave a lock in the project.
func (i *installer) withoutLock(ctx context.Context) error {
	i.listing = filepath.Join(i.project, envplan.ProjectFile)
	var described pyproject
	if err := envplan.ReadTOML(i.listing, &described); err != nil {
		return err
	}
	if len(described.Tool.Poetry.Group) > 0 {
		fmt.Fprintln(i.stderr, "meshnode: warning: Poetry's groups are installed only from a lock; run poetry lock first")
	}
	i.selection = described.spellOut(i.selection)

	if err := i.whenChanged(func() error { return i.run(ctx, "uv", "venv", "--quiet", i.prefix) }); err != nil {
		return err
	}
	args := []string{"pip", "install", "--quiet", "--exact", "--python", i.prefix, "--requirement", envplan.ProjectFile}
	if described.isPackage() {
		args = append(args, "--editable", ".")
	}
	return i.run(ctx, "uv", append(args, i.selection...)...)
}

// withPoetry uses the environment that Poetry has for the project, or else has it make one in the cache.
func (i *installer) withPoetry(ctx context.Context) error {
	if own := i.poetryEnvironment(ctx); hasPackages(own) { // poetry lock leaves an empty one
		i.prefix = own
		return nil
	}
	i.variables = append(i.variables,
		"POETRY_VIRTUALENVS_PATH="+i.prefix, "POETRY_VIRTUALENVS_CREATE=true", "POETRY_VIRTUALENVS_IN_PROJECT=false")
	if err := i.whenChanged(func() error { return i.run(ctx, "poetry", i.poetryInstall()...) }); err != nil {
		return err
	}
	if i.prefix = i.poetryEnvironment(ctx); i.prefix == "" {
		return errors.New("poetry has made no environment for poetry.lock; run poetry install")
	}
	return nil
}

func (i *installer) poetryEnvironment(ctx context.Context) string {
	out, err := i.command(ctx, "poetry", "env", "info", "--path").Output()
	if prefix := strings.TrimSpace(string(out)); err == nil && isVirtual(prefix) {
		return prefix
	}
	return ""
}

// withPDM uses the environment that PDM has recorded for the project, or else has it fill one in the cache.
func (i *installer) withPDM(ctx context.Context) error {
	recorded, _ := os.ReadFile(filepath.Join(i.project, ".pdm-python")) // it exists once PDM has run there
	if own := filepath.Dir(filepath.Dir(strings.TrimSpace(string(recorded)))); isVirtual(own) && hasPackages(own) {
		i.prefix = own
		return nil
	}
	i.variables = append(i.variables, pdmVariables(i.prefix)...)
	return i.whenChanged(func() error {
		if err := i.run(ctx, "python3", "-m", "venv", "--without-pip", i.prefix); err != nil {
			return err
		}
		return i.run(ctx, "pdm", i.pdmSync()...)
	})
}

// withPixi installs nothing, because pixi keeps every environment in its project.
func (i *installer) withPixi(context.Context) error {
	i.prefix = filepath.Join(i.project, envplan.PixiEnvironment)
	i.listing = ""
	if !envplan.IsConda(i.prefix) {
		return errors.New("the environment of pixi.lock does not exist yet; run pixi install")
	}
	return nil
}

func (i *installer) withPip(ctx context.Context) error {
	if err := checkForPip(filepath.Join(i.project, envplan.ProjectFile)); err != nil {
		return err
	}
	return i.whenChanged(func() error {
		if err := i.run(ctx, "python3", "-m", "venv", i.prefix); err != nil {
			return err
		}
		python := filepath.Join(i.prefix, "bin", "python3")
		return i.run(ctx, python, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--no-input", "--editable", ".")
	})
}

// whenChanged rebuilds the environment, unless that has succeeded for the project's current description.
func (i *installer) whenChanged(create func() error) error {
	current := fmt.Append(nil, i.listing, i.selection)
	for _, path := range []string{i.listing, filepath.Join(i.project, envplan.ProjectFile), filepath.Join(i.project, ".python-version")} {
		text, _ := os.ReadFile(path) // the tool reports a file that it needs
		current = append(current, text...)
	}
	record := i.prefix + ".toml"
	if last, _ := os.ReadFile(record); slices.Equal(last, current) && hasPython(i.prefix) {
		return nil
	}

	fmt.Fprintln(i.stderr, "meshnode: installing the project's dependencies into", i.prefix)
	if err := errors.Join(os.RemoveAll(record), os.RemoveAll(i.prefix)); err != nil {
		return err
	}
	if err := create(); err != nil {
		return err
	}
	return disk.ReplaceFile(record, current, false)
}

// hasPython reports whether a directory is, or holds, an environment whose interpreter still exists.
func hasPython(dir string) bool {
	entries, _ := os.ReadDir(dir) // a missing directory has none
	holds := func(e os.DirEntry) bool { return exists(filepath.Join(dir, e.Name(), "bin", "python3")) }
	return exists(filepath.Join(dir, "bin", "python3")) || slices.ContainsFunc(entries, holds)
}

// command returns a command that ignores the user's active environment.
func (i *installer) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	namesActive := func(pair string) bool {
		return strings.HasPrefix(pair, "VIRTUAL_ENV=") || strings.HasPrefix(pair, "CONDA_PREFIX=")
	}
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = i.project
	cmd.Env = slices.DeleteFunc(uvEnviron(), namesActive)
	cmd.Env = slices.Concat(cmd.Env, i.variables, []string{"PWD=" + i.project, "UV_PROJECT_ENVIRONMENT=" + i.prefix})
	return cmd
}

func (i *installer) run(ctx context.Context, program string, args ...string) error {
	// Poetry and PDM explain a failure only if they also list every package, so the output is shown only then.
	if out, err := i.command(ctx, program, args...).CombinedOutput(); err != nil {
		_, _ = i.stderr.Write(out)
		return fmt.Errorf("%s could not install the project: %w", filepath.Base(program), err)
	}
	return nil
}

// uvEnviron returns this process's variables. Unless they say otherwise, uv downloads no interpreter.
func uvEnviron() []string { return append([]string{"UV_PYTHON_DOWNLOADS=manual"}, os.Environ()...) }

func isInstalled(program string) bool {
	_, err := exec.LookPath(program)
	return err == nil
}

func isVirtual(prefix string) bool {
	return filepath.IsAbs(prefix) && exists(filepath.Join(prefix, "pyvenv.cfg"))
}
