package member

import (
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"
)

// TestReasons checks that three nodes are listed with their reasons, and the others are counted.
func TestReasons(t *testing.T) {
	why := func(n *Node) string { return "it is " + string(n.ID)[:1] }
	var nodes []Node
	want := []string{"no live node is known", "it is a", "it is b", "it is c", "it is c; and 1 more node", "it is c; and 2 more nodes"}
	for i, end := range want {
		got := Reasons(nodes, why)
		if !strings.HasSuffix(got, end) || strings.Count(got, ": it is ") != min(i, maxReasons) {
			t.Errorf("%d nodes: %q", len(nodes), got)
		}
		nodes = append(nodes, Node{ID: peer.ID(string(rune('a' + i)))})
	}
}

func TestReasonsPreferDistinctOnes(t *testing.T) {
	nodes := []Node{{}, {}, {}, {Slots: 1}, {}}
	got := Reasons(nodes, func(n *Node) string { return []string{"common", "rare"}[n.Slots] })
	if want := "node : common; node : rare; node : common; and 2 more nodes"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
