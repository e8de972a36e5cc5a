package calls

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"go.uber.org/goleak"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeMesh is a Mesh whose workers are functions.
type fakeMesh struct {
	mu      sync.Mutex
	hosts   []*fakeHost
	changed chan struct{}
	busy    bool
}

// fakeHost is a Host with one slot, unless a test calls setSlots.
type fakeHost struct {
	id      peer.ID
	slots   chan struct{} // holds one token per free slot
	program func(*fakeProgram, string) (string, error)
	start   func() error // if nil, workers always start

	mu       sync.Mutex
	gone     bool
	paused   bool
	streams  map[int]context.CancelFunc
	dialed   int
	answered int
	wanted   bool

	preemptible bool // a script has its slot, and gives way to a worker that is urged
}

var errGone = errors.New("gone")

func newMesh(hosts int, program func(*fakeProgram, string) (string, error)) *fakeMesh {
	m := &fakeMesh{changed: make(chan struct{})}
	for i := range hosts {
		h := &fakeHost{id: peer.ID(fmt.Sprintf("node%d", i)), slots: make(chan struct{}, 1), program: program, streams: map[int]context.CancelFunc{}}
		h.slots <- struct{}{}
		m.hosts = append(m.hosts, h)
	}
	return m
}

func (m *fakeMesh) Places() ([]Node, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var out []Node
	for _, h := range m.hosts {
		h.mu.Lock()
		if !h.gone {
			out = append(out, Node{ID: h.id, Name: string(h.id), Slots: cap(h.slots), Paused: h.paused})
		}
		h.mu.Unlock()
	}
	if len(out) == 0 {
		return nil, errors.New("all are gone")
	}
	return out, nil
}

func (m *fakeMesh) Changed() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.changed
}

func (m *fakeMesh) Suspected(id peer.ID) bool {
	h := m.hosts[slices.IndexFunc(m.hosts, func(h *fakeHost) bool { return h.id == id })]
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.gone
}

func (m *fakeMesh) Expect(peer.ID) {}

// suspect sets whether a node is suspected, which leaves its streams open.
func (m *fakeMesh) suspect(i int, on bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.hosts[i].mu.Lock()
	m.hosts[i].gone = on
	m.hosts[i].mu.Unlock()
	close(m.changed)
	m.changed = make(chan struct{})
}

func (m *fakeMesh) Busy(busy bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.busy = busy
}

func (m *fakeMesh) Dial(ctx context.Context, id peer.ID) (io.ReadWriteCloser, error) {
	h := m.hosts[slices.IndexFunc(m.hosts, func(h *fakeHost) bool { return h.id == id })]
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.gone {
		return nil, errGone
	}
	near, far := net.Pipe()
	ctx, stop := context.WithCancel(ctx)
	h.dialed++
	number := h.dialed
	h.streams[number] = stop
	go func() {
		defer stop()
		defer far.Close()
		defer context.AfterFunc(ctx, func() { far.Close() })()
		_ = Serve(ctx, far, "caller", h)
	}()
	return near, nil
}

// kill stops a node and its workers, and reports that as the failure detector would.
func (m *fakeMesh) kill(i int) {
	h := m.hosts[i]
	h.mu.Lock()
	h.gone = true
	for _, stop := range h.streams {
		stop()
	}
	h.mu.Unlock()
	m.change()
}

func (m *fakeMesh) revive(i int) {
	h := m.hosts[i]
	h.mu.Lock()
	h.gone = false
	h.mu.Unlock()
	m.change()
}

func (m *fakeMesh) setPaused(i int, paused bool) {
	h := m.hosts[i]
	h.mu.Lock()
	h.paused = paused
	h.mu.Unlock()
	m.change()
}

func (m *fakeMesh) change() {
	m.mu.Lock()
	defer m.mu.Unlock()
	close(m.changed)
	m.changed = make(chan struct{})
}

func (h *fakeHost) Slot(scheduler.Caller, bool) Slot { return &fakeSlot{h: h} }

func (h *fakeHost) Lease(peer.ID, *protocol.Engage, Slot) (Lease, error) { return nil, nil }

// fakeSlot is a slot of a fakeHost. It implements Slot.
type fakeSlot struct {
	h    *fakeHost
	held chan struct{} // closed when the slot is granted
	stop chan struct{}
}

func (s *fakeSlot) Ask() (<-chan struct{}, error) {
	held, stop := make(chan struct{}), make(chan struct{})
	s.held, s.stop = held, stop
	go func() {
		select {
		case <-s.h.slots:
			select {
			case <-stop: // the request was withdrawn
				s.h.slots <- struct{}{}
			default:
				close(held)
			}
		case <-stop:
		}
	}()
	return held, nil
}

