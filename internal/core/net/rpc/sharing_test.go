package rpc

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	libp2p "github.com/libp2p/go-libp2p/core/protocol"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/internal/core/net/simnet"
	"github.com/meshnode/meshnode/internal/core/net/tcphost"
	"github.com/meshnode/meshnode/protocol"
)

var testCall = protocol.Call[order, delivery]{Number: 1000, Name: "test"}

// order tells the handler of testCall what to do.
type order struct {
	Hang    bool   `cbor:"1,keyasint"` // until it is canceled
	Size    int    `cbor:"2,keyasint"` // of the answer's data
	Padding []byte `cbor:"3,keyasint"`
}

func (order) Bounded() bool { return true }

type delivery struct {
	protocol.Answerer
	Data []byte `cbor:"2,keyasint"`
}

func (delivery) Bounded() bool { return true }

func pattern(size int) []byte { return bytes.Repeat([]byte("1234567"), size/7+1)[:size] }

// pair is a client and a server of testCall in virtual time. They are the machines 0 and 1.
type pair struct {
	*testing.T
	sim             *meshtest.Net
	a, b            host.Host
	client, server  *Wire
	refused         Tally
	stranger        atomic.Bool
	served, hanging atomic.Int64
}

func withPair(t *testing.T, f func(p *pair)) {
	meshtest.Simulate(t, func(t *testing.T, sim *meshtest.Net) {
		a, b := sim.NewHost(), sim.NewHost()
		sim.ConnectDirectly(a, b)
		f(newPair(t, sim, a, b))
	})
}

func newPair(t *testing.T, sim *meshtest.Net, a, b host.Host) *pair {
	p := &pair{T: t, sim: sim, a: a, b: b, client: New(Config{Host: a})}
	t.Cleanup(p.client.Close)
	p.startServer()
	p.settle()
	return p
}

