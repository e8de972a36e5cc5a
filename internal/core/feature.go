package core

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/repair"
	"github.com/meshnode/meshnode/internal/core/job/submit"
	"github.com/meshnode/meshnode/internal/core/pool/callhost"
	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/protocol"
)

// Feature is an optional part of a node. Its constructor registers its RPCs, and all fields may be zero.
//
// A node without a feature does not offer to run its work, so coordinators leave such tasks to other nodes, or
// say why they wait.
type Feature struct {
	// Offer adds to what the node announces. Only its Kinds, Labels, Sandbox and Network count. If a node has too
	// many labels, it keeps those of earlier features; see protocol.Needs.Fitted.
	Offer protocol.Needs

	// These run work.
	Launchers   map[protocol.ProgramKind]task.Launcher
	Hook        task.Hook // runs inside the hooks of earlier features
	Workers     callhost.Commands
	ReadParquet ops.ParquetReader

	// These take part in a submission.
	PrepareModule submit.ModulePreparer
	CutParquet    submit.ParquetCutter

	// These answer questions of the core. At most one feature sets each.
	Attempts func(ctx context.Context, job protocol.CID, first []peer.ID) []api.Attempt // see delegation.Checker
	Ports    func(ctx context.Context, member peer.ID) []api.Port                       // see activity.Service
	Cache    repair.Envs                                                                // gives way when the store is full

	// Erase deletes what the feature keeps of removed jobs. It is called before the store is compacted.
	Erase func(ctx context.Context)

	Start func() error              // is called before the node joins its mesh
	Run   func(ctx context.Context) // lasts as long as the node
	Close func() error              // is called after the node's context has ended, even without Start
}

// Add gives the node a feature. It must precede Run and Start.
func (n *Node) Add(f Feature) {
	n.features = append(n.features, f)
	n.announce()

	maps.Copy(n.Runner.Launchers, f.Launchers)
	if f.Hook != nil {
		n.Engine.AddHook(f.Hook)
	}
	if f.Workers != nil {
		n.Calls.Commands = f.Workers
	}
	if f.ReadParquet != nil {
		n.Runner.Parquet = f.ReadParquet
	}
	if f.PrepareModule != nil {
		n.Submit.PrepareModule = f.PrepareModule
	}
	if f.CutParquet != nil {
		n.Submit.CutParquet = f.CutParquet
	}
	if f.Attempts != nil {
		n.Delegations.Attempts = f.Attempts
	}
	if f.Ports != nil {
		n.Activity.Ports = f.Ports
	}
	if f.Cache != nil {
		n.Collector.Envs = f.Cache
	}
	if f.Erase != nil {
		n.Collector.Erasers = append(n.Collector.Erasers, f.Erase)
	}
}

// announce sets the node's capabilities to those of the core and of all features.
func (n *Node) announce() {
	has := n.Config.capabilities()
	var kinds []protocol.ProgramKind
	for _, f := range n.features {
		kinds = append(kinds, f.Offer.Kinds...)
		for _, label := range f.Offer.Labels { // the user's labels come first, and then the least important
			has.Labels = slices.Insert(has.Labels, len(n.Config.Labels), label)
		}
		has.Sandbox = has.Sandbox || f.Offer.Sandbox
		has.Network = has.Network || f.Offer.Network
	}
	has.Kinds = slices.Insert(has.Kinds, 0, kinds...)
	if len(has.Kinds) == 0 { // all nodes have this kind, but an empty list would mean that this one has yet to report
		has.Kinds = []protocol.ProgramKind{protocol.Builtin}
	}
	n.Cluster.Offer(has)
}

// startFeatures starts the features in order, and stops at the first error.
func (n *Node) startFeatures() error {
	for _, f := range n.features {
		if f.Run != nil {
			n.Group.Run(f.Run)
		}
		if f.Start == nil {
			continue
		}
		if err := f.Start(); err != nil {
			return err
		}
	}
	return nil
}

// closeFeatures closes each feature before those that it may use.
func (n *Node) closeFeatures() (err error) {
	for _, f := range slices.Backward(n.features) {
		if f.Close != nil {
			err = errors.Join(err, f.Close())
		}
	}
	return err
}
