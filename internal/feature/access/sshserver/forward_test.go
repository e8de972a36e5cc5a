package sshserver

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"
	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/access/sshclient"
)

func dialAndEcho(ctx context.Context, d *sshclient.Dialer, text string) error {
	conn, err := d.Dial(ctx, 0)
	if err != nil {
		return err
	}
	return echo(conn, text)
}

func TestThousandConnections(t *testing.T) {
	w := newWorker(t, shared())
	d := w.dialer(carol)
	ok(t, dialAndEcho(t.Context(), d, "first"))
	before := goleak.IgnoreCurrent()
	conns := make([]*sshclient.Channel, 1000)
	var all errgroup.Group
	for i := range conns {
		all.Go(func() (err error) {
			conns[i], err = d.Dial(t.Context(), jobPort)
			return err
		})
	}
	ok(t, all.Wait())
	for i, conn := range conns { // some close while both directions are full
		all.Go(func() error { return echo(conn, strings.Repeat(strconv.Itoa(i), 1+i%10*4000)) })
	}
	ok(t, all.Wait())
	eventually(t, "all have ended", func() bool { return w.task.sockets.Load() == 0 && goleak.Find(before) == nil })
	if n := w.streams.Load(); n != 1 {
		t.Errorf("they used %d SSH connections", n)
	}
}

func TestStalledConnectionDelaysNoOther(t *testing.T) {
	w := newWorker(t, shared())
	d := w.dialer(alice)
	channel, err := d.Dial(t.Context(), otherPort)
	ok(t, err)
	stalled := sshclient.WithDeadlines(channel)
	for block := make([]byte, 1<<20); err == nil; { // nobody reads the echo
		ok(t, stalled.SetWriteDeadline(time.Now().Add(200*time.Millisecond)))
		_, err = stalled.Write(block)
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal(err)
	}
	ok(t, dialAndEcho(t.Context(), d, strings.Repeat("other", 1<<20)))
	ok(t, stalled.Close())
	eventually(t, "the task's socket is closed", func() bool { return w.task.sockets.Load() == 0 })
}

func TestTaskSeesHowAForwardEnds(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(*worker, *sshclient.Dialer, *sshclient.Channel)
		want error
	}{
		"complete":        {func(_ *worker, _ *sshclient.Dialer, c *sshclient.Channel) { _ = c.CloseWrite() }, io.EOF},
		"client is reset": {func(_ *worker, _ *sshclient.Dialer, c *sshclient.Channel) { sshclient.Reset(c) }, syscall.ECONNRESET},
		"stream is lost":  {func(_ *worker, d *sshclient.Dialer, _ *sshclient.Channel) { _ = d.Close() }, syscall.ECONNRESET},
		"member removed":  {func(w *worker, _ *sshclient.Dialer, _ *sshclient.Channel) { w.removed.Store(alice, true) }, syscall.ECONNRESET},
	} {
		t.Run(name, func(t *testing.T) {
			listener, err := net.Listen("tcp", "127.0.0.1:0")
			ok(t, err)
			defer listener.Close()
			w := newWorker(t, shared())
			w.task.address = listener.Addr().String()
			d := w.dialer(alice)
			channel, err := d.Dial(t.Context(), 0)
			ok(t, err)
			inTask, err := listener.Accept()
			ok(t, err)
			defer inTask.Close()
			ok(t, inTask.SetDeadline(time.Now().Add(timeout)))
			part := []byte("part")
			_, err = channel.Write(part)
			ok(t, err)
			_, err = io.ReadFull(inTask, part)
			ok(t, err)
			c.end(w, d, channel)
			if _, err := inTask.Read(part); !errors.Is(err, c.want) {
				t.Errorf("the task read %v, want %v", err, c.want)
			}
		})
	}
}

func TestRemovedMemberIsToldWhy(t *testing.T) {
	w := newWorker(t, shared())
	w.removed.Store(alice, true)
	if _, err := w.enter(alice, request); !errors.Is(err, api.ErrNoAccess) || !strings.Contains(err.Error(), notMember) {
		t.Errorf("got %v", err)
	}
}

// countedStream counts the calls of Write.
type countedStream struct {
	io.ReadWriteCloser
	writes atomic.Int64
}

