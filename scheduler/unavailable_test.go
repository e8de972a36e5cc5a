package scheduler

import (
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestJobFailsOnlyIfNoNodeIsAvailable(t *testing.T) {
	for name, c := range map[string]struct {
		tried             int // of three nodes
		offline, progress bool
		fails             bool
	}{
		"one node is left":         {tried: 2},
		"the last node is offline": {tried: 2, offline: true},
		"a task has finished":      {tried: 3, progress: true},
		"all nodes have tried":     {tried: 3, fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			m := simManifest(2, 0, false)
			m.Content = []protocol.CID{"content"}
			s, now := aloneCoordinator(3, m)
			s.Begin(now)
			nodes := slices.Clone(s.cluster.live)
			if i := slices.IndexFunc(nodes, func(n Node) bool { return n.ID == s.self }); i > 0 {
				nodes[0], nodes[i] = nodes[i], nodes[0] // the coordinator stays online
			}
			if c.progress {
				gave(s, now, nodes[0].ID, protocol.Key{Index: 1})
			}
			if c.offline {
				s.SetNodes(now, nodes[:2])
			}
			for range protocol.DefaultRetries {
				for _, n := range nodes[:c.tried] {
					failedRun(s, n.ID, protocol.FailHost, protocol.Unavailable)
				}
			}
			if text := concluded(s.Tick(now)); (text != "") != c.fails || c.fails && !strings.HasPrefix(text, "no node can run") {
				t.Errorf("the conclusion is %q", text)
			}
		})
	}
}
