package node

import (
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
	"github.com/meshnode/meshnode/internal/feature/restart"
	"github.com/meshnode/meshnode/internal/feature/sandbox"
	"github.com/meshnode/meshnode/internal/feature/sandbox/tenant"
	"github.com/meshnode/meshnode/internal/feature/services/watch"
)

// Directories of features in a node's directory.
const (
	leftoversDir = "leftovers"
	workersDir   = "guests"
)

// list returns what a Node has beyond the core. Without one of these lines, the node refuses that feature.
//
// The order matters in three ways: see core.Feature.Offer and core.Feature.Hook, and the features close in reverse.
func (fs *featureSet) list() []func() (core.Feature, error) {
	return []func() (core.Feature, error){
		fs.openWasm,
		fs.openTables,
		fs.openCommands,
		fs.openLeftovers,
		fs.openMounts,
		fs.openAccess,
		fs.openRanks,
		fs.openImages,
		fs.openEnvironments,
		fs.openEvents,
		fs.openIPFS,
	}
}

// featureSet creates the features of a Node. It holds the parts that several of them share, or that the methods of a
// Node use.
type featureSet struct {
	cfg   Config
	core  *core.Node
	owner *Node // for Config.Mounts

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

// openCore creates the core. It starts nothing.
func (fs *featureSet) openCore() (err error) {
	cfg := fs.cfg.core()
	if err := fs.checkMachine(&cfg); err != nil {
		return err
	}
	fs.core, err = core.New(cfg)
	return err
}

// checkMachine prepares what the configuration asks of this machine. If that fails, the node has not founded a mesh yet.
// CheckRestart calls it too, so a feature checks its settings here, and not when it opens.
func (fs *featureSet) checkMachine(cfg *core.Config) (err error) {
	if fs.cfg.SwarmKey != "" {
		if fs.swarmKey, err = ipfs.ReadSwarmKey(fs.cfg.SwarmKey); err != nil {
			return fmt.Errorf("%w: %w", ErrInput, err)
		}
	}
	if fs.cfg.WhenIdle {
		if cfg.Busy, cfg.WatchBusy, err = idle.Watch(idle.NewSampler(), cfg.Logger); err != nil {
			return fmt.Errorf("cannot tell when this machine is idle: %w", err)
		}
	}
	return fs.openSandbox()
}

func (fs *featureSet) addFeatures() error {
	c := fs.core
	dir, err := sandbox.Resolve(c.Config.Dir)
	if err != nil {
		return fmt.Errorf("finding the node's directory: %w", err)
	}
	fs.environments = envcache.NewTrees(dir, c.Content.OpenFileSets)
	fs.commands = fs.newCommands()
	fs.access = access.New(c, fs.cfg.NoAccess)
	fs.watcher = &watch.Watcher{Finder: fs.access.Finder}
	fs.actors = &actors.Monitor{Keys: c.Keys, Registers: c.Registers}
	fs.ipfs = &ipfs.Bridge{Store: c.Store, Replicas: c.Replicas, Content: c.Content, Logger: c.Config.Logger}
	c.Add(core.Feature{Close: fs.stopChildren})
	restart.Attach(fs.cfg.Restart, c, fs.commands)
	if c.Config.Faults.Lite {
		return nil
	}

	for _, open := range fs.list() {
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
