package swim

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	libp2pproto "github.com/libp2p/go-libp2p/core/protocol"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"

	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/protocol"
)

// TestGossipDoesNotDial checks that gossip for an unconnected member goes to a connected one, and
// that a probe causes a dial.
func TestGossipDoesNotDial(t *testing.T) {
	net, err := mocknet.FullMeshLinked(3)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = net.Close() }()
	hosts := net.Hosts()
	wires := make([]*streamTransport, 3)
	for i, h := range hosts {
		wires[i] = newTransport(h, func(peer.ID) bool { return true }, func(peer.ID) {}, slog.New(slog.DiscardHandler))
		wires[i].serve()
		defer func() { _ = wires[i].Shutdown() }()
	}
	if _, err := net.ConnectPeers(hosts[0].ID(), hosts[1].ID()); err != nil {
		t.Fatal(err)
	}
	to := memberlist.Address{Addr: dummyAddr, Name: hosts[2].ID().String()}
	for _, c := range []struct {
		packet []byte
		at     int
	}{{[]byte{aliveMessage, 1}, 1}, {[]byte{0, 1}, 2}, {[]byte{aliveMessage, 2}, 2}} {
		if _, err := wires[0].WriteToAddress(c.packet, to); err != nil {
			t.Fatal(err)
		}
		select {
		case got := <-wires[c.at].packets:
			if !bytes.Equal(got.Buf, c.packet) {
				t.Errorf("node %d got %v, want %v", c.at, got.Buf, c.packet)
			}
		case got := <-wires[3-c.at].packets:
			t.Errorf("%v went to node %d, not %d", got.Buf, 3-c.at, c.at)
		case <-time.After(meshtest.Timeout):
			t.Errorf("%v did not arrive", c.packet)
		}
	}
}

// TestScanStates parses single, compound and malformed packets.
func TestScanStates(t *testing.T) {
	suspect := []byte("\x03\x83\xa4From\xa1b\xabIncarnation\x05\xa4Node\xa1a")
	alive := []byte("\x04\x82\xabIncarnation\x06\xa4Node\xa1a")
	compound := []byte{compoundMessage, 3, 0, byte(len(suspect)), 0, 2, 0, byte(len(alive))}
	compound = slices.Concat(compound, suspect, []byte{0, 1}, alive)
	checked := slices.Concat([]byte{crcMessage, 0, 0, 0, 0}, compound)
	gossip := slices.Concat([]byte{compoundMessage, 2, 0, byte(len(suspect)), 0, byte(len(alive))}, suspect, alive)
	labeled, err := memberlist.AddLabelHeaderToPacket(gossip, "region")
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		packet []byte
		said   string
		gossip bool
	}{
		"one":       {suspect, "suspect a 5 ", true},
		"compound":  {compound, "suspect a 5 alive a 6 ", false},
		"gossip":    {gossip, "suspect a 5 alive a 6 ", true},
		"labeled":   {labeled, "suspect a 5 alive a 6 ", true},
		"checked":   {checked, "suspect a 5 alive a 6 ", false},
		"cut":       {compound[:len(compound)-3], "suspect a 5 ", false},
		"truncated": {compound[:4], "", true},
		"empty":     {nil, "", true},
		"nonsense":  {bytes.Repeat([]byte{compoundMessage}, 40), "", true},
	} {
		var said strings.Builder
		scanStates(splitPacket(c.packet), new(dedupSet), func(s stateBody) { fmt.Fprintf(&said, "suspect %s %d ", s.Node, s.Incarnation) },
			func(s stateBody) { fmt.Fprintf(&said, "alive %s %d ", s.Node, s.Incarnation) })
		if said.String() != c.said {
			t.Errorf("%s: %q, want %q", name, said.String(), c.said)
		}
		if gossipOnly(splitPacket(c.packet)) != c.gossip {
			t.Errorf("%s: gossip alone: %v, want %v", name, !c.gossip, c.gossip)
		}
	}
}

// TestFlushWaitsUntilItIsRead checks that a leaving node's last packet arrives even if the peer
// reads late and the connection then closes.
func TestFlushWaitsUntilItIsRead(t *testing.T) {
	net, err := mocknet.FullMeshConnected(2)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = net.Close() }()
	leaver, late := net.Hosts()[0], net.Hosts()[1]
	w := newTransport(leaver, func(peer.ID) bool { return true }, func(peer.ID) {}, slog.New(slog.DiscardHandler))
	w.serve()
	read := make(chan error, 1)
	var got []byte
	late.SetStreamHandler(protocol.GossipProtocol, func(s network.Stream) {
		time.Sleep(100 * time.Millisecond)
		var err error
		got, err = io.ReadAll(s)
		_ = s.Reset()
		read <- err
	})
	farewell := []byte("goodbye")
	if _, err := w.WriteToAddress(farewell, memberlist.Address{Addr: dummyAddr, Name: late.ID().String()}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), meshtest.Timeout)
	defer cancel()
	w.flush(ctx)
	_ = w.Shutdown()
	if err := net.DisconnectPeers(leaver.ID(), late.ID()); err != nil {
		t.Fatal(err)
	}
	if err := <-read; err != nil || !bytes.HasSuffix(got, farewell) {
		t.Errorf("%q came, and then %v", got, err)
	}
}

// hungHost is a host whose streams block on Close and Reset until ended is closed, like streams to
// a hung process.
type hungHost struct {
	host.Host
	ended chan struct{}
}

type hungStream struct {
	network.Stream
	ended chan struct{}
}

func (h hungHost) NewStream(_ context.Context, _ peer.ID, _ ...libp2pproto.ID) (network.Stream, error) {
	return hungStream{ended: h.ended}, nil
}

func (s hungStream) SetWriteDeadline(time.Time) error { return nil }

func (s hungStream) Write(b []byte) (int, error) { return len(b), nil }

func (s hungStream) Reset() error { <-s.ended; return nil }

func (s hungStream) Close() error { <-s.ended; return nil }

func (s hungStream) CloseWrite() error { <-s.ended; return nil }

// TestHungPeerDoesNotBlockTransport checks that packets to other peers are sent while the stream to
// a hung peer is being closed.
func TestHungPeerDoesNotBlockTransport(t *testing.T) {
	t.Parallel()
	net, err := mocknet.FullMeshConnected(2)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = net.Close() }()
	ended := make(chan struct{})
	w := newTransport(hungHost{net.Hosts()[0], ended}, func(peer.ID) bool { return true }, func(peer.ID) {}, slog.New(slog.DiscardHandler))
	w.serve()
	to := memberlist.Address{Addr: dummyAddr, Name: net.Hosts()[1].ID().String()}
	if _, err := w.WriteToAddress([]byte{0, 1}, to); err != nil {
		t.Fatal(err)
	}
	meshtest.Await(t, "the packet to be sent", w.idle)
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.closeIdle(time.Now().Add(time.Hour))
		_, _ = w.WriteToAddress([]byte{0, 1}, memberlist.Address{Addr: dummyAddr, Name: meshtest.NewID(t).String()})
		meshtest.Await(t, "the second packet to be sent", w.idle)
	}()
	select {
	case <-done:
	case <-time.After(meshtest.Timeout):
		t.Error("the whole wire waits for a peer that hangs")
	}
	close(ended)
	_ = w.Shutdown()
}
