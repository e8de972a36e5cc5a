package nat

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	libp2pproto "github.com/libp2p/go-libp2p/core/protocol"

	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/internal/core/net/simnet"
	"github.com/meshnode/meshnode/protocol"
)

// runRetirers runs a retirer on each host until the test ends.
func runRetirers(t *testing.T, hosts ...host.Host) {
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	for _, h := range hosts {
		r := &retirer{net: h.Network(), log: slog.New(slog.DiscardHandler)}
		wg.Go(func() {
			for ; t.Context().Err() == nil; time.Sleep(pollInterval) {
				r.scan(func(f func(context.Context)) { wg.Go(func() { f(t.Context()) }) })
			}
		})
	}
}

// openEcho opens a stream from a to b, on which b repeats what it reads.
func openEcho(t *testing.T, a, b host.Host, id libp2pproto.ID) network.Stream {
	t.Helper()
	b.SetStreamHandler(id, func(s network.Stream) {
		_, _ = io.Copy(s, s)
		_ = s.Close()
	})
	s, err := a.NewStream(t.Context(), b.ID(), id)
	if err != nil {
		t.Fatal(err)
	}
	echo(t, s)
	return s
}

func echo(t *testing.T, s network.Stream) {
	t.Helper()
	_, err := s.Write([]byte{1})
	if err == nil {
		_, err = io.ReadFull(s, make([]byte, 1))
	}
	if err != nil {
		t.Fatalf("stream %s broke: %v", s.Protocol(), err)
	}
}

func TestRelayedConnectionClosesOnlyWhenIdle(t *testing.T) {
	for _, work := range []libp2pproto.ID{
		protocol.PoolProtocol2, protocol.PipeProtocol2, protocol.CallProtocol, protocol.BlockProtocol, protocol.JobProtocol, "/future/1",
	} {
		meshtest.Simulate(t, func(t *testing.T, sim *meshtest.Net) {
			a, b, relayed := sim.RelayedPair()
			runRetirers(t, a, b)
			for _, id := range []libp2pproto.ID{protocol.GossipProtocol, "/meshsub/1.2.0", protocol.DHTPrefix + "/kad/1.0.0"} {
				openEcho(t, a, b, id)
			}
			time.Sleep(3 * retireAfter)
			if relayed.IsClosed() {
				t.Fatal("the only connection was closed")
			}
			s := openEcho(t, a, b, work)
			sim.ConnectDirectly(a, b)
			time.Sleep(10 * retireAfter) // a call may be silent for a long time
			echo(t, s)
			_ = s.Close()
			meshtest.Await(t, "the idle connection to close", relayed.IsClosed)
			if link.DirectConn(a.Network(), b.ID()) == nil {
				t.Error("the direct connection was closed")
			}
		})
	}
}

// TestRetiringKeepsDataInFlight closes streams whose data is still buffered at the relay, which
// discards its buffer when the circuit closes.
func TestRetiringKeepsDataInFlight(t *testing.T) {
	meshtest.Simulate(t, func(t *testing.T, sim *meshtest.Net) {
		a, b, relayed := sim.RelayedPair()
		runRetirers(t, a, b)
		const streams, size = 2, 200 << 10 // together more than the relay's send window of 256 KiB
		received := make(chan error, streams)
		b.SetStreamHandler(protocol.PipeProtocol2, func(s network.Stream) {
			_, _ = s.Write([]byte{1})
			_, err := io.ReadFull(s, make([]byte, size))
			received <- err
			_ = s.Close()
		})
		var open []network.Stream
		for range streams {
			s, err := a.NewStream(t.Context(), b.ID(), protocol.PipeProtocol2)
			if err == nil {
				_, err = io.ReadFull(s, make([]byte, 1))
			}
			if err != nil {
				t.Fatal(err)
			}
			open = append(open, s)
		}
		sim.ConnectDirectly(a, b)
		time.Sleep(2 * retireAfter)
		sim.SetLink(2, 1, simnet.Link{Latency: 3 * time.Second}) // from the relay to b
		for _, s := range open {
			if _, err := s.Write(make([]byte, size)); err != nil {
				t.Fatal(err)
			}
			_ = s.Close()
		}
		for range streams {
			if err := <-received; err != nil {
				t.Errorf("data in flight was lost: %v", err)
			}
		}
		meshtest.Await(t, "the idle connection to close", relayed.IsClosed)
	})
}
