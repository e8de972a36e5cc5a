package pythonenv

import (
	"cmp"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/cli/jobs/launcher"
	"github.com/meshnode/meshnode/internal/cli/jobs/pyrun"
	"github.com/meshnode/meshnode/internal/cli/node/envtree"
	"github.com/meshnode/meshnode/internal/exec/envspec"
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

// report is what command_submit has found. Two lists of files come with it: packages and interpreter.
type report struct {
	Prefix  string   `json:"prefix"` // of the interpreter's environment, if that is sent
	Sites   []string `json:"sites"`  // see launcher.Launcher
	Root    string   `json:"root"`   // of the other files; "" if the Python belongs to no environment
	Conda   bool     `json:"conda"`
	Covered []string `json:"covered"` // the names below Root that are not among those

	Texts map[string]string `json:"texts"` // further files of the packages

	// See envspec.Virtual.
	Probe              envspec.Probe `json:"probe"`
	Candidates         []string      `json:"candidates"`
	PrefersInterpreter bool          `json:"prefers_interpreter"`
}

// sendPython sends the environment of an interpreter.
func (s *sender) sendPython(ctx context.Context, parts parts) error {
	r, err := s.survey(ctx, parts)
	if err != nil {
		return err
	}
	s.launcher.Sites = r.Sites
	origin, temporary := cmp.Or(parts.requirements, r.Prefix, parts.interpreter), parts.requirements != ""

	tree := envspec.Tree{Name: filepath.Base(strings.TrimSuffix(cmp.Or(parts.project, origin), "/"+envplan.DefaultName))}
	if tree.Packages, err = s.storeList(ctx, "packages", r.Texts, origin, temporary); err != nil {
		return err
	}
	if r.Conda {
		r.Covered = append(r.Covered, besideBase...)
	}
	if r.Root != "" {
		tree.Installation, err = s.storeTree(ctx, envtree.Selection{Root: r.Root, Skip: oneOf(r.Covered), Temporary: temporary})
		if err != nil {
			return err
		}
	}

	if r.Conda {
		return s.addConda(r.Root, envspec.Conda{Tree: tree, Variable: envspec.CondaVar, Python: &r.Probe})
	}
	return s.addVirtual(ctx, parts, r, tree)
}

func (s *sender) addVirtual(ctx context.Context, parts parts, r report, tree envspec.Tree) error {
	virtual := launcher.Environment{Variable: envspec.VirtualVar, Path: r.Prefix}
	if parts.project != "" {
		virtual.Path = filepath.Join(parts.project, envplan.DefaultName)
	} else if s.project != "" {
		s.checkLock(ctx, r.Prefix)
	}
	s.launcher.Environments = append(s.launcher.Environments, virtual)
	s.spec.Virtual = &envspec.Virtual{Tree: tree, Probe: r.Probe, Candidates: r.Candidates}

	sets, err := s.storeList(ctx, "interpreter", nil, "Python "+r.Probe.Version, false)
	if len(sets) > 0 {
		s.spec.Virtual.Interpreter = &envspec.Interpreter{
			Tree: envspec.Tree{Name: "Python " + r.Probe.Version, Installation: sets},
			OS:   runtime.GOOS, Arch: runtime.GOARCH, Preferred: r.PrefersInterpreter,
		}
	}
	return err
}

// storeList stores the files in one of the lists that come with a report.
func (s *sender) storeList(ctx context.Context, list string, texts map[string]string, origin string, temporary bool) ([]protocol.CID, error) {
	text, err := os.ReadFile(filepath.Join(s.dir, list))
	if err != nil {
		return nil, err
	}
	paths := map[string]string{}
	for fields := strings.Split(string(text), "\x00"); len(fields) >= 2; fields = fields[2:] {
		paths[fields[0]] = fields[1]
	}
	listing, err := envtree.List(paths, texts)
	if err != nil {
		return nil, err
	}
	return s.store(ctx, listing, "the "+list+" of "+origin, temporary)
}

// survey has an interpreter list its environment.
func (s *sender) survey(ctx context.Context, parts parts) (r report, err error) {
	q := request{Requirements: parts.requirements, Project: s.project}
	if q.Whole, err = s.canSendWhole(ctx); err != nil {
		return r, err
	}
	argument, _ := json.Marshal(q) // it has only strings
	call := pyrun.Call{
		Interpreter: parts.interpreter, Module: "meshnode._jobs.command_submit", Dir: s.dir, Argument: string(argument),
		Stdout: s.stderr, Stderr: s.stderr,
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
