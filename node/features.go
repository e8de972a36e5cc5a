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
func (n *Node) newCommands() *commands.Host {
	c, cfg := n.core, n.core.Config
	cgroups, _ := cgroup.Delegated() // Checkup reports the error
	pool := subprocess.NewPool(subprocess.Config{
		Size: cfg.Slots, Dir: cfg.Path(workersDir), Logger: cfg.Logger, Confined: n.tenants.Confines(), Cgroups: cgroups,
	})

	run := pool.Run
	switch {
	case cfg.Faults.Shell != nil:
		run = command.Simulator{Shell: cfg.Faults.Shell, Dir: cfg.Path(core.ScratchDir)}.Run
	case n.cfg.Guests != nil:
		run = n.cfg.Guests.Pool.Run
	}
	return commands.New(commands.Config{
		Children:  launch.New(launch.Config{Run: run, Dir: cfg.Path(core.TasksDir), Memory: resource.NewBudget(cfg.Memory), Usage: c.Usage}),
		Residents: pool, Tenants: n.tenants, Inputs: c.Inputs, Disk: n.cfg.TaskDisk,
		Scripts:  &scriptrun.Runner{Scratch: c.Runner.Scratch(), Checkpoints: c.Checkpoints},
		Node:     commands.NodeInfo{Dir: cfg.Dir, Name: c.Cluster.Name(), Memory: cfg.Memory},
		Returned: c.Batch.Returned, Link: c.Content.LinkFile,
	})
}

// stopChildren stops the node's child processes.
func (n *Node) stopChildren() error {
	_ = n.commands.Residents.Close() // the node stops in any case
	return nil
}

func (n *Node) openWasm() (core.Feature, error) { return wasm.Feature(n.commands.Children), nil }

func (n *Node) openTables() (core.Feature, error) { return tables.Feature(), nil }

func (n *Node) openCommands() (core.Feature, error) {
	return n.commands.Feature(n.cfg.Sandbox != nil && n.cfg.Sandbox.Network), nil
}

func (n *Node) openLeftovers() (core.Feature, error) {
	c := n.core
	n.leftovers = leftover.New(leftover.Config{Cluster: c.Cluster, Dir: c.Config.Path(leftoversDir), Lookup: c.Jobs.Lookup})
	n.commands.Scripts.Leftovers = n.leftovers
	return core.Feature{Run: n.leftovers.Run}, nil
}

func (n *Node) openMounts() (f core.Feature, _ error) {
	if n.cfg.Mounts == nil {
		n.noMounts = tree.ErrNoMounter
		return f, nil
	}
	f, n.noMounts = tree.Feature(n.commands, func() commands.Mounter { return n.cfg.Mounts(n, n.core.Config.Logger) })
	return f, nil
}

func (n *Node) openAccess() (core.Feature, error) { return n.access.Feature(n.commands), nil }

func (n *Node) openRanks() (f core.Feature, err error) {
	cfg := ranks.Config{Access: n.access.Server, NoSocket: n.core.Config.Faults.Shell != nil}
	if cfg.Dir, err = sandbox.Resolve(n.core.Config.Path(core.ScratchDir)); err != nil {
		return f, fmt.Errorf("finding the directory for temporary files: %w", err)
	}
	f, n.noRankNetwork = ranks.Feature(n.core, n.commands, cfg)
	return f, nil
}

func (n *Node) openImages() (f core.Feature, _ error) {
	f, n.noImages = images.Feature(n.core, n.commands)
	return f, nil
}

func (n *Node) openEnvironments() (core.Feature, error) {
	return environments.Feature(n.core, n.commands, n.environments), nil
}

func (n *Node) openEvents() (f core.Feature, err error) {
	c := n.core
	n.events, err = events.New(events.Config{
		Cluster: c.Cluster, Store: c.Store, Jobs: c.Jobs, Runs: c.Batch.ScheduledRuns, Short: n.short, Logger: c.Config.Logger,
		Command: n.cfg.OnEvent, Dir: c.Config.Dir,
	})
	if err != nil {
		return f, err
	}
	return core.Feature{Run: n.events.Run}, nil
}

func (n *Node) openIPFS() (core.Feature, error) {
	if n.swarmKey == nil {
		return core.Feature{}, nil
	}
	cfg := ipfs.Config{Dir: n.cfg.Dir, SwarmKey: n.swarmKey, Listen: n.cfg.IPFSListen, Version: n.core.Config.Version}
	return core.Feature{Start: func() error { return n.ipfs.Join(cfg) }, Close: n.ipfs.Close}, nil
}
