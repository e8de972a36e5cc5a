package envplan

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/disk"
)

const (
	// Active is the source that stands for the environment in which the user runs the command.
	Active = "active"
	// ProjectFile is the name of a source that describes a project, whose environment is DefaultName beside it.
	ProjectFile, DefaultName = "pyproject.toml", ".venv"
	// PixiLock is in a project of pixi, which installs it at PixiEnvironment there.
	PixiLock, PixiEnvironment = "pixi.lock", ".pixi/envs/default"
)

// usualRoots are where installers put conda, below the home directory.
var usualRoots = []string{".conda", "miniforge3", "miniconda3", "anaconda3", "mambaforge", "micromamba", ".local/share/mamba"}

// IsConda reports whether a directory is a conda environment.
func IsConda(prefix string) bool { return prefix != "" && exists(prefix, "conda-meta") }

// HasOnlyTools reports whether a directory is a conda environment without Python.
func HasOnlyTools(prefix string) bool { return IsConda(prefix) && !exists(prefix, "bin", "python3") }

func isEnvironment(prefix string) bool { return IsConda(prefix) || exists(prefix, "pyvenv.cfg") }

// IsBase reports whether an environment is that of an installation of conda.
func IsBase(prefix string) bool { return IsConda(prefix) && exists(prefix, "condabin") }

func exists(elements ...string) bool {
	_, err := os.Stat(filepath.Join(elements...))
	return err == nil
}

func isSame(a, b string) bool {
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	if errX != nil || errY != nil {
		return a == b
	}
	return os.SameFile(x, y)
}

func isRegular(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// readHead returns the start of a regular file, or nil.
func readHead(path string) []byte {
	if !isRegular(path) {
		return nil
	}
	text, _ := disk.ReadHead(path, maxHead) // an unreadable file declares nothing
	return text
}

// HasInlineBlock reports whether a file is a script with a PEP 723 block.
func HasInlineBlock(path string) bool { return inlineBlock.Match(readHead(path)) }

// projectEnvironment returns the source of a directory's own environment, or "".
func projectEnvironment(dir string) string {
	if prefix := filepath.Join(dir, DefaultName); isEnvironment(prefix) {
		return prefix
	}
	if prefix := filepath.Join(dir, PixiEnvironment); IsConda(prefix) {
		return prefix
	}
	if file := filepath.Join(dir, ProjectFile); declaresProject(file) || exists(dir, "poetry.lock") {
		return file
	}
	return ""
}

// machine finds the environments of the submitting machine.
type machine struct {
	environ    []string
	condaRoots []string // those that the script names
}

func (m machine) getenv(name string) string {
	for _, pair := range slices.Backward(m.environ) {
		if value, found := strings.CutPrefix(pair, name+"="); found {
			return value
		}
	}
	return ""
}

// active returns the environments that the source Active sends, the one with Python first.
func (m machine) active() (prefixes []string) {
	venv, conda := m.getenv("VIRTUAL_ENV"), m.getenv("CONDA_PREFIX")
	if venv != "" {
		prefixes = append(prefixes, venv)
	}
	if HasOnlyTools(conda) || venv == "" && IsConda(conda) {
		prefixes = append(prefixes, conda)
	}
	return prefixes
}

// locate returns the source for the target of an activation, or "" if this machine lacks it.
func (m machine) locate(a activation) string {
	var candidates []string
	switch {
	case a.implied:
		return a.target
	case filepath.Base(a.target) == DefaultName:
		return projectEnvironment(filepath.Dir(a.target))
	case filepath.IsAbs(a.target):
		candidates = []string{a.target}
	case a.target == base:
		candidates = m.roots()
	default:
		candidates = m.named(a.target)
	}
	if at := slices.IndexFunc(candidates, isEnvironment); at >= 0 {
		return candidates[at]
	}
	return ""
}

// roots returns the directories in which conda may be installed.
func (m machine) roots() []string {
	roots := slices.Concat(m.condaRoots, []string{filepath.Dir(filepath.Dir(m.getenv("CONDA_EXE"))), m.getenv("MAMBA_ROOT_PREFIX")})
	for _, dir := range filepath.SplitList(m.getenv("PATH")) {
		if exists(dir, "conda") {
			roots = append(roots, filepath.Dir(dir))
		}
	}
	for _, name := range usualRoots {
		roots = append(roots, filepath.Join(m.getenv("HOME"), name))
	}
	return slices.DeleteFunc(roots, func(root string) bool { return !filepath.IsAbs(root) })
}

// named returns the paths that an environment of a name may have, the likeliest first.
func (m machine) named(name string) (prefixes []string) {
	for _, dir := range filepath.SplitList(m.getenv("CONDA_ENVS_PATH") + ":" + m.getenv("CONDA_ENVS_DIRS") + ":" + m.getenv("WORKON_HOME")) {
		prefixes = append(prefixes, filepath.Join(dir, name))
	}
	for _, root := range m.roots() {
		prefixes = append(prefixes, filepath.Join(root, "envs", name))
	}
	prefixes = append(prefixes, filepath.Join(m.getenv("HOME"), ".virtualenvs", name))
	registered, _ := os.ReadFile(filepath.Join(m.getenv("HOME"), ".conda", "environments.txt")) // it is optional
	prefixes = slices.Concat(prefixes, m.active(), strings.Split(string(registered), "\n"))
	return slices.DeleteFunc(prefixes, func(prefix string) bool { return !filepath.IsAbs(prefix) || filepath.Base(prefix) != name })
}

func hasLock(dir string) bool {
	locks := []string{"uv.lock", "poetry.lock", "pdm.lock", PixiLock}
	return slices.ContainsFunc(locks, func(name string) bool { return exists(dir, name) })
}
