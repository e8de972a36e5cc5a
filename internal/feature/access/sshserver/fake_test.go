package sshserver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"go.uber.org/goleak"
	"golang.org/x/crypto/ssh"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/feature/access/attach"
	"github.com/meshnode/meshnode/internal/feature/access/sshclient"
	"github.com/meshnode/meshnode/protocol"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	jobPort   = 8000
	otherPort = 9000
	timeout   = 30 * time.Second
)

var (
	alice, bob, carol, dave = member("a"), member("b"), member("c"), member("d")
	request                 = Request{Job: protocol.JobID([]byte("job"))}
)

func member(seed string) peer.ID {
	key, _, _ := crypto.GenerateEd25519Key(strings.NewReader(strings.Repeat(seed, 32)))
	id, _ := peer.IDFromPrivateKey(key)
	return id
}

// shared returns a job of alice, who shares all with bob, the port with carol, and nothing with dave.
func shared() *protocol.Manifest {
	return &protocol.Manifest{
		Submitter: alice,
		Access:    protocol.Access{Port: jobPort, ShareShell: []string{bob.String()}, SharePort: []string{carol.String()}},
	}
}

func ok(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	if !lifetime.Poll(ctx, 5*time.Millisecond, done) {
		t.Fatal("timed out waiting until " + what)
	}
}

func socketPair() (a, b *net.UnixConn, err error) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return nil, nil, err
	}
	var ends [2]*net.UnixConn
	for i, fd := range fds {
		file := os.NewFile(uintptr(fd), "socket")
		conn, err := net.FileConn(file)
		if err = errors.Join(err, file.Close()); err != nil {
			return nil, nil, err
		}
		ends[i] = conn.(*net.UnixConn)
	}
	return ends[0], ends[1], nil
}

// fakeTask echoes on every port, and runs a fakeProcess in every session.
type fakeTask struct {
	done      chan struct{}
	closed    atomic.Bool  // nothing listens
	dials     atomic.Int64 // including refused ones
	sockets   atomic.Int64 // that are open
	processes chan *fakeProcess
	address   string // if set, all ports lead to this TCP address instead
}

func (f *fakeTask) Done() <-chan struct{} { return f.done }

func (f *fakeTask) Ports(context.Context) ([]int, error) { return nil, nil }

func (f *fakeTask) Dial(context.Context, int) (Socket, error) {
	defer f.dials.Add(1)
	if f.closed.Load() {
		return nil, attach.ErrNotListening
	}
	if f.address != "" {
		conn, err := net.Dial("tcp", f.address)
		if err != nil {
			return nil, err
		}
		return conn.(*net.TCPConn), nil
	}
	near, far, err := socketPair()
	if err != nil {
		return nil, err
	}
	f.sockets.Add(1)
	go func() {
		defer f.sockets.Add(-1)
		defer far.Close()
		_, _ = io.Copy(far, struct{ io.Reader }{far})
	}()
	return near, nil
}

func (f *fakeTask) Start(_ context.Context, r attach.Request) (*Process, error) {
	if r.Command == "unstartable" {
		return nil, attach.ErrTooMany
	}
	p := &fakeProcess{request: r, events: make(chan string, 8)}
	p.stdout, p.stdin = io.Pipe()
	f.processes <- p
	return &Process{Stdin: p.stdin, Stdout: p.stdout, Stderr: strings.NewReader("warning"), Control: p}, nil
}

// fakeProcess copies its input to its output, and then exits with status 3.
type fakeProcess struct {
	request attach.Request
	stdin   *io.PipeWriter
	stdout  *io.PipeReader
	events  chan string
	killed  atomic.Int64
}

func (p *fakeProcess) Resize(size attach.Size) error {
	p.events <- fmt.Sprintf("%d rows, %d columns", size.Rows, size.Cols)
	return nil
}

func (p *fakeProcess) Signal(signal syscall.Signal) error {
	p.killed.Store(int64(signal))
	return p.stdin.Close()
}

func (p *fakeProcess) CloseStdout() error { return p.stdout.Close() }

func (p *fakeProcess) Wait() (attach.Exit, error) {
	return attach.Exit{Status: 3, Signal: syscall.Signal(p.killed.Load())}, nil
}

func (p *fakeProcess) Close() error {
	p.events <- "hangup"
	return p.stdout.Close()
}

func (p *fakeProcess) expect(t *testing.T, want string) {
	t.Helper()
	select {
	case got := <-p.events:
		if got != want {
			t.Errorf("the process got %q, want %q", got, want)
		}
	case <-time.After(timeout):
		t.Fatalf("the process did not get %q", want)
	}
}

type fakeStream struct {
	*net.UnixConn
	from peer.ID
}

func (s fakeStream) Abort()        { _ = s.Close() }
func (s fakeStream) Peer() peer.ID { return s.from }

// worker is a server that runs one task.
type worker struct {
	*Server
	t       testing.TB
	task    *fakeTask
	removed sync.Map // of peer.ID
	streams atomic.Int64
	serving sync.WaitGroup
}

func newWorker(t testing.TB, m *protocol.Manifest) *worker {
	w := &worker{t: t}
	w.Server = NewServer(func(id peer.ID) bool {
		_, removed := w.removed.Load(id)
		return !removed
	}, roster{})
	w.start(m)
	t.Cleanup(w.serving.Wait)
	return w
}

// start begins a new run of the task.
func (w *worker) start(m *protocol.Manifest) {
	w.task = &fakeTask{done: make(chan struct{}), processes: make(chan *fakeProcess, attach.MaxSessions)}
	w.offer(request, m, w.task)
}

func (w *worker) enter(from peer.ID, q Request) (io.ReadWriteCloser, error) {
	near, far, err := socketPair()
	if err != nil {
		return nil, err
	}
	w.streams.Add(1)
	w.serving.Go(func() { w.Serve(w.t.Context(), fakeStream{far, from}) })
	if err := Enter(near, q); err != nil {
		return nil, errors.Join(err, near.Close())
	}
	return near, nil
}

func (w *worker) client(from peer.ID) *ssh.Client {
	stream, err := w.enter(from, request)
	ok(w.t, err)
	client, err := sshclient.New(stream)
	ok(w.t, err)
	w.t.Cleanup(func() { _ = client.Close() })
	return client
}

// dialer returns a Dialer for which the job ends when no run is left.
func (w *worker) dialer(from peer.ID) *sshclient.Dialer {
	d := sshclient.NewDialer(func(context.Context) (io.ReadWriteCloser, error) {
		stream, err := w.enter(from, request)
		if errors.Is(err, ErrNotRunning) {
			err = api.ErrEnded
		}
		return stream, err
	})
	w.t.Cleanup(func() { _ = d.Close() })
	return d
}

func (w *worker) sessions() []Session {
	a, err := w.Describe(w.t.Context(), dave, &request)
	ok(w.t, err)
	return a.Sessions
}

// echo sends a text, half-closes the connection, and checks that exactly that text returns.
func echo(conn Socket, text string) error {
	defer conn.Close()
	sent := make(chan error, 1)
	go func() {
		_, err := io.WriteString(conn, text)
		sent <- errors.Join(err, conn.CloseWrite())
	}()
	got, err := io.ReadAll(conn)
	if string(got) != text {
		err = errors.Join(err, fmt.Errorf("got %d bytes that differ from the %d that were sent", len(got), len(text)))
	}
	return errors.Join(err, <-sent)
}
