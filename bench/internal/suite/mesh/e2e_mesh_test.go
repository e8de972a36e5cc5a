//go:build e2e

package mesh

import (
	"bytes"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/suite"
	"github.com/meshnode/meshnode/bench/internal/suite/suitetest"
	"github.com/meshnode/meshnode/node"
)

func TestUsageErrors(t *testing.T) {
	for _, c := range []struct{ args, wantText string }{
		{"--cases frob", `unknown case "frob"`},
		{"--cases detect --nodes 4", "needs 6 nodes"},
		{"--cases converge --nodes 5000", "needs a testnet of 5000"},
		{"--cases idle --nodes 5000", "at most 128 processes"},
		{"--repeats 0", "--repeats"},
		{"--idle 0s", "--idle"},
		{"--net wifi", "--net must be"},
		{"now", "unexpected argument"},
		{"--frob", "not defined"},
	} {
		suitetest.Usage(t, newSuite(cluster.CheckNamespaces), c.args, 2, c.wantText)
	}
	suitetest.Usage(t, newSuite(cluster.CheckNamespaces), "--help", 0, "oneaddress")
}

// TestSkippedCases checks that cases which cannot run are reported.
func TestSkippedCases(t *testing.T) {
	denied := func() error { return os.ErrPermission }
	s := newSuite(denied)
	cases := s.Cases
	s.Cases = func() []suite.Case {
		all := cases()
		for i := range all {
			all[i].Run = func(*suite.Trial) {}
		}
		return all
	}
	var stderr bytes.Buffer
	status := s.Run(t.Context(), nil, io.Discard, &stderr)
	for name, want := range map[string]string{"heal": " needs network", "oneaddress": " needs network", "idle": ", run 1"} {
		if status != 0 || !strings.Contains(stderr.String(), name+want) || strings.Count(stderr.String(), name) != 1 {
			t.Errorf("status %d, want %q in:\n%s", status, name+want, &stderr)
		}
	}
	suitetest.Usage(t, newSuite(denied), "--cases heal", 2, "needs network namespaces")
}

// TestWatch checks when a node counts as missing from a view.
func TestWatch(t *testing.T) {
	at := func(second int) time.Time { return time.Unix(int64(second), 0) }
	a, b := &cluster.Member{ID: "a"}, &cluster.Member{ID: "b"}
	list := []rosterEntry{{Member: a, ready: at(10)}, {Member: b, ready: at(20)}}
	h, o := &list[0], &list[1]
	w := &watch{roster: &roster{list: list}, gone: map[pair]bool{}, since: map[pair]time.Time{}}
	see := func(peers ...node.Peer) {
		v := view{of: a, peers: map[peer.ID]node.Peer{}}
		for _, p := range peers {
			v.peers[p.ID] = p
		}
		w.compare(*h, v)
	}
	see() // b has joined, but is not in the view yet
	see(node.Peer{ID: "b", State: node.Alive, Turned: at(23)})
	see(node.Peer{ID: "b", State: node.Suspect, Turned: at(30)})
	see(node.Peer{ID: "b", State: node.Alive, Turned: at(31)})
	o.killed = at(40)
	see(node.Peer{ID: "b", State: node.Alive, Turned: at(31)})
	for range 2 {
		see(node.Peer{ID: "b", State: node.Dead, Turned: at(42)})
	}
	if got, want := w.missing, (samples{3, 1}); len(got) != 2 || got[0] != want[0] || got[1] != want[1] {
		t.Errorf("missing for %v, want %v", got, want)
	}
	if len(w.detection) != 1 || w.detection[0] != 2 {
		t.Errorf("the death was noticed after %v, want 2", w.detection)
	}
	o.killed = time.Time{}
	see()
	w.endMisses(at(50))
	if got := w.missing.percentile(100); got != 30 {
		t.Errorf("missing at the end for %v, want 30", got)
	}
}