func (s *countedStream) Write(p []byte) (int, error) {
	s.writes.Add(1)
	return s.ReadWriteCloser.Write(p)
}

// TestPacketsAreWrittenWhole checks what sshclient.Transport assumes about the writes of package ssh.
func TestPacketsAreWrittenWhole(t *testing.T) {
	stream, err := newWorker(t, shared()).enter(alice, request)
	ok(t, err)
	defer time.AfterFunc(timeout, func() { _ = stream.Close() }).Stop() // if a packet is held back
	counted := &countedStream{ReadWriteCloser: stream}
	client, err := sshclient.New(counted)
	ok(t, err)
	defer client.Close()
	conn, err := client.Dial("tcp", "localhost:0")
	ok(t, err)
	for _, around := range []int{4096, 8192} {
		for size := around - 64; size <= around+16; size++ {
			block := make([]byte, size)
			before := counted.writes.Load()
			_, err := conn.Write(block)
			ok(t, err)
			if n := counted.writes.Load() - before; n != 1 {
				t.Fatalf("%d bytes took %d writes", size, n)
			}
			_, err = io.ReadFull(conn, block)
			ok(t, err)
		}
	}
}

func TestDialWaitsForThePort(t *testing.T) {
	w := newWorker(t, shared())
	w.task.closed.Store(true)
	d := w.dialer(alice)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := d.Dial(ctx, 0); !errors.Is(err, api.ErrPortClosed) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v", err)
	}
	refused := w.task.dials.Load()
	var waiting errgroup.Group
	waiting.Go(func() error { return dialAndEcho(t.Context(), d, "late") })
	eventually(t, "it has tried twice", func() bool { return w.task.dials.Load() > refused+1 })
	w.task.closed.Store(false)
	ok(t, waiting.Wait())
}

func TestDialErrors(t *testing.T) {
	m := shared()
	w := newWorker(t, m)
	if _, err := w.dialer(carol).Dial(t.Context(), otherPort); !errors.Is(err, api.ErrNoAccess) {
		t.Errorf("a port that is not shared: %v", err)
	}
	m = shared()
	m.Access.Port = 0
	w.start(m)
	for _, port := range []int{-1, 0, 1 << 16} {
		if _, err := w.dialer(alice).Dial(t.Context(), port); !errors.Is(err, api.ErrInput) {
			t.Errorf("port %d: %v", port, err)
		}
	}
}

func TestDialerFollowsARestart(t *testing.T) {
	w := newWorker(t, shared())
	d := w.dialer(alice)
	old, err := d.Dial(t.Context(), 0) // it keeps the first SSH connection open
	ok(t, err)
	first := w.task
	w.start(shared())
	close(first.done)
	ok(t, dialAndEcho(t.Context(), d, "again"))
	if n := w.task.dials.Load(); n != 1 {
		t.Errorf("the new run got %d connections", n)
	}
	ok(t, echo(old, "the rest"))
	close(w.task.done)
	if err := d.Wait(t.Context()); !errors.Is(err, api.ErrEnded) {
		t.Errorf("got %v", err)
	}
}

func TestPoolSharesAConnection(t *testing.T) {
	w := newWorker(t, shared())
	pool := sshclient.NewPool(func(context.Context, api.TaskRef) (io.ReadWriteCloser, error) { return w.enter(alice, request) })
	defer pool.Close()
	for range 3 {
		channel, err := pool.Dial(t.Context(), api.TaskRef{Job: "job"}, 0)
		ok(t, err)
		ok(t, echo(sshclient.WithDeadlines(channel).(Socket), "text"))
	}
	if n := w.streams.Load(); n != 1 {
		t.Errorf("they used %d SSH connections", n)
	}
}

// BenchmarkEcho measures a round trip through both ends of SSH, without the mesh between them.
func BenchmarkEcho(b *testing.B) {
	for _, size := range []int{1, 1 << 20} {
		b.Run(strconv.Itoa(size), func(b *testing.B) {
			conn, err := newWorker(b, shared()).dialer(alice).Dial(b.Context(), 0)
			ok(b, err)
			block := make([]byte, size)
			b.SetBytes(int64(2 * size))
			for b.Loop() {
				_, err := conn.Write(block)
				ok(b, err)
				_, err = io.ReadFull(conn, block)
				ok(b, err)
			}
		})
	}
}
