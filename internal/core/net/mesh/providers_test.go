package mesh

import (
	"slices"
	"testing"

	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/protocol"
)

// TestHoldersAreFound checks that every member finds the providers of a root in the DHT.
func TestHoldersAreFound(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := grow(t, 5)
		var roots []protocol.CID
		for i := range byte(50) {
			roots = append(roots, protocol.NewCID(protocol.CodecRaw, []byte{i}))
		}
		for _, r := range nodes {
			if err := r.Provide(nil); err != nil {
				t.Fatal(err)
			}
			if ids := r.Holders(t.Context(), roots[0]); len(ids) > 0 {
				t.Errorf("%v are holders before any announcement", ids)
			}
		}
		for _, r := range nodes[:2] {
			if err := r.Provide(roots); err != nil {
				t.Fatal(err)
			}
		}
		want := []string{string(nodes[0].ID()), string(nodes[1].ID())}
		slices.Sort(want)
		for _, r := range nodes {
			for _, c := range []protocol.CID{roots[0], roots[len(roots)-1]} {
				meshtest.Await(t, "both are found", func() bool {
					var got []string
					for _, id := range r.Holders(t.Context(), c) {
						got = append(got, string(id))
					}
					slices.Sort(got)
					return slices.Equal(got, want)
				})
			}
		}
		if err := nodes[0].Provide(roots[:1]); err != nil {
			t.Fatal(err)
		}
		nodes[1].Kill()
		meshtest.Await(t, "the dead holder to be omitted", func() bool {
			ids := nodes[2].Holders(t.Context(), roots[0])
			return len(ids) == 1 && ids[0] == nodes[0].ID()
		})
	})
}
