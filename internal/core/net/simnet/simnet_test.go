package simnet

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"go.uber.org/goleak"
)

const ms = time.Millisecond

// ends connects host 0 with host 1, which listens, and returns both ends.
func ends(t *testing.T, n *Net) (dialer, acceptor manet.Conn) {
	t.Helper()
	l, err := n.Host(1).listen(ma.StringCast(n.Host(1).Listen()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	c, err := n.Host(0).dial(t.Context(), l.Multiaddr())
	if err != nil {
		t.Fatal(err)
	}
	a, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close(); a.Close() })
	return c, a
}

func send(t *testing.T, c net.Conn, text string) {
	t.Helper()
	if _, err := c.Write([]byte(text)); err != nil {
		t.Fatal(err)
	}
}

func expect(t *testing.T, c net.Conn, text string) {
	t.Helper()
	b := make([]byte, len(text))
	if _, err := io.ReadFull(c, b); err != nil || string(b) != text {
		t.Fatalf("read %q, %v, want %q", b, err, text)
	}
}

// took runs f in virtual time and checks how long it took.
func took(t *testing.T, want time.Duration, f func()) {
	t.Helper()
	began := time.Now()
	f()
	if d := time.Since(began); d != want {
		t.Fatalf("it took %s, want %s", d, want)
	}
}

func TestDelays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(Config{Base: Link{Latency: 10 * ms, Bandwidth: 1000}})
		var a, b manet.Conn
		took(t, 20*ms, func() { a, b = ends(t, n) })
		send(t, a, "0123456789") // 10 ms to send, 10 ms of latency
		took(t, 20*ms, func() { expect(t, b, "0123456789") })
		send(t, a, "0123456789")
		send(t, a, "01234")
		took(t, 25*ms, func() { expect(t, b, "012345678901234") })
		n.SetLink(1, 0, Link{Latency: time.Second})
		send(t, b, "x")
		took(t, time.Second, func() { expect(t, a, "x") })
		n.ResetLink(1, 0)
		n.Slow(0, time.Minute)
		send(t, b, "y")
		began := time.Now()
		if expect(t, a, "y"); time.Since(began) <= 11*ms || time.Since(began) > time.Minute+11*ms {
			t.Fatalf("a slow host read after %s", time.Since(began))
		}
	})
}

// TestStops checks that every kind of stopped link holds data and EOF, and delivers them when it
// reopens.
func TestStops(t *testing.T) {
	for name, c := range map[string]struct{ stop, open func(n *Net) }{
		"cut":       {func(n *Net) { n.Cut(0, 1) }, (*Net).Heal},
		"partition": {func(n *Net) { n.Partition([]int{0}, []int{1}) }, (*Net).Heal},
		"hung":      {func(n *Net) { n.Hang(1) }, func(n *Net) { n.Resume(1) }},
		"off":       {func(n *Net) { n.Unplug(0) }, func(n *Net) { n.Plug(0) }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := New(Config{Base: Link{Latency: ms}})
				a, b := ends(t, n)
				c.stop(n)
				send(t, a, "held")
				a.Close()
				b.SetReadDeadline(time.Now().Add(time.Hour))
				took(t, time.Hour, func() {
					if _, err := b.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
						t.Fatalf("read over a stopped link: %v", err)
					}
				})
				b.SetReadDeadline(time.Time{})
				time.AfterFunc(time.Minute, func() { c.open(n) })
				took(t, time.Minute, func() {
					if got, err := io.ReadAll(b); err != nil || string(got) != "held" {
						t.Fatalf("after the link was open again: %q, %v", got, err)
					}
				})
				if _, err := b.Write([]byte("x")); !errors.Is(err, syscall.EPIPE) {
					t.Fatalf("write to one that has closed: %v", err)
				}
			})
		})
	}
}

func TestPartitionKeepsGroupsTogether(t *testing.T) {
	n := New(Config{})
	n.Partition([]int{0, 1}, []int{2, 3})
	for _, c := range []struct {
		from, to int
		cut      bool
	}{{0, 1, false}, {2, 3, false}, {0, 2, true}, {3, 1, true}, {0, 9, false}, {9, 2, true}, {2, outside, false}} {
		if got := n.table().isCut(c.from, c.to); got != c.cut {
			t.Errorf("from %d to %d: cut is %v, want %v", c.from, c.to, got, c.cut)
		}
	}
}

