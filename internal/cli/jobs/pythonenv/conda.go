package pythonenv

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/cli/jobs/pyrun"
	"github.com/meshnode/meshnode/internal/cli/node/envtree"
	"github.com/meshnode/meshnode/internal/feature/environments/envspec"
	"github.com/meshnode/meshnode/internal/frontend/envplan"
	"github.com/meshnode/meshnode/internal/frontend/launcher"
	"github.com/meshnode/meshnode/protocol"
)

// besideBase lists what conda keeps in the directory of its base environment without being part of that.
var besideBase = []string{"pkgs", "envs", "conda-bld"}

// sendWhole sends a conda environment as one tree, so that workers need no Python.
func (s *sender) sendWhole(ctx context.Context, prefix, variable string) error {
	prefix, err := filepath.Abs(prefix)
	if err != nil {
		return err
	}
	root, err := s.buildForWorkers(ctx, prefix)
	if err != nil {
		return err
	}
	sets, err := s.storeTree(ctx, envtree.Selection{Root: root, Skip: oneOf(besideBase)})
	if err != nil {
		return err
	}
	return s.addConda(prefix, envspec.Conda{Variable: variable, Installation: sets})
}

// buildForWorkers returns the directory to send for a conda environment. Only a mesh with workers of other
// platforms needs a Python on this machine for that.
func (s *sender) buildForWorkers(ctx context.Context, prefix string) (string, error) {
	peers, _, err := s.node.AllPeers(ctx)
	if err != nil || !slices.ContainsFunc(peers, isForeignWorker) {
		return prefix, err
	}
	python, err := pyrun.Interpreter("")
	if err != nil {
		s.warnf("%s runs only on workers of this platform, because building it for others needs python3 in PATH", prefix)
		return prefix, nil
	}
	r, err := s.survey(ctx, python, "meshnode._jobs.command_conda", request{Conda: prefix})
	return r.Root, err
}

func isForeignWorker(p api.Peer) bool {
	return slices.Contains(p.Kinds, protocol.Exec) && !slices.Equal(p.Platform, ownPlatform)
}

func (s *sender) addConda(prefix string, conda envspec.Conda) (err error) {
	if s.platform == nil {
		s.platform = ownPlatform
	}
	conda.Name = filepath.Base(prefix)
	s.spec.Conda = append(s.spec.Conda, conda)

	e := launcher.Environment{Variable: conda.Variable, Path: prefix}
	e.IsBase = envplan.IsBase(e.Path)
	e.Exports, err = condaVariables(e.Path)
	s.launcher.Environments = append(s.launcher.Environments, e)
	return err
}

// condaVariables returns the variables that conda sets for an environment: those of its packages, and then
// those of "conda env config vars".
func condaVariables(prefix string) (map[string]string, error) {
	variables := map[string]string{}
	dir := filepath.Join(prefix, "etc", "conda", "env_vars.d")
	files, _ := os.ReadDir(dir) // most environments have none
	for _, file := range files {
		if err := readVariables(filepath.Join(dir, file.Name()), &variables); err != nil {
			return nil, err
		}
	}
	state := struct {
		Variables map[string]string `json:"env_vars"`
	}{variables}
	if file := filepath.Join(prefix, "conda-meta", "state"); exists(file) {
		if err := readVariables(file, &state); err != nil {
			return nil, err
		}
	}
	maps.DeleteFunc(variables, func(_, value string) bool { return value == "***unset***" })
	return variables, nil
}

// readVariables decodes one of conda's lists of variables, without the credentials.
func readVariables(path string, value any) error {
	var list json.RawMessage
	if err := readJSON(path, &list); err != nil {
		return err
	}
	if err := json.Unmarshal([]byte(envtree.WithoutCondaCredentials(string(list))), value); err != nil {
		return fmt.Errorf("reading %s: %w", path, err)
	}
	return nil
}

func readJSON(path string, value any) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, value); err != nil {
		return fmt.Errorf("reading %s: %w", path, err)
	}
	return nil
}

// oneOf returns a function that reports whether a name is in one of the lists.
func oneOf(lists ...[]string) func(string) bool {
	names := map[string]bool{}
	for _, name := range slices.Concat(lists...) {
		names[name] = true
	}
	return func(name string) bool { return names[name] }
}