func (s *fakeSlot) Give() {
	if s.stop == nil {
		return
	}
	select {
	case <-s.held:
		s.h.slots <- struct{}{}
	default:
		close(s.stop)
	}
	s.stop = nil
}

func (s *fakeSlot) Urge(urged bool) bool {
	s.h.mu.Lock()
	defer s.h.mu.Unlock()
	canPreempt := s.h.preemptible
	if canPreempt && urged {
		s.h.preemptible = false
		s.h.slots <- struct{}{}
	}
	return canPreempt
}

func (s *fakeSlot) Wanted() bool {
	s.h.mu.Lock()
	defer s.h.mu.Unlock()
	return s.h.wanted
}

// fakeProgram is a program on a fakeHost. It implements Program.
type fakeProgram struct {
	h      *fakeHost
	ctx    context.Context // ends with the worker's stream
	memory int64           // that its session asked to reserve
}

func (h *fakeHost) Start(ctx context.Context, _ peer.ID, e *protocol.Engage, _ Slot, _ Observer) (Program, error) {
	if h.start != nil {
		if err := h.start(); err != nil {
			return nil, err
		}
	}
	return &fakeProgram{h, ctx, e.Memory}, nil
}

func (p *fakeProgram) Call(call []byte) ([]byte, error) {
	reply, err := p.h.program(p, string(call))
	if err == nil {
		err = p.ctx.Err()
	}
	p.h.mu.Lock()
	p.h.answered++
	p.h.mu.Unlock()
	return []byte(reply), err
}

func (p *fakeProgram) Message([]byte)         {}
func (p *fakeProgram) Ended() <-chan struct{} { return nil }
func (p *fakeProgram) Close() error           { return nil }

// sleep simulates work.
func (p *fakeProgram) sleep(d time.Duration) {
	select {
	case <-time.After(d):
	case <-p.ctx.Done():
	}
}

// recorder is a Listener that records replies and failures.
type recorder struct {
	mu      sync.Mutex
	replies map[uint64][]string
	lost    map[uint64]Loss
}

func newRecorder() *recorder {
	return &recorder{replies: map[uint64][]string{}, lost: map[uint64]Loss{}}
}

func (h *recorder) Replied(call uint64, reply []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.replies[call] = append(h.replies[call], string(reply))
}

func (h *recorder) GaveUp(call uint64, why Loss) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lost[call] = why
}

func (h *recorder) Logged(string, []byte)   {}
func (h *recorder) Messaged(uint64, []byte) {}
func (h *recorder) Left(uint64, Loss)       {}
func (h *recorder) Staffed(int, []string)   {}

// wantAll checks that calls 0 to n-1 were answered exactly once, except for the lost ones.
func (h *recorder) wantAll(t *testing.T, n int, lost ...uint64) {
	t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := range uint64(n) {
		want := []string{fmt.Sprintf("%d!", i)}
		if slices.Contains(lost, i) {
			want = nil
		}
		if !slices.Equal(h.replies[i], want) {
			t.Errorf("call %d was answered %q, want %q", i, h.replies[i], want)
		}
		if _, found := h.lost[i]; found != slices.Contains(lost, i) {
			t.Errorf("call %d was given up: %v (%v)", i, found, h.lost[i])
		}
	}
}

func open(t *testing.T, m *fakeMesh, o Options) (*Session, *recorder) {
	t.Helper()
	h := newRecorder()
	o.Program = protocol.Program{Kind: protocol.Exec, Command: "answer"}
	s, err := Open(t.Context(), o, m, h)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s, h
}

func callAll(t *testing.T, s *Session, n int) {
	t.Helper()
	for i := range n {
		if err := s.Call(uint64(i), fmt.Append(nil, i)); err != nil {
			t.Fatal(err)
		}
	}
	s.Finish()
}

func echo(_ *fakeProgram, call string) (string, error) { return call + "!", nil }

// taking returns a worker whose calls each take the same time.
func taking(d time.Duration) func(*fakeProgram, string) (string, error) {
	return func(p *fakeProgram, call string) (string, error) {
		p.sleep(d)
		return call + "!", nil
	}
}

// after returns a worker that takes a random time of up to most.
func after(most time.Duration) func(*fakeProgram, string) (string, error) {
	return func(p *fakeProgram, call string) (string, error) {
		p.sleep(rand.N(most))
		return call + "!", nil
	}
}
