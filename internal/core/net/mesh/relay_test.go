package mesh

import (
	"fmt"
	"testing"

	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
)

func simulated(t *testing.T) *meshtest.Net {
	sim, _ := networks.Load(t)
	return sim.(*meshtest.Net)
}

// topology says which machines can dial which, and in which region each is.
type topology struct {
	site    []int
	open    []bool // for each site: it has no NAT, so anyone can dial in
	tunnels map[[2]int]bool
	closed  []bool // for each site: it cannot dial out, except through tunnels
	region  []string
}

func (w *topology) allows(from, to int) bool {
	if w.site[from] == w.site[to] || w.tunnels[[2]int{from, to}] {
		return true
	}
	return w.open[w.site[to]] && !w.closed[w.site[from]]
}

// needsLink reports whether a and b must connect: one can dial the other, or both can dial some member.
func (w *topology) needsLink(a, b int) bool {
	for r := range w.site {
		if w.allows(a, r) && w.allows(b, r) {
			return true
		}
	}
	return false
}

// startAll starts a node on each machine of w, in order.
func startAll(t *testing.T, w *topology, inviters []int) []*testNode {
	simulated(t).SetFirewall(w.allows)
	var nodes []*testNode
	for i, inviter := range inviters {
		var cfg Config
		if i == 0 {
			cfg = testConfig(t)
		} else {
			cfg = joining(t, nodes[inviter])
		}
		cfg.Name, cfg.Region = fmt.Sprint(i), w.region[i]
		cfg.Volatile = true
		nodes = append(nodes, start(t, outsideConfig(cfg)))
	}
	return nodes
}
