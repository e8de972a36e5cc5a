package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/core/data/entries"
	"github.com/meshnode/meshnode/internal/core/data/exchange"
	"github.com/meshnode/meshnode/internal/core/data/keystore"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/mesh"
	"github.com/meshnode/meshnode/internal/core/net/pipes"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

// mesh returns the part of c that the mesh needs.
func (c Config) mesh() mesh.Config {
	return mesh.Config{
		Dir: c.Path(MeshDir), Name: c.Name, Version: c.Version, Listen: c.Listen, Announce: c.Announce, Join: c.Join, Region: c.Region,
		Bootstrap: c.Bootstrap, NoNAT: c.NoNAT, NoRelay: c.NoRelay, MDNS: c.MDNS, Portable: c.Portable,
		Slots: c.Slots, NoDHTRefresh: c.Testing, Volatile: c.Testing, Calm: c.detectorSlowdown(),
		GreetGap: c.Faults.GreetRest, Seen: c.Faults.Seen, Transport: c.Faults.Transport, Watch: c.Faults.watch(), Logger: c.Logger,
	}
}

func (n *Node) openNetwork() (err error) {
	c, boot := n.Config, cmp.Or(n.Config.Boot, rand.Uint64()|1)
	n.Clock.Skew = c.Faults.Skew
	membership := c.mesh()
	membership.Boot = boot
	membership.Holds = n.describeData
	membership.HasVoters = func() bool { return n.Keys.HasLeftEntries() }
	membership.Refused = n.Refused.Refuse
	membership.Clock = n.Clock.Local
	n.Mesh, err = mesh.New(membership)
	if err != nil {
		return err
	}
	m := n.Mesh
	n.Exchange = exchange.New(exchange.Config{Host: m.Host(), Store: n.Store, Logger: c.Logger, Allow: m.IsMember, While: m.While})
	n.Wire = rpc.New(rpc.Config{
		Host: m.Host(), Logger: c.Logger, Allow: m.IsMember, Refused: n.Refused.Refuse,
		Alive: m.Alive, Changed: m.Changed, While: m.While, Expect: m.Expect, RoundTrip: m.RoundTrip,
		HeardFrom: m.HeardFrom, Congested: n.Exchange.Congested, Progress: n.Exchange.LastReceived,
		Receive: func(ctx context.Context, from peer.ID, message protocol.Message) {
			n.Engine.Receive(ctx, from, message)
		},
		About: func() protocol.Answerer {
			return protocol.Answerer{Boot: boot, Clock: n.Clock.Local(), Draining: n.Cluster.Leaving()}
		},
	})
	n.Cluster = cluster.New(cluster.Config{
		Membership: m, Wire: n.Wire, Clock: &n.Clock, Refused: &n.Refused, Group: n.Group, Logger: c.Logger,
		Name: c.Name, Capabilities: c.capabilities(), Funcs: c.funcIDs(), Rate: n.Exchange.Rate, Disk: c.disk(), Majority: c.Majority,
	})
	n.Cluster.LoadKnown(c.Path(MeshDir))
	n.Pipes = pipes.New(n.Cluster, n.Group)
	return nil
}

// describeData describes what this node would lose by abandoning its mesh, or returns "".
func (n *Node) describeData() (string, error) {
	names, err := entries.CountLive(n.Store.Entries())
	keys, keysErr := keystore.CountLive(n.Store.Keys())
	jobs, jobsErr := n.Ledgers.Jobs()
	blocks, _ := n.Store.Stats()
	var parts []string
	add := func(count int, singular, plural string) {
		if count == 1 {
			parts = append(parts, "1 "+singular)
		} else if count > 1 {
			parts = append(parts, fmt.Sprintf("%d %s", count, plural))
		}
	}
	add(names+keys, "name of a file, key or pin", "names of files, keys and pins")
	add(len(jobs), "job", "jobs")
	add(int(blocks), "block of files", "blocks of files")
	return strings.Join(parts, ", "), errors.Join(err, keysErr, jobsErr)
}

// disk identifies the disk of the node's store. The nodes of a test pretend to be machines of their own.
func (c *Config) disk() uint64 {
	if c.Testing {
		return 0
	}
	return disk.Identity(c.Path(StoreDir))
}
