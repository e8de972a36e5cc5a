package envplan

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/meshnode/meshnode/internal/base/shellword"
)

// condaFiles are the names under which a project describes its conda environment.
var condaFiles = []string{"environment.yml", "environment.yaml"}

// Find replaces a source that is the name or the description of a conda environment with the directory of that
// environment. It returns any other source unchanged. Dir is the working directory.
func Find(source, dir string, environ []string) (string, error) {
	return machine{environ: environ}.find(source, dir)
}

func (m machine) find(source, dir string) (string, error) {
	local := source
	if !filepath.IsAbs(local) {
		local = filepath.Join(dir, source)
	}
	info, err := os.Stat(local)
	isFile := err == nil && !info.IsDir()
	if isFile && slices.Contains([]string{".yml", ".yaml"}, filepath.Ext(source)) {
		return m.describedBy(local, source)
	}
	// A project often has a directory with the name of its environment.
	isPrefix := isEnvironment(local) || exists(local, "bin", "python3")
	isPath := isFile || isPrefix || strings.Contains(source, "/")
	if isPath || source == "" || source == Active {
		return source, nil
	}
	if prefix := m.condaNamed(source); prefix != "" {
		return prefix, nil
	}
	if err != nil {
		return source, fmt.Errorf("%s is neither a path nor the name of a conda environment on this machine", source)
	}
	return source, nil
}

// condaNamed returns the conda environment of a name, or "".
func (m machine) condaNamed(name string) string {
	candidates := m.named(name)
	if name == base {
		candidates = m.roots()
	}
	if at := slices.IndexFunc(candidates, IsConda); at >= 0 {
		return candidates[at]
	}
	return ""
}

// describedBy returns the existing environment that a file of "conda env create" names. Errors call the file
// shown, and come with that name as the source.
func (m machine) describedBy(file, shown string) (string, error) {
	var described struct{ Name, Prefix string }
	if err := yaml.Unmarshal(readHead(file), &described); err != nil {
		return shown, fmt.Errorf("%s does not describe a conda environment: %w", shown, err)
	}
	if prefix := m.condaNamed(described.Name); prefix != "" {
		return prefix, nil
	}
	prefix := described.Prefix
	if rest, inHome := strings.CutPrefix(prefix, "~/"); inHome {
		prefix = filepath.Join(m.getenv("HOME"), rest)
	} else if prefix != "" && !filepath.IsAbs(prefix) {
		prefix = filepath.Join(filepath.Dir(file), prefix)
	}
	create := "conda env create -f " + shellword.Quote(shown)
	switch {
	case IsConda(prefix):
		return prefix, nil
	case described.Name != "":
		return shown, fmt.Errorf("%s names the conda environment %s, which this machine lacks; create it with: %s", shown, described.Name, create)
	}
	return shown, fmt.Errorf("%s names no conda environment of this machine; create one with %s -n NAME, and pass --python-env NAME", shown, create)
}

// ownEnvironment returns the source of a project's own environment, or "". The error says that the project
// describes a conda environment that is missing, in which case the source is only a substitute.
func (m machine) ownEnvironment(dir string) (string, error) {
	own := projectEnvironment(dir)
	if own == "" && (exists(dir, PixiLock) || exists(dir, "pixi.toml")) {
		return "", errors.New("the project's pixi environment does not exist yet; run pixi install")
	}
	at := slices.IndexFunc(condaFiles, func(name string) bool { return exists(dir, name) })
	if at < 0 || isEnvironment(own) {
		return own, nil
	}
	prefix, err := m.describedBy(filepath.Join(dir, condaFiles[at]), condaFiles[at])
	if err != nil {
		return own, err
	}
	return prefix, nil
}