func (p *pair) startServer() {
	p.server = New(Config{Host: p.b, Refused: p.refused.Refuse, Allow: func(peer.ID) bool { return !p.stranger.Load() }})
	Handle(p.server, testCall, func(ctx context.Context, _ peer.ID, q *order) (*delivery, error) {
		p.served.Add(1)
		if q.Hang {
			p.hanging.Add(1)
			defer p.hanging.Add(-1)
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return &delivery{Data: pattern(q.Size)}, nil
	})
	p.server.Start()
	p.Cleanup(p.server.Close)
}

// settle lets a few round trips pass.
func (p *pair) settle() { time.Sleep(20 * time.Millisecond) }

func (p *pair) ask(ctx context.Context, q order) error {
	a, err := Ask(ctx, p.client, p.b.ID(), testCall, &q, HoldWait)
	if err == nil && !bytes.Equal(a.Data, pattern(q.Size)) {
		return errors.New("the answer is damaged")
	}
	return err
}

// askLater makes a call in the background, and returns once it has had time to arrive.
func (p *pair) askLater(ctx context.Context, q order) <-chan error {
	result := make(chan error, 1)
	go func() { result <- p.ask(ctx, q) }()
	p.settle()
	return result
}

// mustAsk makes a small call, and returns how long it took.
func (p *pair) mustAsk() time.Duration {
	p.Helper()
	ctx, cancel := context.WithTimeout(p.Context(), testTimeout)
	defer cancel()
	began := time.Now()
	if err := p.ask(ctx, order{}); err != nil {
		p.Fatal(err)
	}
	return time.Since(began)
}

// share makes calls until they share a stream, which it returns.
func (p *pair) share() network.Stream {
	p.Helper()
	for range busyCalls {
		p.mustAsk()
	}
	p.settle()
	shared := p.streams(protocol.CallProtocol2)
	if len(shared) != 1 {
		p.Fatalf("%d shared streams, want 1", len(shared))
	}
	return shared[0]
}

// streams returns the client's open streams of a protocol.
func (p *pair) streams(id libp2p.ID) []network.Stream {
	var out []network.Stream
	for _, c := range p.a.Network().ConnsToPeer(p.b.ID()) {
		for _, s := range c.GetStreams() {
			if s.Protocol() == id {
				out = append(out, s)
			}
		}
	}
	return out
}

// rawStream opens a shared stream without a Wire, and writes b to it.
func (p *pair) rawStream(b []byte) network.Stream {
	p.Helper()
	s, err := p.a.NewStream(p.Context(), p.b.ID(), protocol.CallProtocol2)
	if err != nil {
		p.Fatal(err)
	}
	p.Cleanup(func() { _ = s.Reset() })
	if _, err := s.Write(b); err != nil {
		p.Fatal(err)
	}
	return s
}

func (p *pair) wantRefusals(cause api.Refusal, want int64) {
	p.Helper()
	if got := p.refused.All(); got[string(cause)] != want {
		p.Errorf("the refusals are %v, want %d for %s", got, want, cause)
	}
}

func (p *pair) wantCountedOnce() {
	p.Helper()
	if sent, served := p.client.Sent()[testCall.Name], p.served.Load(); sent != served {
		p.Errorf("%d calls were counted as sent, and %d served", sent, served)
	}
}

func isRemote(err error) bool {
	_, ok := errors.AsType[RemoteError](err)
	return ok
}

func TestOnlyFrequentCallsShareAStream(t *testing.T) {
	withPair(t, func(p *pair) {
		for range 20 {
			p.mustAsk()
			time.Sleep(sharePeriod / 2)
			if len(p.streams(protocol.CallProtocol2)) > 0 {
				p.Fatal("rare calls have opened a shared stream")
			}
		}
		time.Sleep(sharePeriod)
		first := p.share()
		for range 100 {
			time.Sleep(sharePeriod / 10)
			p.mustAsk()
		}
		if p.share() != first {
			p.Error("the stream of frequent calls was replaced")
		}
		time.Sleep(2*sharePeriod + sharePeriod/10)
		if len(p.streams(protocol.CallProtocol2)) > 0 || p.server.sharing.countInbound(p.a.ID(), 0) > 0 {
			p.Error("an idle stream stays open")
		}
		p.wantCountedOnce()
	})
}

func TestCallAtTheMomentOfIdleClose(t *testing.T) {
	withPair(t, func(p *pair) {
		for offset := -2 * time.Millisecond; offset <= 2*time.Millisecond; offset += time.Millisecond {
			closes := time.Now().Add(2 * sharePeriod)
			p.share()
			time.Sleep(time.Until(closes) + offset)
			p.mustAsk()
			time.Sleep(3 * sharePeriod)
		}
		p.wantCountedOnce()
	})
}

func TestSlowCallDelaysNoOtherAndIsCanceled(t *testing.T) {
	withPair(t, func(p *pair) {
		p.share()
		alone := p.mustAsk()
		ctx, cancel := context.WithCancel(p.Context())
		defer cancel()
		slow := p.askLater(ctx, order{Hang: true})
		neighbor := p.askLater(p.Context(), order{Hang: true})
		if len(p.streams(protocol.CallProtocol)) > 0 {
			p.Fatal("the slow calls have streams of their own")
		}
		if took := p.mustAsk(); took > alone {
			p.Errorf("a call took %s beside a slow one, and %s alone", took, alone)
		}

		cancel()
		if err := <-slow; !errors.Is(err, context.Canceled) {
			p.Errorf("the canceled call ended with %v", err)
		}
		p.settle()
		if n := p.hanging.Load(); n != 1 {
			p.Errorf("%d handlers are running, want 1", n)
		}

		// The other call outlasts the idleness of its stream, until it stalls.
		began := time.Now()
		if err := <-neighbor; !isRemote(err) || time.Since(began) < stallTimeout-time.Second {
			p.Errorf("the stalled call ended after %s with %v", time.Since(began), err)
		}
	})
}

func TestLargeCallsDelaySmallOnesLittle(t *testing.T) {
	const size = protocol.MaxMessage - 100
	for name, large := range map[string]order{"request": {Padding: make([]byte, size)}, "answer": {Size: size}} {
		t.Run(name, func(t *testing.T) {
			withPair(t, func(p *pair) {
				p.share()
				slow := simnet.Link{Latency: time.Millisecond, Bandwidth: 2 << 20}
				p.sim.SetLink(0, 1, slow)
				p.sim.SetLink(1, 0, slow)
				result := p.askLater(p.Context(), large)
				// The large call takes a second. The simulated link queues a stream's window.
				for range 3 {
					if took := p.mustAsk(); took > time.Second/4 || len(result) > 0 {
						p.Errorf("a small call took %s, and %d large ones have ended", took, len(result))
					}
				}
				if err := <-result; err != nil {
					p.Error(err)
				}
			})
		})
	}
}

func TestFailedCallSparesItsNeighbors(t *testing.T) {
	withPair(t, func(p *pair) {
		p.share()
		neighbor := p.askLater(p.Context(), order{Hang: true})
		if _, err := Ask(p.Context(), p.client, p.b.ID(), protocol.HoldCall, &protocol.Hold{}, CallWait); !isRemote(err) {
			p.Errorf("an unknown call ended with %v", err)
		}
		p.wantRefusals(api.RefusedBounds, 1)

		answer, err := p.client.roundTrip(p.Context(), p.b.ID(), "", []byte{0xff})
		if err != nil {
			p.Fatal(err)
		}
		if a, err := testCall.DecodeAnswer(answer); err != nil || a.Error == "" {
			p.Errorf("a malformed call got %+v, %v", a, err)
		}
		p.wantRefusals(api.RefusedMalformed, 1)

		if err := p.ask(p.Context(), order{Size: protocol.MaxMessage}); !errors.Is(err, errAborted) {
			p.Errorf("a call with too large an answer ended with %v", err)
		}

		p.stranger.Store(true)
		if err := p.ask(p.Context(), order{}); !isRemote(err) {
			p.Errorf("a stranger's call ended with %v", err)
		}
		p.wantRefusals(api.RefusedStranger, 1)
		if len(neighbor) > 0 {
			p.Errorf("the neighbor ended with %v", <-neighbor)
		}
	})
}

func TestCallLimitCoversBothKindsOfStream(t *testing.T) {
	withPair(t, func(p *pair) {
		p.share()
		ctx, cancel := context.WithCancel(p.Context())
		var wg sync.WaitGroup
		for range maxCalls {
			wg.Go(func() { _ = p.ask(ctx, order{Hang: true}) })
		}
		p.settle()
		if err := p.ask(ctx, order{}); !errors.Is(err, RemoteError(tooBusy)) {
			p.Errorf("a call on its own stream ended with %v", err)
		}
		s := p.rawStream(encodeFrames(frame{kindRequest, 1, testCall.EncodeQuestion(&order{})}))
		if f, err := readFrame(bufio.NewReader(s)); err != nil || !bytes.Contains(f.data, []byte(tooBusy)) {
			p.Errorf("a call on a shared stream got %q, %v", f.data, err)
		}
		p.wantRefusals(api.RefusedFlood, 2)
		cancel()
		wg.Wait()
		p.settle()
		p.mustAsk()
	})
}

func TestBrokenStreamFailsItsCallsAndIsReplaced(t *testing.T) {
	withPair(t, func(p *pair) {
		s := p.share()
		pending := p.askLater(p.Context(), order{Hang: true})
		_ = s.Conn().Close()
		p.settle()
		if len(pending) == 0 || p.hanging.Load() > 0 {
			p.Fatal("the call outlives its connection")
		}
		if err := <-pending; err == nil || isRemote(err) {
			p.Errorf("the call ended with %v", err)
		}
		p.share()
		p.wantCountedOnce()
	})
}

// TestRequestCrossesARestart sends a request while the end of the stream is on its way.
func TestRequestCrossesARestart(t *testing.T) {
	withPair(t, func(p *pair) {
		p.share()
		pending := p.askLater(p.Context(), order{Hang: true})
		p.server.Close()
		p.startServer()
		p.mustAsk()
		if err := <-pending; !isRemote(err) {
			p.Errorf("the call that Close canceled ended with %v, want its handler's error", err)
		}
		p.wantCountedOnce()
	})
}

// TestCallsLeaveADeadConnection moves the server to another machine, without a word from the old one.
func TestCallsLeaveADeadConnection(t *testing.T) {
	withPair(t, func(p *pair) {
		dead := p.share().Conn()
		p.sim.Unplug(1)
		defer p.sim.Plug(1)
		moved, err := tcphost.New(tcphost.Config{Key: p.b.Peerstore().PrivKey(p.b.ID()), Transport: p.sim.NextMachine().Transport})
		if err != nil {
			p.Fatal(err)
		}
		p.Cleanup(func() { _ = moved.Close() })
		p.b = moved
		p.startServer()
		p.sim.ConnectDirectly(p.b, p.a)
		p.settle()
		if p.share().Conn() == dead || dead.IsClosed() {
			p.Errorf("the stream is on the dead connection, or that has closed: %v", dead.IsClosed())
		}
		p.wantCountedOnce()
	})
}

func TestCallsLeaveTheRelay(t *testing.T) {
	meshtest.Simulate(t, func(t *testing.T, sim *meshtest.Net) {
		a, b, relayed := sim.RelayedPair()
		p := newPair(t, sim, a, b)
		if p.share().Conn() != relayed {
			t.Fatal("the stream did not start on the relayed connection")
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		pending := p.askLater(ctx, order{Hang: true})
		sim.ConnectDirectly(a, b)
		p.mustAsk()
		p.settle()
		if len(pending) > 0 {
			t.Fatalf("the call on the relay ended with %v", <-pending)
		}
		cancel()
		if p.share().Conn() == relayed {
			t.Error("the stream still uses the relayed connection")
		}
	})
}

func TestPeerWithoutSharedStreams(t *testing.T) {
	for _, stillListed := range []bool{false, true} {
		withPair(t, func(p *pair) {
			p.b.RemoveStreamHandler(protocol.CallProtocol2)
			p.settle()
			if stillListed {
				if err := p.a.Peerstore().AddProtocols(p.b.ID(), protocol.CallProtocol2); err != nil {
					p.Fatal(err)
				}
			}
			for range 5 * busyCalls {
				p.mustAsk()
			}
			p.wantCountedOnce()
		})
	}
}

func TestPeerThatNeverReadsIsBounded(t *testing.T) {
	for _, size := range []int{maxPart / 2, protocol.MaxMessage / 4} {
		withPair(t, func(p *pair) {
			s := p.rawStream(nil)
			request := testCall.EncodeQuestion(&order{Size: size})
			requests := uint64(4 * maxBacklog)
			if size > maxPart {
				requests = 4
			}
			for id := range requests {
				if _, err := s.Write(encodeFrames(frame{kindRequest, id + 1, request})); err != nil {
					p.Fatal(err)
				}
				time.Sleep(time.Millisecond)
			}
			if n := p.served.Load(); n > 2*maxBacklog {
				p.Errorf("%d answers are kept", n)
			}
			p.mustAsk()
			time.Sleep(batchTimeout + time.Second)
			if streams := p.server.sharing.countInbound(p.a.ID(), 0); streams > 0 || len(p.server.calls) > 0 {
				p.Errorf("%d streams and %d calls remain", streams, len(p.server.calls))
			}
		})
	}
}

func TestUnfinishedFramesAreBounded(t *testing.T) {
	withPair(t, func(p *pair) {
		unfinished := encodeFrames(frame{kindRequest, 1, make([]byte, 100)})[:50]
		var streams []network.Stream
		for range 2 * maxSharedStreams {
			streams = append(streams, p.rawStream(unfinished))
			p.settle()
		}
		if n := p.server.sharing.countInbound(p.a.ID(), 0); n != maxSharedStreams {
			p.Errorf("%d streams are served, want %d", n, maxSharedStreams)
		}
		for range 5 * busyCalls { // their shared streams are one too many
			p.mustAsk()
		}
		p.wantCountedOnce()
		for _, s := range streams {
			_ = s.SetReadDeadline(time.Now().Add(2 * abandonedAfter))
			if got, err := io.ReadAll(s); err != nil || !bytes.Equal(got, encodeFrames(frame{kind: kindEnd})) {
				p.Errorf("the stream ended with %x, %v", got, err)
			}
		}
	})
}

func TestBadFrameEndsItsStream(t *testing.T) {
	withPair(t, func(p *pair) {
		request := frame{kindRequest, 1, testCall.EncodeQuestion(&order{Hang: true})}
		for _, bad := range []frame{request, {kind: kindAnswer, id: 2}} {
			s := p.rawStream(encodeFrames(request, bad))
			if _, err := io.ReadAll(s); !errors.Is(err, network.ErrReset) {
				p.Errorf("after %+v the stream ended with %v", bad, err)
			}
		}
		p.wantRefusals(api.RefusedMalformed, 2)
	})
}
