package cluster

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

// Load reports have a fixed format without room for GPUs and named resources. Their use is fetched
// with a probe, and only while a client asks for them.
const (
	// usageTTL is how long a member's usage counts as current.
	usageTTL = 500 * time.Millisecond
	// usageWait bounds the wait for members to report their usage.
	usageWait = 300 * time.Millisecond
)

// usage is what a member had reserved at some time.
type usage struct {
	protocol.Usage
	boot uint64
	at   time.Time
}

// SetUsage records what this node's tasks and pool workers have reserved.
func (c *Cluster) SetUsage(u protocol.Usage) { c.usage.Store(c.ID(), usage{Usage: u}) }

// Usage returns what this node has reserved, or nil if that is nothing worth sending.
func (c *Cluster) Usage() *protocol.Usage {
	u := c.UsageOf(view.Member{ID: c.ID()})
	if len(u.GPUs)+len(u.Resources) == 0 && u.Memory == 0 {
		return nil
	}
	return &u
}

// UsageOf returns what a member last reported as reserved during its current boot.
func (c *Cluster) UsageOf(m view.Member) protocol.Usage {
	if u, ok := c.usage.Load(m.ID); ok && (m.ID == c.ID() || u.(usage).boot == m.Boot) {
		return u.(usage).Usage
	}
	return protocol.Usage{}
}

func (c *Cluster) observeUsage(id peer.ID, a *protocol.HeldAnswer) {
	switch {
	case id == c.ID():
	case a.InUse == nil:
		c.usage.Delete(id)
	default:
		c.usage.Store(id, usage{*a.InUse, a.Boot, time.Now()})
	}
}

// RefreshUsage asks the members with GPUs or named resources what is in use, unless they have just
// said so. It waits only briefly.
func (c *Cluster) RefreshUsage(ctx context.Context) { c.Probe(ctx, c.staleUsage(), usageWait) }

// RefreshUsageLater is like RefreshUsage, but does not wait.
func (c *Cluster) RefreshUsageLater() { c.probeLater(c.staleUsage()) }

func (c *Cluster) staleUsage() []peer.ID {
	var ids []peer.ID
	for _, m := range c.Members() {
		has, partial := c.capabilitiesOf(m)
		mayHaveDevices := partial || len(has.GPUs)+len(has.Resources) > 0
		if m.Self || m.State != view.StateAlive || !mayHaveDevices {
			continue
		}
		if u, ok := c.usage.Load(m.ID); !ok || time.Since(u.(usage).at) > usageTTL {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// describeResources fills in a peer's labels, GPUs and named resources.
func describeResources(p *api.Peer, has protocol.Needs, used protocol.Usage) {
	p.Labels, p.Platform = splitLabels(has.Labels)
	p.Capabilities = slices.DeleteFunc(slices.Clone(has.Labels), func(l string) bool { return !protocol.IsCapability(l) })
	for i, g := range has.GPUs {
		var u protocol.GPUUsage
		if i < len(used.GPUs) {
			u = used.GPUs[i]
		}
		p.GPUs = append(p.GPUs, api.GPU{ID: g.ID, Name: g.Name, Memory: g.Memory, MilliUsed: u.Milli, MemoryUsed: u.Memory})
	}
	for i, a := range has.Resources {
		r := api.Resource{Name: a.Name, Total: a.N}
		if i < len(used.Resources) {
			r.Used = used.Resources[i]
		}
		p.Resources = append(p.Resources, r)
	}
}

// WithPlatform returns a node's labels followed by the automatic ones; see protocol.Needs.Fitted.
func WithPlatform(labels []string, os, arch string) []string {
	platform := []string{"os=" + os, "arch=" + arch} // earlier releases expect it last
	return slices.Concat(labels, protocol.CurrentLevel.Labels(), platform)
}

// splitLabels reverses WithPlatform. It omits the labels of capabilities, which users never name.
func splitLabels(labels []string) (own, platform []string) {
	n := len(labels) - 2
	if n < 0 || !strings.HasPrefix(labels[n], "os=") || !strings.HasPrefix(labels[n+1], "arch=") {
		return labels, nil
	}
	platform = labels[n:]
	for n > 0 && protocol.IsCapability(labels[n-1]) {
		n--
	}
	if n == 0 {
		return nil, platform
	}
	return labels[:n:n], platform
}
