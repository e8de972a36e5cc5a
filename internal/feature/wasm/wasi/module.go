// Package wasi builds, checks and runs WebAssembly modules for WASI preview 1.
//
// [CompileGo] and [Check] turn a submitted file into a runnable module. A [Module] runs in a child of
// a subprocess.Pool that serves [Kind]. It can read its files in "/", but has no other access to the
// machine. It has no network, none of the node's environment, a virtual clock, and a random source
// derived from its seed.
//
// Concurrency: all functions are safe for concurrent use. A child runs one module at a time.
package wasi

import (
	"path/filepath"

	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

const kindName = "wasm"

// Kind lets a child run modules; see subprocess.ServeIfChild.
var Kind = subprocess.Kind{Name: kindName, NewHandler: newHandler}

// Module is a subprocess.Program that runs a WASI command.
type Module struct {
	Path      string // of a local, trusted .wasm file
	Files     []subprocess.File
	Seed      [32]byte // seeds its random source
	Interpret bool     // interpret it even where wazero can compile it
}

// Plan implements subprocess.Program.
func (m Module) Plan() (plan subprocess.Plan, err error) {
	if m.Path == "" {
		return plan, subprocess.Errorf(protocol.FailHost, "a program of kind %q without content cannot run in a subprocess", protocol.Wasm)
	}
	if m.Files, err = subprocess.ResolveFiles(m.Files); err != nil {
		return plan, err
	}
	if m.Path, err = filepath.Abs(m.Path); err != nil {
		return plan, subprocess.Errorf(protocol.FailHost, "finding the module: %v", err)
	}
	return subprocess.Plan{Kind: kindName, Spec: m, Input: subprocess.InputFrames, Module: m.Path}, nil
}

// handler runs modules in a child.
type handler struct {
	cache   string
	runners map[bool]*runner // by Module.Interpret; created on first use
}

func newHandler(cache string) subprocess.Handler {
	return &handler{cache: cache, runners: map[bool]*runner{}}
}

// Run implements subprocess.Handler.
func (h *handler) Run(t *subprocess.Task) subprocess.Result {
	var m Module
	if err := t.Decode(&m); err != nil {
		return subprocess.Failure(protocol.FailHost, "decoding the task: %v", err)
	}
	if h.runners[m.Interpret] == nil {
		r, err := newRunner(h.cache, engine(m.Interpret))
		if err != nil {
			return subprocess.Failure(protocol.FailHost, "starting the wasm runtime: %v", err)
		}
		h.runners[m.Interpret] = r
	}
	return h.runners[m.Interpret].run(t, m)
}

// Shutdown implements subprocess.Handler. A module leaves nothing behind.
func (*handler) Shutdown() {}
