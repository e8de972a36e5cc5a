package resumable

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"testing/synctest"
)

// fragile is a link that breaks after it has written a number of bytes, possibly within a frame.
type fragile struct {
	net.Conn
	left int
}

func (l *fragile) Reset() error { return l.Close() }

func (l *fragile) Write(p []byte) (int, error) {
	if len(p) <= l.left {
		l.left -= len(p)
		return l.Conn.Write(p)
	}
	_, _ = l.Conn.Write(p[:l.left])
	return 0, errors.Join(io.ErrClosedPipe, l.Close())
}

func isDone(c *Conn) bool {
	select {
	case <-c.Done():
		return true
	default:
		return false
	}
}

// connect carries a stream over one link after another, until one of its ends is done.
func connect(a, b *Conn, lifetime func() int) {
	for !isDone(a) && !isDone(b) {
		near, far := net.Pipe()
		first, second := &fragile{near, lifetime()}, &fragile{far, lifetime()}
		var wg sync.WaitGroup
		wg.Go(func() { _ = a.Carry(first) })
		_ = b.Carry(second)
		wg.Wait()
	}
}

func forever() int { return 1 << 60 }

func randomBytes(seed uint64, n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(seed), byte(n)}).Read(b)
	return b
}

func TestNoByteIsLostOrRepeated(t *testing.T) {
	for seed := range uint64(40) {
		synctest.Test(t, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			a, b := New(), New()
			var programs sync.WaitGroup
			for _, ends := range [][2]*Conn{{a, b}, {b, a}} {
				want := randomBytes(seed, rng.IntN(1<<rng.IntN(22)))
				piece := 1 + len(want)/(1+rng.IntN(100))
				programs.Go(func() {
					if _, err := io.CopyBuffer(ends[0], struct{ io.Reader }{bytes.NewReader(want)}, make([]byte, piece)); err != nil {
						t.Errorf("seed %d: writing: %v", seed, err)
					}
					_ = ends[0].CloseWrite()
				})
				programs.Go(func() {
					if got, err := io.ReadAll(ends[1]); err != nil || !bytes.Equal(got, want) {
						t.Errorf("seed %d: read %d bytes of %d: %v", seed, len(got), len(want), err)
					}
				})
			}
			go func() {
				programs.Wait()
				_ = a.Close()
			}()
			connect(a, b, func() int { return rng.IntN(1 << rng.IntN(20)) })
		})
	}
}

// TestWriterWaitsForItsReader also checks that the other direction still flows.
func TestWriterWaitsForItsReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := New(), New()
		go connect(a, b, forever)
		written := make(chan int)
		go func() {
			n, _ := a.Write(make([]byte, 4*minWindow))
			written <- n
		}()
		go func() { _, _ = b.Write(make([]byte, 8*minWindow)) }()
		if _, err := io.ReadFull(a, make([]byte, 8*minWindow)); err != nil {
			t.Error(err)
		}
		synctest.Wait()
		_ = b.Close()
		if n := <-written; n != minWindow {
			t.Errorf("%d bytes were accepted for a program that does not read, want %d", n, minWindow)
		}
	})
}

func TestCloseDeliversOverALaterLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := New(), New()
		_, _ = a.Write([]byte("last words"))
		_ = a.Close()
		connect(a, b, forever)
		if got, err := io.ReadAll(b); string(got) != "last words" || err != nil || !isDone(a) {
			t.Errorf("read %q, %v; the closed end is done: %v", got, err, isDone(a))
		}
		if _, err := b.Write([]byte("x")); !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("writing to a closed stream: %v", err)
		}
	})
}

func TestAbortIsNoEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b, reason := New(), New(), errors.New("lost")
		go connect(a, b, forever)
		_, _ = a.Write([]byte("half"))
		synctest.Wait()
		b.Abort(reason)
		if got, err := io.ReadAll(b); string(got) != "half" || err != reason {
			t.Errorf("read %q, %v", got, err)
		}
	})
}

// script is a link that delivers fixed bytes.
type script struct{ io.Reader }

func (script) Write(p []byte) (int, error) { return len(p), nil }
func (script) Close() error                { return nil }
func (script) Reset() error                { return nil }

func encode(headers ...header) (b []byte) {
	for _, h := range headers {
		frame := make([]byte, headerSize)
		h.put(frame)
		if h.kind == kindData {
			frame = append(frame, make([]byte, h.length)...)
		}
		b = append(b, frame...)
	}
	return b
}

func TestMalformedFramesAbort(t *testing.T) {
	var flood []header
	for offset := uint64(0); offset <= minWindow; offset += 1000 {
		flood = append(flood, header{kindData, offset, 1000})
	}
	for name, frames := range map[string][]header{
		"a gap":             {{kindData, 1, 1}},
		"a long frame":      {{kindData, 0, maxFrame}},
		"no credit":         flood,
		"an early end":      {{kindData, 0, 2}, {kindEnd, 1, 0}},
		"a close, no end":   {{kind: kindClose}},
		"an ack of nothing": {{kindAck, 1, 0}},
		"another kind":      {{kind: 'x'}},
	} {
		c := New()
		if err := c.Carry(script{bytes.NewReader(encode(frames...))}); !errors.Is(err, ErrMalformed) || c.Err() != err {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func FuzzCarry(f *testing.F) {
	f.Add(encode(header{kindAck, 2, 9}, header{kindData, 0, 3}, header{kindData, 1, 4}, header{kindEnd, 5, 0}, header{kind: kindClose}))
	f.Fuzz(func(t *testing.T, frames []byte) {
		c := New()
		_, _ = c.Write([]byte("abc"))
		_ = c.Carry(script{bytes.NewReader(frames)})
		c.Abort(io.ErrUnexpectedEOF)
		if got, _ := io.ReadAll(c); len(got) > min(len(frames), minWindow) {
			t.Errorf("%d bytes of frames gave %d bytes", len(frames), len(got))
		}
	})
}

func TestFlushWaitsForALink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := New(), New()
		_, _ = a.Write([]byte("waiting"))
		flushed := make(chan struct{})
		go func() {
			a.Flush()
			close(flushed)
		}()
		synctest.Wait()
		select {
		case <-flushed:
			t.Error("Flush returned without a link")
		default:
		}
		go connect(a, b, forever)
		<-flushed
		_ = a.Close()
	})
}
