package scheduler

import (
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestUnavailableWorkerDeclinesOnlyThatJob(t *testing.T) {
	w := loadedWorker(noon, 0, protocol.Needs{})
	w.Failed(noon, "other", &protocol.Failure{Kind: protocol.FailExit, Code: protocol.Unavailable})
	w.Failed(noon, "j", &protocol.Failure{Kind: protocol.FailHost, Code: protocol.Unavailable, Text: "no Python"})
	if out := w.Tick(noon, "me", victims, wasmHas); len(out) > 0 {
		t.Errorf("the worker steals: %v", out)
	}
	for job, want := range map[protocol.CID]string{"j": "no Python", "other": ""} {
		if bid := sent[*protocol.Bid](t, w.Offered(noon, "s", &protocol.Offer{Job: job, Tasks: 1}, 0, "")); bid.Refusal != want {
			t.Errorf("the bid for job %q is %+v, want the refusal %q", string(job), bid, want)
		}
	}
	if bid := sent[*protocol.Bid](t, w.Offered(noon.Add(declineFor), "s", &protocol.Offer{Job: "j", Tasks: 1}, 0, "")); bid.Tasks != 1 {
		t.Errorf("the later bid is %+v, want one task", bid)
	}
}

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
