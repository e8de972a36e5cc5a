package rpc

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/protocol"
)

// TestMessagesLeaveTheRelay checks that a busy message stream moves to a new direct connection
// without losing or reordering messages.
func TestMessagesLeaveTheRelay(t *testing.T) {
	meshtest.Simulate(t, func(t *testing.T, sim *meshtest.Net) {
		a, b, relayed := sim.RelayedPair()
		got := make(chan uint64, 300)
		to := New(Config{Host: b, Receive: func(_ context.Context, _ peer.ID, m protocol.Message) { got <- m.(*protocol.Ping).Boot }})
		to.Start()
		defer to.Close()
		from := New(Config{Host: a})
		defer from.Close()
		usesRelay := func() bool {
			return slices.ContainsFunc(relayed.GetStreams(), func(s network.Stream) bool { return s.Protocol() == protocol.JobProtocol })
		}
		for i := range uint64(cap(got)) {
			if i == 100 {
				if !usesRelay() {
					t.Fatal("the message stream did not start on the relayed connection")
				}
				sim.ConnectDirectly(a, b)
			}
			from.Send(b.ID(), &protocol.Ping{Boot: i})
			time.Sleep(time.Millisecond)
		}
		meshtest.Await(t, "all messages", func() bool { return len(got) == cap(got) })
		for i := range uint64(cap(got)) {
			if n := <-got; n != i {
				t.Fatalf("message %d arrived in position %d", n, i)
			}
		}
		if usesRelay() {
			t.Error("the message stream still uses the relayed connection")
		}
	})
}
