package node

import (
	"fmt"

	"github.com/meshnode/meshnode/internal/base/cgroup"
	"github.com/meshnode/meshnode/internal/compat/ipfs"
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/core/task/resource"
	"github.com/meshnode/meshnode/internal/feature/commands"
	"github.com/meshnode/meshnode/internal/feature/commands/command"
	"github.com/meshnode/meshnode/internal/feature/commands/leftover"
	"github.com/meshnode/meshnode/internal/feature/commands/scriptrun"
	"github.com/meshnode/meshnode/internal/feature/doctor/events"
	"github.com/meshnode/meshnode/internal/feature/environments"
	"github.com/meshnode/meshnode/internal/feature/images"
	"github.com/meshnode/meshnode/internal/feature/ranks"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/subprocess"
	"github.com/meshnode/meshnode/internal/feature/subprocess/launch"
	"github.com/meshnode/meshnode/internal/feature/tables"
	"github.com/meshnode/meshnode/internal/feature/tree"
	"github.com/meshnode/meshnode/internal/feature/wasm"
)

// This file gives each feature its part of the node's configuration. The list of features is in services.go.

// newCommands returns the host of native programs, which other features extend.
func (fs *featureSet) newCommands() *commands.Host {
	c, cfg := fs.core, fs.core.Config
	cgroups, _ := cgroup.Delegated() // Checkup reports the error
	pool := subprocess.NewPool(subprocess.Config{
		Size: cfg.Slots, Dir: cfg.Path(workersDir), Logger: cfg.Logger, Confined: fs.tenants.Confines(), Cgroups: cgroups,
	})

	run := pool.Run
	switch {
	case cfg.Faults.Shell != nil:
		run = command.Simulator{Shell: cfg.Faults.Shell, Dir: cfg.Path(core.ScratchDir)}.Run
	case fs.cfg.Guests != nil:
		run = fs.cfg.Guests.Run
	}
	return commands.New(commands.Config{
		Children:  launch.New(launch.Config{Run: run, Dir: cfg.Path(core.TasksDir), Memory: resource.NewBudget(cfg.Memory), Usage: c.Usage}),
		Residents: pool, Tenants: fs.tenants, Inputs: c.Inputs, Disk: fs.cfg.TaskDisk,
		Scripts:  &scriptrun.Runner{Scratch: c.Runner.Scratch(), Checkpoints: c.Checkpoints, Blocks: c.Store},
		Node:     commands.NodeInfo{Dir: cfg.Dir, Name: c.Cluster.Name(), Memory: cfg.Memory},
		Returned: c.Batch.Returned, Link: c.Content.LinkFile,
	})
}

// stopChildren stops the node's child processes.
func (fs *featureSet) stopChildren() error {
	_ = fs.commands.Residents.Close() // the node stops in any case
	return nil
}

func (fs *featureSet) openWasm() (core.Feature, error) {
	return wasm.Feature(fs.commands.Children), nil
}

func (fs *featureSet) openTables() (core.Feature, error) { return tables.Feature(), nil }

func (fs *featureSet) openCommands() (core.Feature, error) {
	return fs.commands.Feature(fs.cfg.Sandbox != nil && fs.cfg.Sandbox.Network), nil
}

func (fs *featureSet) openLeftovers() (core.Feature, error) {
	c := fs.core
	fs.leftovers = leftover.New(leftover.Config{Cluster: c.Cluster, Dir: c.Config.Path(leftoversDir), Lookup: c.Jobs.Lookup})
	fs.commands.Scripts.Leftovers = fs.leftovers
	return core.Feature{Run: fs.leftovers.Run, Erase: fs.leftovers.EraseRemoved}, nil
}

func (fs *featureSet) openMounts() (f core.Feature, _ error) {
	if fs.cfg.Mounts == nil {
		fs.noMounts = tree.ErrNoMounter
		return f, nil
	}
	f, fs.noMounts = tree.Feature(fs.commands, func() commands.Mounter { return fs.cfg.Mounts(fs.owner, fs.core.Config.Logger) })
	return f, nil
}

func (fs *featureSet) openAccess() (core.Feature, error) { return fs.access.Feature(fs.commands), nil }

func (fs *featureSet) openRanks() (f core.Feature, err error) {
	cfg := ranks.Config{Access: fs.access.Server, NoSocket: fs.core.Config.Faults.Shell != nil}
	if cfg.Dir, err = sandbox.Resolve(fs.core.Config.Path(core.ScratchDir)); err != nil {
		return f, fmt.Errorf("finding the directory for temporary files: %w", err)
	}
	f, fs.noRankNetwork = ranks.Feature(fs.core, fs.commands, cfg)
	return f, nil
}

func (fs *featureSet) openImages() (f core.Feature, _ error) {
	f, fs.noImages = images.Feature(fs.core, fs.commands)
	return f, nil
}

func (fs *featureSet) openEnvironments() (core.Feature, error) {
	return environments.Feature(fs.core, fs.commands, fs.environments), nil
}

func (fs *featureSet) openEvents() (f core.Feature, err error) {
	c := fs.core
	fs.events, err = events.New(events.Config{
		Cluster: c.Cluster, Store: c.Store, Jobs: c.Jobs, Runs: c.Batch.ScheduledRuns, Short: c.Short, Logger: c.Config.Logger,
		Command: fs.cfg.OnEvent, Dir: c.Config.Dir,
	})
	if err != nil {
		return f, err
	}
	return core.Feature{Run: fs.events.Run, Erase: fs.events.EraseRemoved}, nil
}

func (fs *featureSet) openIPFS() (core.Feature, error) {
	if fs.swarmKey == nil {
		return core.Feature{}, nil
	}
	cfg := ipfs.Config{Dir: fs.cfg.Dir, SwarmKey: fs.swarmKey, Listen: fs.cfg.IPFSListen, Version: fs.core.Config.Version}
	return core.Feature{Start: func() error { return fs.ipfs.Join(cfg) }, Close: fs.ipfs.Close}, nil
}
