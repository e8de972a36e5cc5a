// Package commands is the feature with which a node runs native programs: commands, scripts, resident workers,
// shipped executables and the workers of pools.
//
// This package provides what each needs, in the order of launch.go. Package command then runs it in a subprocess.
package commands

import (
	"context"
	"path/filepath"

	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/workspace"
	"github.com/meshnode/meshnode/internal/feature/commands/jobslot"
	"github.com/meshnode/meshnode/internal/feature/commands/scriptrun"
	"github.com/meshnode/meshnode/internal/feature/environments/envsetup"
	"github.com/meshnode/meshnode/internal/feature/sandbox/tenant"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/subprocess/filecache"
	"github.com/meshnode/meshnode/internal/feature/subprocess/launch"
	"github.com/meshnode/meshnode/protocol"
)

// Config holds the dependencies of a Host.
type Config struct {
	Children  *launch.Host
	Residents *subprocess.Pool // hosts resident workers and those of pools; if it is nil, resident workers fail
	Tenants   *tenant.Set      // confines commands; if it is nil, the node offers to run none
	Scripts   *scriptrun.Runner
	Inputs    task.Inputs
	Node      NodeInfo
	// Disk limits the bytes in a command's directory. Zero means half of the free space.
	Disk int64
	// Returned, if set, adds the files that a script's dependencies returned to a source. If they are
	// unreachable or gone, the error is a *task.Failed. If the script may run without some, it fails with
	// task.ErrPartial unless partial is set.
	Returned func(ctx context.Context, w task.Work, partial bool, to *workspace.Source) error
	// Link, if set, saves a copy of each file that tasks share. They never get the links themselves.
	Link fileset.LinkFunc
}

// Host runs the native programs of one node. It is safe for concurrent use.
type Host struct {
	Config

	// Other features set these before the node starts. The node declines the jobs that need one that is nil.
	Mounter      Mounter
	Images       ImageProvider
	Environments *envsetup.Provider

	binaries *filecache.Cache
	sets     *filecache.Cache
	jobSlots jobslot.Table
}

// New returns a Host. It starts no goroutine and does not access the disk.
func New(cfg Config) *Host {
	return &Host{
		Config:   cfg,
		binaries: filecache.New(filepath.Join(cfg.Children.Dir, "binaries"), "", keepBinaries, launch.MaxFile),
		sets:     filecache.New(filepath.Join(cfg.Children.Dir, "sets"), "", keepSets, launch.MaxFile),
	}
}

// IsAllowed reports whether the node's owner lets it run commands.
func (h *Host) IsAllowed() bool { return h.Tenants != nil }

// JoinInProcess implements callhost.Commands.
func (h *Host) JoinInProcess(reserved int64) (leave func()) {
	return h.Children.Memory.JoinInProcess(reserved)
}

// countInProcess is the task.Hook that makes suspended workers give way to the tasks that run in the node's own process.
func (h *Host) countInProcess(ctx context.Context, w task.Work, next task.RunFunc) (task.Output, error) {
	if w.Manifest.Stages[w.Task.Stage].InProcess() {
		defer h.JoinInProcess(w.Grant.Memory)()
	}
	return next(ctx, w)
}

// clearCaches removes the cached scripts and files of all jobs that are not running. The caches do not know which jobs
// have used an entry, and the next task that needs one extracts it again.
func (h *Host) clearCaches(context.Context) {
	if h.Residents != nil {
		h.Residents.StopIdle()
	}
	h.Children.ClearCache()
	h.binaries.Clear()
	h.sets.Clear()
}

// Feature returns the feature. With network, a sandbox lets the jobs that ask for it use the network.
func (h *Host) Feature(network bool) core.Feature {
	f := core.Feature{
		Launchers: map[protocol.ProgramKind]task.Launcher{protocol.Exec: h.launchCommand, protocol.Binary: h.launchBinary},
		Hook:      h.countInProcess,
		Workers:   h,
		Erase:     h.clearCaches,
	}
	if h.IsAllowed() {
		f.Offer = protocol.Needs{Kinds: []protocol.ProgramKind{protocol.Exec}, Sandbox: h.Tenants.Confines(), Network: network}
	}
	return f
}
