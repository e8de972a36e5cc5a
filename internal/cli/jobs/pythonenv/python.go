package pythonenv

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/meshnode/meshnode/internal/cli/jobs/launcher"
	"github.com/meshnode/meshnode/internal/cli/jobs/pyrun"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/cli/node/envtree"
	"github.com/meshnode/meshnode/internal/frontend/envplan"
	"github.com/meshnode/meshnode/protocol"
)

// request is the argument of the module command_submit.
type request struct {
	Requirements string `json:"requirements"`
	Project      string `json:"project"` // see envplan.Plan
	// Whole permits sending a conda environment as one tree, which only nodes of this platform can run.
	Whole bool `json:"whole"`
}

// report is what command_submit has stored, and what it leaves to the tree.
type report struct {
	Content []string          `json:"content"` // CIDs
	Prefix  string            `json:"prefix"`  // of the interpreter's environment, if that is sent
	Sites   []string          `json:"sites"`   // see launcher.Launcher
	Root    string            `json:"root"`    // of the tree; "" if the Python belongs to no environment
	Conda   bool              `json:"conda"`
	Covered []string          `json:"covered"` // the names below Root that are not for the tree
	Added   map[string]string `json:"added"`
}

// sendPython sends the environment of an interpreter.
func (s *sender) sendPython(ctx context.Context, parts parts) error {
	r, err := s.storeDistributions(ctx, parts)
	if err != nil {
		return err
	}
	s.content = append(s.content, r.Content...)
	if s.launcher.Python, err = os.ReadFile(filepath.Join(s.dir, "provider")); err != nil {
		return err
	}
	s.launcher.Sites = r.Sites
	if r.Conda {
		s.launcher.Tree, err = s.storeTree(ctx, envtree.Selection{Root: r.Root, Skip: oneOf(besideBase, r.Covered), Added: r.Added})
		return cmp.Or(err, s.addConda(launcher.Environment{Variable: launcher.CondaVar, Path: r.Root}))
	}
	virtual := launcher.Environment{Variable: launcher.VirtualVar, Path: r.Prefix}
	if parts.project != "" {
		virtual.Path = filepath.Join(parts.project, envplan.DefaultName)
	} else if s.project != "" {
		s.checkLock(ctx, r.Prefix)
	}
	s.launcher.Environments = append(s.launcher.Environments, virtual)
	if r.Root == "" {
		return nil
	}
	s.launcher.Tree, err = s.storeTree(ctx, envtree.Selection{Root: r.Root, Skip: oneOf(r.Covered), Temporary: parts.requirements != ""})
	if errors.Is(err, errNoSets) {
		s.warnf("only the packages of the environment are sent, and not its other files, because %v", err)
		return nil
	}
	return err
}

func (s *sender) storeDistributions(ctx context.Context, parts parts) (r report, err error) {
	q := request{Requirements: parts.requirements, Project: s.project}
	if q.Whole, err = s.canSendWhole(ctx); err != nil {
		return r, err
	}
	argument, _ := json.Marshal(q) // it has only strings
	call := pyrun.Call{
		Interpreter: parts.interpreter, Module: "meshnode._jobs.command_submit", Dir: s.dir, Argument: string(argument),
		Env: []string{config.DirVariable + "=" + s.nodeDir}, Stdout: s.stderr, Stderr: s.stderr,
	}
	if err := call.Run(ctx); err != nil {
		return r, err
	}
	err = readJSON(filepath.Join(s.dir, "report"), &r)
	return r, err
}

// canSendWhole reports false if the mesh has workers, and none of this platform. They can still use the
// pure Python packages of a conda environment.
func (s *sender) canSendWhole(ctx context.Context) (bool, error) {
	peers, _, err := s.node.AllPeers(ctx)
	hasWorkers := false
	for _, p := range peers {
		if !slices.Contains(p.Kinds, protocol.Exec) {
			continue
		}
		if slices.Equal(p.Platform, platform) {
			return true, err
		}
		hasWorkers = true
	}
	return !hasWorkers, err
}
