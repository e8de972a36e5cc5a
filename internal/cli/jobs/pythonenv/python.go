package pythonenv

import (
	"cmp"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/cli/jobs/pyrun"
	"github.com/meshnode/meshnode/internal/cli/node/envtree"
	"github.com/meshnode/meshnode/internal/feature/environments/envspec"
	"github.com/meshnode/meshnode/internal/frontend/envplan"
	"github.com/meshnode/meshnode/internal/frontend/launcher"
	"github.com/meshnode/meshnode/protocol"
)

// request is the argument of the modules command_submit and command_conda.
type request struct {
	Node    string           `json:"node"`    // its directory
	Require protocol.Require `json:"require"` // selects the workers whose platform counts

	Requirements string   `json:"requirements"`
	Project      string   `json:"project"` // see envplan.Plan
	Listing      string   `json:"listing"` // see parts
	Selection    []string `json:"selection"`
	Conda        string   `json:"conda"` // the environment that command_conda is asked about
}

// report is what command_submit has found. Two lists of files come with it: packages and interpreter.
type report struct {
	Prefix  string   `json:"prefix"` // of the interpreter's environment, if that is sent
	Sites   []string `json:"sites"`  // see launcher.Launcher
	Root    string   `json:"root"`   // of the other files; "" if the Python belongs to no environment
	Conda   bool     `json:"conda"`
	Covered []string `json:"covered"` // the names below Root that are not among those

	// Platform has the labels os and arch of the workers for which packages were built, if any were.
	Platform []string `json:"platform"`
	// InterpreterPlatform has those of a downloaded interpreter. Other nodes can run the job with their own.
	InterpreterPlatform []string `json:"interpreter_platform"`

	Texts map[string]string `json:"texts"` // further files of the packages

	// See envspec.Virtual.
	Probe      envspec.Probe `json:"probe"`
	Candidates []string      `json:"candidates"`
}

// sendPython sends the environment of an interpreter.
func (s *sender) sendPython(ctx context.Context, parts parts) error {
	q := request{Requirements: parts.requirements, Project: s.project, Listing: parts.listing, Selection: parts.selection}
	r, err := s.survey(ctx, parts.interpreter, "meshnode._jobs.command_submit", q)
	if err != nil {
		return err
	}
	if s.project != "" && !parts.isFresh {
		s.checkLock(ctx, r.Prefix)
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
		return s.addConda(r.Prefix, envspec.Conda{Tree: tree, Variable: envspec.CondaVar, Python: &r.Probe})
	}
	return s.addVirtual(ctx, parts, r, tree)
}

func (s *sender) addVirtual(ctx context.Context, parts parts, r report, tree envspec.Tree) error {
	virtual := launcher.Environment{Variable: envspec.VirtualVar, Path: r.Prefix}
	if parts.project != "" {
		virtual.Path = filepath.Join(parts.project, envplan.DefaultName)
	}
	s.launcher.Environments = append(s.launcher.Environments, virtual)
	s.spec.Virtual = &envspec.Virtual{Tree: tree, Probe: r.Probe, Candidates: r.Candidates}

	sets, err := s.storeList(ctx, "interpreter", nil, "Python "+r.Probe.Version, false)
	if len(sets) > 0 {
		platform := ownPlatform
		if len(r.InterpreterPlatform) == len(ownPlatform) {
			platform = r.InterpreterPlatform
		}
		s.spec.Virtual.Interpreter = &envspec.Interpreter{
			Name: "Python " + r.Probe.Version, Installation: sets,
			OS: strings.TrimPrefix(platform[0], "os="), Arch: strings.TrimPrefix(platform[1], "arch="),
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

// survey has a module list an environment. The first one that needs a platform decides that of the later ones.
func (s *sender) survey(ctx context.Context, interpreter, module string, q request) (r report, err error) {
	q.Node = s.nodeDir
	q.Require = s.require
	q.Require.Labels = slices.Concat(s.require.Labels, s.platform)
	argument, _ := json.Marshal(q) // it has only strings and numbers
	call := pyrun.Call{
		Interpreter: interpreter, Module: module, Dir: s.dir, Argument: string(argument),
		Stdout: s.stderr, Stderr: s.stderr,
	}
	if err := call.Run(ctx); err != nil {
		return r, err
	}
	err = readJSON(filepath.Join(s.dir, "report"), &r)
	if len(r.Platform) == len(ownPlatform) {
		s.platform = r.Platform
	}
	return r, err
}
