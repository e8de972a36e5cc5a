package tcphost

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
)

// slowConn carries a megabyte per second, and counts the bytes.
type slowConn struct {
	net.Conn
	carried atomic.Int64
	done    <-chan struct{} // ends the delays
}

func (c *slowConn) Write(p []byte) (int, error) {
	select {
	case <-time.After(time.Duration(len(p)) * time.Microsecond):
	case <-c.done:
	}
	c.carried.Add(int64(len(p)))
	return c.Conn.Write(p)
}

// TestMessageOvertakesBulkData also fails if yamux changes the layout of its writes.
func TestMessageOvertakesBulkData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const piece = 32 << 10
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		near, far := net.Pipe()
		done := make(chan struct{})
		slow := &slowConn{Conn: near, done: done}
		var wg sync.WaitGroup
		defer wg.Wait()
		sender, err := ShortQueue(slow, func(c net.Conn) (network.MuxedConn, error) { return yamux.DefaultTransport.NewConn(c, false, nil) })
		check(err)
		defer sender.Close()
		receiver, err := yamux.DefaultTransport.NewConn(far, true, nil)
		check(err)
		defer receiver.Close()
		defer close(done) // yamux holds a mutex while it awaits its last write, which stops the fake clock
		open := func() (out, in network.MuxedStream) {
			out, err := sender.OpenStream(t.Context())
			check(err)
			in, err = receiver.AcceptStream()
			check(err)
			return out, in
		}
		messages, messagesIn := open()
		bulk, bulkIn := open()
		wg.Go(func() { _, _ = io.Copy(io.Discard, bulkIn) })
		wg.Go(func() {
			for err := error(nil); err == nil; {
				_, err = bulk.Write(make([]byte, piece))
			}
		})
		began := time.Now()
		for range 20 {
			time.Sleep(100 * time.Millisecond)
			before := slow.carried.Load()
			_, err := messages.Write([]byte("ping"))
			check(err)
			_, err = io.ReadFull(messagesIn, make([]byte, 4))
			check(err)
			if ahead := slow.carried.Load() - before; ahead > 2*piece {
				t.Fatalf("a message waited for %d bytes", ahead)
			}
		}
		if carried, possible := slow.carried.Load(), time.Since(began).Microseconds(); carried < possible*9/10 {
			t.Errorf("the link carried %d of %d bytes", carried, possible)
		}
	})
}

// fakeSocket accepts all writes at once.
type fakeSocket struct {
	net.Conn
	rtt   time.Duration
	limit int
}

func (*fakeSocket) Write(p []byte) (int, error) { return len(p), nil }
func (s *fakeSocket) setUnsentLimit(bytes int)  { s.limit = bytes }
func (s *fakeSocket) minRTT() time.Duration     { return s.rtt }

func TestUnsentLimitFollowsThroughput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeSocket{}
		c := &unsentConn{Conn: s, socket: s}
		for _, step := range []struct {
			perMillisecond int
			rtt            time.Duration
			want           int
		}{{2500, 0, minUnsent}, {2500, 90 * time.Millisecond, 250_000}, {125_000, 0, 1_250_000}, {1, 0, minUnsent}} {
			s.rtt = step.rtt
			for p, i := make([]byte, step.perMillisecond), 0; i < 6000; i++ {
				_, _ = c.Write(p)
				time.Sleep(time.Millisecond)
			}
			if s.limit < step.want-1 || s.limit > step.want+1 {
				t.Errorf("%+v: the limit is %d", step, s.limit)
			}
		}
	})
}
