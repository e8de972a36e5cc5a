package node

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
)

// wantFinding requires a finding of the given check and level that contains text.
func wantFinding(t *testing.T, all []Finding, check string, level Level, text string) {
	t.Helper()
	if !slices.ContainsFunc(all, func(f Finding) bool { return f.Check == check && f.Level == level && strings.Contains(f.Text, text) }) {
		t.Errorf("%s is not %s with %q in %+v", check, level, text, all)
	}
}

// TestCheckup checks the findings of a healthy node with one peer.
func TestCheckup(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil, Config{})
	joinBare(t, n, "work")
	waitFor(t, "the peer is alive", func() bool { return len(n.core.Mesh.Alive()) == 2 })
	got := n.Checkup(t.Context())
	wantFinding(t, got, "peers", LevelOK, "1 other member alive")
	wantFinding(t, got, "port", LevelWarn, "only on loopback")
	wantFinding(t, got, "certificate", LevelOK, "for all roles")
	wantFinding(t, got, "slots", LevelOK, "1 slot")
	wantFinding(t, got, "disk", LevelOK, "free")
	wantFinding(t, got, "version", LevelWarn, "this node has "+api.Version) // the peer reports no version
	wantFinding(t, got, "sandbox", LevelOK, "wasm")
	wantFinding(t, got, "jobs", LevelOK, "no job is waiting")
}

func TestCheckupFindsClockSkew(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil, Config{})
	startNode(t, n, Config{Faults: &Faults{Skew: func() time.Duration { return -time.Minute }}})
	waitFor(t, "the peer is alive", func() bool { return len(n.core.Mesh.Alive()) == 2 })
	wantFinding(t, n.Checkup(t.Context()), "clock", LevelBad, "ahead of that of the only other member")
}

// The peer is alive, but answers no request.
func TestCheckupDoesNotTakeSilenceForHealth(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil, Config{})
	joinBare(t, n, "store")
	waitFor(t, "the peer is alive", func() bool { return len(n.core.Cluster.Storing()) == 2 })
	got := n.Checkup(t.Context())
	for _, check := range []string{"jobs", "copies", "clock"} {
		wantFinding(t, got, check, LevelWarn, "incomplete")
		if slices.ContainsFunc(got, func(f Finding) bool { return f.Check == check && f.Level == LevelOK }) {
			t.Errorf("the check %s is also reported as OK", check)
		}
	}
}
