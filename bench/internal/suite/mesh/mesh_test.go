package mesh

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/bench/internal/cluster"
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
		var stdout, stderr bytes.Buffer
		if status := suite.Run(t.Context(), strings.Fields(c.args), &stdout, &stderr); status != 2 || !strings.Contains(stderr.String(), c.wantText) {
			t.Errorf("%s: status %d, stderr %q", c.args, status, stderr.String())
		}
	}
	var stdout, stderr bytes.Buffer
	if status := suite.Run(t.Context(), []string{"--help"}, &stdout, &stderr); status != 0 || !strings.Contains(stderr.String(), "oneaddress") {
		t.Errorf("--help: status %d, stderr %q", status, stderr.String())
	}
}

// TestSkippedCases checks that cases which cannot run are reported.
func TestSkippedCases(t *testing.T) {
	list, skipped, err := selectCases("", 0, 3, os.ErrPermission)
	text := strings.Join(skipped, "\n")
	if err != nil || !strings.Contains(text, "heal needs network namespaces") || !strings.Contains(text, "oneaddress needs") {
		t.Errorf("skipped %q, %v", skipped, err)
	}
	for _, s := range list {
		if s.networked {
			t.Errorf("%s was not skipped", s.name)
		}
	}
	if _, _, err := selectCases("heal", 0, 3, os.ErrPermission); err == nil {
		t.Error("no error for a named case that cannot run")
	}
}

// TestMissed checks that targets apply to medians, and that a missing figure misses its target.
func TestMissed(t *testing.T) {
	trial := func(values ...float64) (list []result) {
		for _, v := range values {
			r := result{Case: "c"}
			r.addWithTarget("f", "s", v, 2)
			list = append(list, r)
		}
		return list
	}
	for wantText, results := range map[string][]result{
		"":                        trial(1, 2, 9),
		"c: f: 9 s, at most 2":    trial(9, 1, 9),
		"unknown in 1 of 2":       append(trial(1), result{Case: "c"}),
		"c, run 0: could not run": append(trial(1), result{Case: "c", Problem: "could not run", Figures: trial(1)[0].Figures}),
	} {
		got := strings.Join(missed(results), "\n")
		if (wantText == "") != (got == "") || !strings.Contains(got, wantText) {
			t.Errorf("%q is missing in %q", wantText, got)
		}
	}
	var out bytes.Buffer
	if err := printTable(&out, trial(1, 3), nil); err != nil || !strings.Contains(out.String(), "| c | 0 | f | 2 (1-3) s | 2 |") {
		t.Errorf("printed %q, %v", out.String(), err)
	}
}

// TestWatch checks when a node counts as missing from a view.
func TestWatch(t *testing.T) {
	at := func(second int) time.Time { return time.Unix(int64(second), 0) }
	a, b := &cluster.Member{ID: "a"}, &cluster.Member{ID: "b"}
	h, o := &rosterEntry{Member: a, ready: at(10)}, &rosterEntry{Member: b, ready: at(20)}
	w := &watch{roster: &roster{list: []*rosterEntry{h, o}}, gone: map[pair]bool{}, since: map[pair]time.Time{}}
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
