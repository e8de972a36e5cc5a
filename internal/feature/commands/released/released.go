// Package released keeps the types of node.Config.Guests and node.Node.Tenants as they were released.
// Their methods, and the fields of those methods' arguments, count as part of the public API. New code
// uses the packages subprocess, wasm, command and tenant, to which this one only translates.
//
// Concurrency: a Pool and a Set are safe for concurrent use.
package released

import (
	"context"
	"io"
	"time"

	"github.com/meshnode/meshnode/internal/core/task/resource"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/wasm/wasi"
	"github.com/meshnode/meshnode/protocol"
)

// Pool is a subprocess.Pool whose methods take the released description of a run.
type Pool struct{ *subprocess.Pool }

// Runner runs a program.
type Runner func(ctx context.Context, r Run) (subprocess.Report, error)

// Program holds the fields of a wasi.Module, a command.Single or a command.Batch.
type Program struct {
	Kind    protocol.ProgramKind
	Module  string
	Command string
	Errands bool
	Files   []subprocess.File
	InPath  bool
	Linger  time.Duration
	Stopped time.Duration
}

// Run holds the fields of a subprocess.Run, and those of its program that Program lacks.
type Run struct {
	Program          Program
	Limits           protocol.Limits
	Share            resource.Share
	Env, Redact      []string
	In               io.Reader
	Out, Err, RawErr io.Writer
	Immediate        bool
	Abort            <-chan struct{}
	Started          func(dir string)
	Ended            func()

	Seed                  [32]byte
	FileSet, After, Owner string
	Slots                 int
	Disk                  int64
	GPUs                  []string
	Sandbox               *sandbox.Policy
	ScriptDir             string
	Script                command.ScriptObserver
	Batch                 []byte
	Leftovers             command.Leftovers
}

// Run calls subprocess.Pool.Run.
func (p *Pool) Run(ctx context.Context, r Run) (subprocess.Report, error) {
	return p.Pool.Run(ctx, subprocess.Run{
		Program: r.program(), Limits: r.Limits, Share: r.Share, Env: r.Env, Redact: r.Redact,
		In: r.In, Out: r.Out, Err: r.Err, RawErr: r.RawErr,
		Immediate: r.Immediate, Abort: r.Abort, Started: r.Started, Ended: r.Ended,
	})
}

// Borrow calls subprocess.Pool.Borrow.
func (p *Pool) Borrow(key string, start Runner, log io.Writer) (w *subprocess.Worker, reused bool, err error) {
	return p.Pool.Borrow(key, func(ctx context.Context, r subprocess.Run) (subprocess.Report, error) {
		return start(ctx, Run{In: r.In, Out: r.Out, Err: r.Err, Ended: r.Ended, Immediate: r.Immediate})
	}, log)
}

// program returns nil for a kind that cannot run in a subprocess.
func (r *Run) program() subprocess.Program {
	p := r.Program
	setup := command.Setup{
		Files: command.Files{Shipped: p.Files, Set: r.FileSet, After: r.After, Owner: r.Owner},
		Slots: r.Slots, Disk: r.Disk, GPUs: r.GPUs, Sandbox: r.Sandbox, Linger: p.Linger,
	}
	if r.ScriptDir != "" {
		setup.Script = &command.Script{Saved: r.ScriptDir, Observer: r.Script}
	}
	switch {
	case p.Kind == protocol.Wasm:
		return wasi.Module{Path: p.Module, Files: p.Files, Seed: r.Seed}
	case p.Kind != protocol.Exec:
		return nil
	case p.Errands:
		return command.Batch{Setup: setup, Inline: r.Batch, Leftovers: r.Leftovers}
	}
	return command.Single{Setup: setup, Text: p.Command, InPath: p.InPath, MaxStopped: p.Stopped}
}
