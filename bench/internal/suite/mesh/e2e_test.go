//go:build e2e

package mesh

import (
	"os"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/suite"
	"github.com/meshnode/meshnode/bench/internal/suite/suitetest"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/node"
)

func TestMain(m *testing.M) {
	node.ServeChild()
	newGate().program().Serve()
	os.Exit(m.Run())
}

// smoke runs one small trial, checks that it succeeded and returns its result.
func smoke(t *testing.T, name string, more ...string) result {
	t.Helper()
	flags := "--settle 500ms --pause 500ms --bin=" + os.Getenv("MESHNODE_BIN") +
		" --cases " + name + " " + strings.Join(more, " ")
	got := suitetest.JSON[report](t, newSuite(cluster.CheckNamespaces), flags)
	if len(got.Results) != 1 || got.Results[0].Case != name {
		t.Fatalf("the results are %+v", got.Results)
	}
	return got.Results[0]
}

// between checks that a figure was measured and is within a range.
func between(t *testing.T, r result, name string, least, most float64) {
	t.Helper()
	if v := (&suite.Trial{Figures: r.Figures}).Value("", name); !(v >= least && v <= most) {
		t.Errorf("%s: %s: %v, want between %v and %v", r.Case, name, v, least, most)
	}
}

// TestSmoke runs cases on a small mesh; only .ci/long runs all of them. It does not check timing
// targets, because the machine may be busy.
func TestSmoke(t *testing.T) {
	t.Run("detect", func(t *testing.T) {
		r := smoke(t, "detect", "--nodes", "5", "--victims", "1")
		between(t, r, "kill, never", 0, 0)
		between(t, r, "hang, never", 0, 0)
		between(t, r, "hang, p50", 0.1, settleTimeout.Seconds())
		between(t, r, "resumed, never", 0, 0)
	})
	needs.Time(t, "each other case starts a mesh")
	t.Run("converge", func(t *testing.T) {
		r := smoke(t, "converge", "--nodes", "3", "--idle", "1s")
		between(t, r, "memory of the process", 1, 4096)
		between(t, r, "connections of a node, mean", 2, 8)
		between(t, r, "streams, received", 1, 1e6)
	})
	t.Run("idle", func(t *testing.T) {
		r := smoke(t, "idle", "--nodes", "3", "--idle", "1s")
		between(t, r, "received, without TCP's headers", 1, 1e6)
		between(t, r, "memory of a node", 1, 1024)
		between(t, r, "connections of a node, mean", 2, 8)
	})
	t.Run("busy", func(t *testing.T) {
		r := smoke(t, "busy", "--nodes", "3", "--busy", "3s")
		between(t, r, "slots in use, mean", 1, 100)
	})
	t.Run("age", func(t *testing.T) {
		r := smoke(t, "age", "--history", "100", "--idle", "1s")
		between(t, r, "a new node, large against small", 0.1, 100)
	})
	t.Run("backlog", func(t *testing.T) {
		r := smoke(t, "backlog", "--calls", "100", "--idle", "1s")
		between(t, r, "work off: messages of a call", 1, 1000)
		between(t, r, "ended: restart, that node", 0.01, 60)
		between(t, r, "ended: disk, node 2", 0.01, 1024)
	})
	t.Run("churn", func(t *testing.T) {
		r := smoke(t, "churn", "--nodes", "5", "--churn", "6s", "--every", "2s")
		between(t, r, "nodes killed, and as many started", 2, 4)
		between(t, r, "jobs that ended right", 1, 1000)
		between(t, r, "jobs that did not", 0, 0)
		between(t, r, "views read", 5, 1000)
	})
	t.Run("network", func(t *testing.T) {
		if err := cluster.CheckNamespaces(); err != nil {
			needs.NotRun(t, "network namespaces are unavailable: %v", err)
		}
		r := smoke(t, "oneaddress", "--nodes", "4")
		between(t, r, "missing in a view", 0, 0)
		r = smoke(t, "heal", "--nodes", "4", "--away", "5s")
		between(t, r, "still taken for alive when the link came back", 0, 0)
		between(t, r, "healed, never", 0, 0)
		r = smoke(t, "idle", "--nodes", "2", "--idle", "1s", "--net", cluster.InNamespaces)
		between(t, r, "received, with headers", 1, 1e6)
	})
}
