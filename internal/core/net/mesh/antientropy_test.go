package mesh

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

// TestMissingCertificateIsRequested checks that a node fetches a live member's missing certificate
// from a neighbor.
func TestMissingCertificateIsRequested(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a, b := pair(t)
		time.Sleep(2 * syncAgain * antiEntropyInterval) // past the extra exchanges after a start
		requested := func() int64 { return b.Traffic()[protocol.RegionProtocol].SentBytes }
		before := requested()
		// A push/pull may deliver a certificate first. Then try another guest.
		for tries := 0; requested() == before; tries++ {
			if tries == 10 {
				t.Fatal("the certificates arrived without a request")
			}
			token, err := protocol.ParseToken(joining(t, a).Join)
			if err != nil {
				t.Fatal(err)
			}
			newcomer, now := meshtest.NewID(t), time.Now()
			chain, err := token.Redeem(newcomer, now)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := a.roster.Admit(newcomer, chain.Encode(), now); err != nil {
				t.Fatal(err)
			}
			b.view.MarkUp(newcomer, view.Meta{Name: "guest", Boot: 1}, now)
			meshtest.Await(t, "the newcomer to be verified", func() bool { return b.IsMember(newcomer) })
			if stateOf(b, newcomer) == "" {
				t.Error("the verified newcomer is not listed")
			}
		}
	})
}
