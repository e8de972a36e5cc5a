package member

import (
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

func TestAssess(t *testing.T) {
	has := protocol.Needs{Cores: 2, Labels: []string{protocol.LabelMounts}}
	var plain protocol.Needs
	large, sealed := protocol.Needs{Cores: 4}, protocol.Needs{Recipients: []peer.ID{"other"}}
	for name, c := range map[string]struct {
		node  Node
		needs protocol.Needs
		want  protocol.Obstacle
	}{
		"free":                  {Node{Has: has, Slots: 2, Load: 1}, plain, ""},
		"full":                  {Node{Has: has, Slots: 2, Load: 2}, plain, protocol.ObstacleBusy},
		"paused":                {Node{Has: has, Paused: true}, plain, protocol.ObstacleBusy},
		"offline":               {Node{Has: has, Offline: true}, plain, protocol.ObstacleOffline},
		"draining":              {Node{Has: has, Draining: true}, plain, protocol.ObstacleOffline},
		"small":                 {Node{Has: has}, large, protocol.ObstacleUnable},
		"small and offline":     {Node{Has: has, Offline: true}, large, protocol.ObstacleUnable},
		"small and draining":    {Node{Has: has, Draining: true}, large, protocol.ObstacleUnable},
		"no recipient":          {Node{Has: has, Offline: true}, sealed, protocol.ObstacleSealed},
		"small, no recipient":   {Node{Has: has}, protocol.Needs{Cores: 4, Recipients: sealed.Recipients}, protocol.ObstacleUnable},
		"remote":                {Node{Has: has, Guest: true}, plain, ""},
		"remote, for ranks":     {Node{Has: has, Guest: true}, protocol.Needs{Ranks: 2}, protocol.ObstacleRegion},
		"remote, at most once":  {Node{Has: has, Guest: true}, protocol.Needs{Pinned: true}, protocol.ObstacleRegion},
		"remote, for a mount":   {Node{Has: has, Guest: true}, protocol.Needs{Labels: has.Labels}, protocol.ObstacleRegion},
		"unreported":            {Node{}, large, protocol.ObstacleUnknown},
		"unreported, no worker": {Node{NoWork: true}, large, protocol.ObstacleUnable},
		"unreported, not named": {Node{}, protocol.Needs{Nodes: []string{"other"}}, protocol.ObstacleUnable},
	} {
		if got := c.node.Assess(c.needs); got.Obstacle != c.want || (got.Reason == "") != (c.want == "") {
			t.Errorf("%s: got %q (%s), want %q", name, got.Obstacle, got.Reason, c.want)
		}
	}
}
