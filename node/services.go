package node

import (
	"errors"
	"fmt"

	"github.com/libp2p/go-libp2p/core/pnet"

	"github.com/meshnode/meshnode/internal/compat/ipfs"
	"github.com/meshnode/meshnode/internal/core"
	"github.com/meshnode/meshnode/internal/feature/access"
	"github.com/meshnode/meshnode/internal/feature/actors"
	"github.com/meshnode/meshnode/internal/feature/commands"
	"github.com/meshnode/meshnode/internal/feature/commands/leftover"
	"github.com/meshnode/meshnode/internal/feature/doctor/events"
	"github.com/meshnode/meshnode/internal/feature/doctor/idle"
	"github.com/meshnode/meshnode/internal/feature/environments/envcache"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/sandbox/tenant"
	"github.com/meshnode/meshnode/internal/feature/services/watch"
)

// Directories of features in a node's directory.
const (
	leftoversDir = "leftovers"
	workersDir   = "guests"
)

// features lists what a Node has beyond the core. Without one of these lines, the node refuses that feature.
//
// The order matters in three ways: see core.Feature.Offer and core.Feature.Hook, and the features close in reverse.
func (n *Node) features() []func() (core.Feature, error) {
	return []func() (core.Feature, error){
		n.openWasm,
		n.openTables,
		n.openCommands,
		n.openLeftovers,
		n.openMounts,
		n.openAccess,
		n.openRanks,
		n.openImages,
		n.openEnvironments,
		n.openEvents,
		n.openIPFS,
	}
}

// services are the parts of features that several of them share, or that the methods of a Node use.
type services struct {
	// These exist in any case, and do nothing on their own.
	tenants      *tenant.Set // nil if the node runs no commands
	swarmKey     pnet.PSK    // nil without an IPFS network
	commands     *commands.Host
	environments *envcache.Trees
	access       *access.Service
	watcher      *watch.Watcher
	actors       *actors.Monitor
	ipfs         *ipfs.Bridge

	// These are nil without their features.
	leftovers *leftover.Service
	events    *events.Service

	// These say why this machine does not offer a feature.
	noMounts, noImages, noRankNetwork error
}

// open creates the core and its features. It starts nothing.
func (n *Node) open() (err error) {
	cfg := n.cfg.core()
	if err := n.checkMachine(&cfg); err != nil {
		return err
	}
	if n.core, err = core.New(cfg); err != nil {
		return err
	}
	if err := n.addFeatures(); err != nil {
		return errors.Join(err, n.core.Close())
	}
	return nil
}

// checkMachine prepares what the configuration asks of this machine. If that fails, the node has not founded a mesh yet.
func (n *Node) checkMachine(cfg *core.Config) (err error) {
	if n.cfg.SwarmKey != "" {
		if n.swarmKey, err = ipfs.ReadSwarmKey(n.cfg.SwarmKey); err != nil {
			return fmt.Errorf("%w: %w", ErrInput, err)
		}
	}
	if n.cfg.WhenIdle {
		if cfg.Busy, cfg.WatchBusy, err = idle.Watch(idle.NewSampler(), cfg.Logger); err != nil {
			return fmt.Errorf("cannot tell when this machine is idle: %w", err)
		}
	}
	return n.openSandbox()
}

func (n *Node) addFeatures() error {
	c := n.core
	dir, err := sandbox.Resolve(c.Config.Dir)
	if err != nil {
		return fmt.Errorf("finding the node's directory: %w", err)
	}
	n.environments = envcache.NewTrees(dir, c.Content.OpenFileSets)
	n.commands = n.newCommands()
	n.access = access.New(c, n.cfg.NoAccess)
	n.watcher = &watch.Watcher{Finder: n.access.Finder}
	n.actors = &actors.Monitor{Keys: c.Entries, Registers: c.Registers}
	n.ipfs = &ipfs.Bridge{Store: c.Store, Replicas: c.Replicas, Content: c.Content, Logger: c.Config.Logger}
	c.Add(core.Feature{Close: n.stopChildren})
	if c.Config.Faults.Lite {
		return nil
	}

	for _, open := range n.features() {
		f, err := open()
		if err != nil {
			return err
		}
		c.Add(f)
	}
	return nil
}

// lacks returns the error of a method whose feature is missing.
func lacks(feature string) error {
	return fmt.Errorf("%w: this node's program has no support for %s", ErrInput, feature)
}
