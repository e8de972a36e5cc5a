package sshserver

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/semaphore"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/access/attach"
	"github.com/meshnode/meshnode/internal/feature/access/sshclient"
	"github.com/meshnode/meshnode/protocol"
)

// Task is a running script. See attach.Task for the methods and their errors.
type Task interface {
	Done() <-chan struct{}
	Dial(ctx context.Context, port int) (Socket, error)
	Ports(context.Context) ([]int, error)
	Start(context.Context, attach.Request) (*Process, error)
}

// Socket is a connection to a task's port.
type Socket interface {
	io.ReadWriteCloser
	CloseWrite() error
}

// Process is a command that a session runs in a task. See attach.Session.
type Process struct {
	Stdin          io.WriteCloser
	Stdout, Stderr io.Reader
	Control
}

// Control controls a Process.
type Control interface {
	Resize(attach.Size) error
	Signal(syscall.Signal) error
	CloseStdout() error
	Wait() (attach.Exit, error)
	Close() error
}

// attached implements Task.
type attached struct{ *attach.Task }

func (a attached) Dial(ctx context.Context, port int) (Socket, error) {
	conn, err := a.Task.Dial(ctx, port)
	if err != nil {
		return nil, err
	}
	return sshclient.ResetByDefault(conn), nil
}

func (a attached) Start(ctx context.Context, r attach.Request) (*Process, error) {
	s, err := a.Task.Start(ctx, r)
	if err != nil {
		return nil, err
	}
	return &Process{Stdin: s.Stdin, Stdout: s.Stdout, Stderr: s.Stderr, Control: s}, nil
}

// run is one run of a task on this node, and the members in it.
type run struct {
	Task
	key      protocol.Key
	manifest *protocol.Manifest
	forwards *semaphore.Weighted // of MaxForwards
	channels *semaphore.Weighted // of attach.MaxSessions, for sessions that may not have started

	connected atomic.Int32 // the forwards in use
	sent      atomic.Int64 // the bytes that forwards have read from the job's port
	answers   atomic.Int64 // the answers that began in those

	mu       sync.Mutex
	sessions map[*Session]bool
	ports    []int // see listening
}

func newRun(t Task, m *protocol.Manifest, k protocol.Key) *run {
	return &run{
		Task: t, key: k, manifest: m, sessions: map[*Session]bool{},
		forwards: semaphore.NewWeighted(MaxForwards), channels: semaphore.NewWeighted(attach.MaxSessions),
	}
}

// record lists a session until the caller calls end.
func (r *run) record(member peer.ID, kind api.SessionKind) (end func()) {
	s := &Session{Member: member, Kind: kind, Task: r.key, Since: time.Now()}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sessions[s] = true
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.sessions, s)
	}
}

func (r *run) appendSessions(list []Session) []Session {
	r.mu.Lock()
	defer r.mu.Unlock()
	for s := range r.sessions {
		list = append(list, *s)
	}
	return list
}
