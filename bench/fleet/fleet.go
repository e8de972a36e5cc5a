// Package fleet runs a mesh of meshnode processes on this machine and injects faults into it. A
// Fleet is not safe for concurrent use, but its members' clients are.
//
// Deprecated: The benchmarks no longer use this package. It remains for existing importers.
package fleet

import (
	"context"
	"syscall"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/bench/internal/cluster"
)

const (
	AskEvery     = cluster.PollInterval // time between two attempts of Poll
	MaxHosts     = cluster.MaxHosts     // limit on the number of namespaces
	OnLoopback   = cluster.OnLoopback   // the default kind of network
	InNamespaces = cluster.InNamespaces // a network whose links can be cut
)

type (
	// Member is one node's process.
	Member = cluster.Member
	// Network connects the hosts on which the processes run.
	Network = cluster.Network
	// EndedError reports that a node's process has exited.
	EndedError = cluster.EndedError
)

// Config describes a fleet. Nodes, Bin and Dir are required.
type Config struct {
	Nodes int             // initial number of nodes
	Slots int             // slots per node; the default is 1
	Bin   string          // the meshnode binary; see Build
	Dir   string          // parent of the nodes' directories and logs
	Level string          // log level; the default is warn
	Net   string          // kind of network; the default is OnLoopback
	Hosts int             // number of namespaces; the default is one per node
	Place func(i int) int // returns the host of node i; the default is round-robin
}

// Fleet is a running mesh of processes.
type Fleet struct {
	Network Network
	Members []*Member // including killed ones

	cluster *cluster.Cluster // nil if Start failed
}

// Build compiles this tree's meshnode binary into dir and returns its path.
func Build(ctx context.Context, dir string) (string, error) { return cluster.Build(ctx, dir) }

// MayNamespace returns an error if this process cannot create network namespaces.
func MayNamespace() error { return cluster.CheckNamespaces() }

// Leftovers returns the namespaces that this process created and did not remove.
func Leftovers() ([]string, error) { return cluster.Leftovers() }

// Poll calls ask until it returns nil or an *EndedError, or until ctx is canceled.
func Poll(ctx context.Context, ask func() error) error { return cluster.Poll(ctx, ask) }

// Start starts the nodes and waits until each considers all others alive. The caller must call End,
// and may do so after an error too.
func Start(ctx context.Context, cfg Config) (*Fleet, error) {
	c, err := cluster.Start(ctx, cluster.Config{
		Nodes: cfg.Nodes, Slots: cfg.Slots, Bin: cfg.Bin, Dir: cfg.Dir, Level: cfg.Level,
		Net: cfg.Net, Hosts: cfg.Hosts, Place: cfg.Place,
	})
	if err != nil {
		return &Fleet{}, err
	}
	return &Fleet{c.Network, c.Members, c}, nil
}

// Add starts another node without waiting for it. The node joins through inviter, or founds a mesh
// if inviter is nil.
func (f *Fleet) Add(ctx context.Context, inviter *Member) (*Member, error) {
	m, err := f.cluster.Add(ctx, inviter)
	f.Members = f.cluster.Members
	return m, err
}

// Launch starts a member's process. A token is needed only the first time.
func (f *Fleet) Launch(m *Member, token string) error { return f.cluster.Launch(m, token) }

// Index returns the index of the member with the given peer ID, or -1.
func (f *Fleet) Index(id peer.ID) int { return f.cluster.Index(id) }

// Signal sends a signal to the members with the given indexes.
func (f *Fleet) Signal(nodes []int, sig syscall.Signal) error { return f.cluster.Signal(nodes, sig) }

// End kills all processes and removes the network.
func (f *Fleet) End() error {
	if f.cluster == nil {
		return nil
	}
	return f.cluster.Close()
}
