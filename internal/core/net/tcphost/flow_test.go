package tcphost

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
)

// budget is a scope with a limit on the memory that windows may grow into.
type budget struct {
	network.NullScope
	free atomic.Int64
}

func (b *budget) BeginSpan() (network.ResourceScopeSpan, error) { return &budgetSpan{of: b}, nil }

type budgetSpan struct {
	network.NullScope
	of    *budget
	taken int64
}

func (s *budgetSpan) ReserveMemory(size int, priority uint8) error {
	if priority > growthPriority {
		return nil
	}
	if s.of.free.Load() < int64(size) {
		return network.ErrResourceLimitExceeded
	}
	s.of.free.Add(-int64(size))
	s.taken += int64(size)
	return nil
}

func (s *budgetSpan) Done() { s.of.free.Add(s.taken) }

// flowPair connects a receiver that uses Yamux to a sender with libp2p's own yamux.
type flowPair struct {
	*testing.T
	receiver, sender network.MuxedConn
	wire             net.Conn // the sender's end
	memory           budget
}

func withFlowPair(t *testing.T, memory int64, test func(p *flowPair)) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		p := &flowPair{T: t, wire: far}
		p.memory.free.Store(memory)
		var err error
		p.receiver, err = Yamux(*yamux.DefaultTransport, near, false, &p.memory)
		p.check(err)
		defer p.receiver.Close()
		p.sender, err = yamux.DefaultTransport.NewConn(far, true, nil)
		p.check(err)
		defer p.sender.Close()
		test(p)
	})
}

func (p *flowPair) check(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

// request opens a stream, and returns its ends at the receiver and at the sender.
func (p *flowPair) request(ctx context.Context) (in, out network.MuxedStream) {
	in, err := p.receiver.OpenStream(ctx)
	p.check(err)
	_, err = in.Write([]byte("request"))
	p.check(err)
	out, err = p.sender.AcceptStream()
	p.check(err)
	return in, out
}

// fill uses up a sender's credit, and returns how much that was.
func (p *flowPair) fill(out network.MuxedStream) (sent int64) {
	p.check(out.SetWriteDeadline(time.Now().Add(time.Microsecond)))
	for piece := make([]byte, minWindow); ; {
		n, err := out.Write(piece)
		sent += int64(n)
		if err != nil {
			return sent
		}
	}
}

// grow reads whole windows at once, and returns the largest.
func (p *flowPair) grow(in, out network.MuxedStream, rounds int) (largest int64) {
	for range rounds {
		sent := p.fill(out)
		largest = max(largest, sent)
		_, err := io.CopyN(io.Discard, in, sent)
		p.check(err)
	}
	return largest
}

// TestWindowGrowsWithinItsLimits reads more than yamuxWindow, so that yamux grants credit too.
func TestWindowGrowsWithinItsLimits(t *testing.T) {
	for memory, want := range map[int64]int64{0: minWindow, 2 << 20: minWindow + 2<<20, 1 << 30: maxWindow} {
		withFlowPair(t, memory, func(p *flowPair) {
			in, out := p.request(p.Context())
			if got := p.grow(in, out, 10); got > want || got <= want/2 {
				p.Errorf("with %d bytes of memory the window is %d, want up to %d", memory, got, want)
			}
			p.check(in.Close())
			if free := p.memory.free.Load(); free != memory {
				p.Errorf("%d of %d bytes are free after the stream", free, memory)
			}
		})
	}
}

func TestOnlyBulkStreamsInheritAWindow(t *testing.T) {
	withFlowPair(t, 1<<30, func(p *flowPair) {
		expect := func(ctx context.Context, what string, want int64) {
			_, out := p.request(ctx)
			if got := p.fill(out); got != want {
				p.Errorf("%s starts with %d bytes, want %d", what, got, want)
			}
		}
		bulk := WithBulk(p.Context())
		expect(bulk, "the first bulk stream", minWindow)
		in, out := p.request(bulk)
		p.grow(in, out, 4)
		expect(bulk, "a later bulk stream", maxOpeningWindow)
		expect(p.Context(), "a plain stream", minWindow)
		time.Sleep(time.Minute)
		expect(bulk, "a bulk stream after a pause", minWindow)
	})
}

func TestCreditFollowsALongPause(t *testing.T) {
	withFlowPair(t, 0, func(p *flowPair) {
		in, out := p.request(p.Context())
		sent := p.fill(out)
		time.Sleep(2 * yamux.DefaultTransport.ConnectionWriteTimeout)
		_, err := io.CopyN(io.Discard, in, sent)
		p.check(err)
		if p.fill(out) == 0 {
			p.Error("the sender got no credit")
		}
	})
}

func TestOverrunClosesTheConnection(t *testing.T) {
	withFlowPair(t, 0, func(p *flowPair) {
		in, out := p.request(p.Context())
		p.fill(out)
		oneMore := windowFrame(streamID(out), 1)
		oneMore[1] = frameTypeData
		_, err := p.wire.Write(oneMore[:])
		p.check(err)
		synctest.Wait()
		if _, err := in.Read(make([]byte, 1)); !errors.Is(err, errOverrun) || !p.receiver.IsClosed() {
			p.Errorf("a read returned %v", err)
		}
	})
}

func TestResetKeepsItsCode(t *testing.T) {
	withFlowPair(t, 0, func(p *flowPair) {
		in, out := p.request(p.Context())
		p.check(in.ResetWithError(42))
		if _, err := io.ReadAll(out); !errors.Is(err, &network.StreamError{ErrorCode: 42, Remote: true}) {
			p.Errorf("the sender got %v", err)
		}
	})
}

func TestDemandFollowsTheReader(t *testing.T) {
	var d demand
	now := time.Unix(1e9, 0)
	for _, step := range []struct{ perMillisecond, want int }{{25_000, 3_150_000}, {1e6, maxWindow}, {1000, minWindow}} {
		var got int
		for range 1000 {
			now = now.Add(time.Millisecond)
			got = d.add(now, step.perMillisecond, 40*time.Millisecond)
		}
		if got < step.want || got > step.want+step.want/50 {
			t.Errorf("%+v: the window is %d", step, got)
		}
	}
}

// FuzzFrameScanner checks that the frames do not depend on how the bytes are split into reads.
func FuzzFrameScanner(f *testing.F) {
	credit, data := windowFrame(1, 100), frameHeader{11: 3}
	f.Add(slices.Concat(credit[:], data[:], []byte("abc"), data[:]), uint8(4))
	f.Fuzz(func(t *testing.T, b []byte, size uint8) {
		scan := func(size int) (found []frameHeader) {
			var s frameScanner
			for piece := range slices.Chunk(b, size) {
				_ = s.scan(piece, func(h frameHeader) error {
					found = append(found, h)
					return nil
				})
			}
			return found
		}
		if split, whole := scan(int(size)+1), scan(len(b)+1); !slices.Equal(split, whole) {
			t.Errorf("found %v in pieces, and %v at once", split, whole)
		}
	})
}
