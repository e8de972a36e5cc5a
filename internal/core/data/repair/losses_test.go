package repair

import (
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/net/cluster/clustertest"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

func large(text string) string { return strings.Repeat(text, 10_000) }

// TestLostBlocksOfJobsAreRestored covers a result, an input, which no coordinator restores, and a cached file.
func TestLostBlocksOfJobsAreRestored(t *testing.T) {
	clustertest.Run(t, func(t *testing.T) {
		r := start(t, 3)
		var result, input, cached protocol.CID
		for _, n := range r.nodes {
			result, input, cached = n.Write(large("result")), n.Write(large("input")), n.Write(large("cached"))
		}
		r.addJob("job", 3, job{needed: []scheduler.Item{{Root: result, Copies: 3, Primary: true}, {Root: input, Copies: 3}}})
		time.Sleep(time.Minute)
		read := func(nodes ...*node) {
			for _, n := range nodes {
				n.Rot()
			}
			for _, n := range nodes {
				for _, c := range []protocol.CID{result, input, cached} {
					if _, err := n.Store.Get(t.Context(), c); err == nil {
						t.Fatal("a damaged block was read")
					}
				}
			}
			time.Sleep(5 * time.Second)
		}
		shortage := func() (total int) {
			for _, n := range r.nodes {
				if short := n.loop.LocalShortage(); short != nil {
					total += short.Roots
				}
			}
			return total
		}

		read(r.nodes[1])
		r.wantCopies("a result", result, 3)
		r.wantCopies("an input", input, 3)
		r.wantCopies("a cached file", cached, 2)
		if lost := r.nodes[1].Store.Integrity().Lost(); len(lost) > 0 || shortage() > 0 {
			t.Errorf("after the repair, the losses are %v and the shortage is %d", lost, shortage())
		}

		read(r.nodes...)
		if shortage() != 1 {
			t.Errorf("without an intact copy, the shortage is %d", shortage())
		}
		r.nodes[2].Write(large("result"))
		r.nodes[2].Write(large("input"))
		time.Sleep(time.Minute)
		r.wantCopies("a result that was written again", result, 3)
		r.wantCopies("an input that was written again", input, 3)
		if shortage() > 0 {
			t.Errorf("the shortage is still %d", shortage())
		}
	})
}
