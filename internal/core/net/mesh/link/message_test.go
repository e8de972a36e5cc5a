package link_test

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
)

// TestHandleWaitsForItsHandler checks that stop returns only after the handler, and that the protocol is
// no longer served.
func TestHandleWaitsForItsHandler(t *testing.T) {
	meshtest.Simulate(t, func(t *testing.T, sim *meshtest.Net) {
		const id = "/test/1"
		a, b := sim.NewHost(), sim.NewHost()
		entered, release, stopped := make(chan struct{}), make(chan struct{}), make(chan struct{})
		stop := link.Handle(b, id, func(s network.Stream) {
			defer s.Reset()
			close(entered)
			<-release
		})
		sim.ConnectDirectly(a, b)
		s, err := a.NewStream(t.Context(), b.ID(), id)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Reset()
		if err := link.WriteMessage(s, "hello"); err != nil {
			t.Fatal(err)
		}
		<-entered

		go func() { stop(); close(stopped) }()
		synctest.Wait()
		select {
		case <-stopped:
			t.Error("stop returned while the handler was running")
		default:
		}
		close(release)
		<-stopped
		if slices.Contains(b.Mux().Protocols(), id) {
			t.Error("the protocol is still served")
		}
	})
}