func TestDials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(Config{Base: Link{Latency: ms}})
		_, b := ends(t, n)
		at := b.LocalMultiaddr()
		dial := func(to ma.Multiaddr) error {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			c, err := n.Host(0).dial(ctx, to)
			if err == nil {
				c.Close()
			}
			return err
		}
		took(t, 2*ms, func() {
			if err := dial(tcpAddr("10.1.0.2", 99)); !errors.Is(err, syscall.ECONNREFUSED) {
				t.Errorf("a dial without a listener: %v", err)
			}
		})
		n.Cut(1, 0) // the return path
		took(t, 5*time.Second, func() {
			if err := dial(at); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("a dial over a cut link: %v", err)
			}
		})
		time.AfterFunc(time.Second, n.Heal)
		took(t, time.Second+2*ms, func() {
			if err := dial(at); err != nil {
				t.Errorf("a dial that waited for the link: %v", err)
			}
		})
		n.Hang(1)
		if err := dial(at); err != nil {
			t.Errorf("a dial of a hung host, whose system answers: %v", err)
		}
	})
}

func TestListeners(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(Config{})
		h := n.Host(300)
		l, err := h.listen(ma.StringCast("/ip4/10.1.1.44/tcp/0"))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := h.listen(l.Multiaddr()); !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("an address in use: %v", err)
		}
		if _, err := n.Host(0).listen(l.Multiaddr()); !errors.Is(err, syscall.EADDRNOTAVAIL) {
			t.Errorf("an address of another host: %v", err)
		}
		waiting, err := n.Host(0).dial(t.Context(), l.Multiaddr())
		if err != nil {
			t.Fatal(err)
		}
		l.Close()
		l.Close()
		if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("a closed listener: %v", err)
		}
		if _, err := waiting.Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("a connection that nobody accepted: %v", err)
		}
		if l, err = h.listen(l.Multiaddr()); err != nil {
			t.Errorf("an address that is free again: %v", err)
		}
		l.Close()
	})
}

func TestDeadlinesAndCloses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(Config{})
		a, b := ends(t, n)
		n.Hang(1)
		if got, err := a.Write(make([]byte, window)); got != window || err != nil {
			t.Fatalf("a window of bytes: %d, %v", got, err)
		}
		a.SetWriteDeadline(time.Now().Add(time.Second))
		took(t, time.Second, func() {
			if got, err := a.Write([]byte("x")); got != 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Fatalf("more than a window: %d, %v", got, err)
			}
		})
		a.SetDeadline(time.Time{})
		time.AfterFunc(time.Minute, func() { n.Resume(1) })
		go io.Copy(io.Discard, b)
		took(t, time.Minute, func() { send(t, a, "x") })
		time.AfterFunc(time.Minute, func() { a.Close() })
		took(t, time.Minute, func() {
			if _, err := a.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
				t.Fatalf("a read while it closes: %v", err)
			}
		})
		synctest.Wait() // Close handles the two directions in turn
		if _, err := a.Write([]byte("x")); !errors.Is(err, net.ErrClosed) {
			t.Fatalf("a write after it: %v", err)
		}
	})
}

// TestSockets checks that faults affect loopback connections in both directions, and that Close
// ends held connections.
func TestSockets(t *testing.T) {
	before := goleak.IgnoreCurrent()
	n := New(Config{Sockets: true})
	a, b := ends(t, n)
	big := bytes.Repeat([]byte("0123456789"), 100_000)
	for range 2 {
		go a.Write(big)
		expect(t, b, string(big))
		a, b = b, a
	}
	written := make(chan error)
	go func() { // write more than the socket buffers, so that the fault hits midway
		_, err := a.Write(bytes.Repeat(big, 20))
		written <- err
	}()
	c := make(chan error)
	go func() {
		_, err := io.CopyN(io.Discard, a, 1)
		c <- err
	}()
	time.Sleep(10 * ms)
	n.SetLink(0, 1, Link{Latency: ms})
	got := make([]byte, 20*len(big))
	if n, err := io.ReadFull(b, got); err != nil || !bytes.Equal(got, bytes.Repeat(big, 20)) {
		t.Fatalf("%d bytes over a link that got a delay meanwhile: %v", n, err)
	}
	send(t, b, "x")
	if err := errors.Join(<-written, <-c); err != nil {
		t.Fatal(err)
	}
	n.ResetLink(0, 1)
	n.Cut(0, 1)
	n.Cut(1, 0)
	send(t, a, "held")
	send(t, b, "too")
	for _, c := range []net.Conn{a, b} {
		c.SetReadDeadline(time.Now().Add(50 * ms))
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("read over a cut link: %v", err)
		}
		c.SetReadDeadline(time.Time{})
	}
	n.Heal()
	expect(t, b, "held")
	expect(t, a, "too")
	n.Hang(0)
	a.Close()
	b.SetReadDeadline(time.Now().Add(50 * ms))
	if _, err := b.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("the other end of a hung host heard that it closed: %v", err)
	}
	n.Resume(0)
	b.SetReadDeadline(time.Time{})
	if _, err := b.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("the close did not reach the other end: %v", err)
	}
	n.Hang(0)
	ends(t, n)
	n.Resume(0)
	ends(t, n)
	if err := errors.Join(n.Close(), n.Close()); err != nil {
		t.Fatal(err)
	}
	goleak.VerifyNone(t, before)
}
