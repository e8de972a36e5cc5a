package rpc

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"go.uber.org/goleak"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/core/net/tcphost"
	"github.com/meshnode/meshnode/protocol"
)

// testTimeout bounds every wait in these tests.
const testTimeout = time.Minute

// twoHosts returns two connected hosts on loopback.
func twoHosts(t testing.TB) (host.Host, host.Host) {
	t.Helper()
	var hosts [2]host.Host
	for i := range hosts {
		h, err := tcphost.Loopback()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = h.Close() })
		hosts[i] = h
	}
	if err := hosts[0].Connect(t.Context(), peer.AddrInfo{ID: hosts[1].ID(), Addrs: hosts[1].Addrs()}); err != nil {
		t.Fatal(err)
	}
	return hosts[0], hosts[1]
}

func TestWireKeepsOrder(t *testing.T) {
	a, b := twoHosts(t)
	const n = 500
	got := make(chan uint64, n)
	to := New(Config{Host: b, Receive: func(_ context.Context, from peer.ID, m protocol.Message) {
		if from != a.ID() {
			t.Errorf("a message from %s", from)
		}
		got <- m.(*protocol.Ping).Boot
	}})
	to.Start()
	defer to.Close()
	from := New(Config{Host: a})
	defer from.Close()
	for i := range uint64(n) {
		from.Send(b.ID(), &protocol.Ping{Boot: i})
	}
	for i := range uint64(n) {
		select {
		case boot := <-got:
			if boot != i {
				t.Fatalf("message %d came as number %d", boot, i)
			}
		case <-time.After(20 * time.Second):
			t.Fatalf("message %d did not come", i)
		}
	}
}

// TestWireNeverBlocks sends to a peer that reads nothing and to one that does not exist.
func TestWireNeverBlocks(t *testing.T) {
	before := goleak.IgnoreCurrent()
	a, b := twoHosts(t)
	from := New(Config{Host: a})
	for range 3 * maxOutbox {
		from.Send(b.ID(), &protocol.Ping{}) // b has no handler
		from.Send("\x00\x01x", &protocol.Ping{})
	}
	from.Close()
	from.Send(b.ID(), &protocol.Ping{}) // a no-op after Close
	_, _ = a.Close(), b.Close()
	goleak.VerifyNone(t, before)
}

// TestHeartbeatsHaveRoom fills the outbox of a peer to which nothing is being delivered.
func TestHeartbeatsHaveRoom(t *testing.T) {
	a, b := twoHosts(t)
	from := New(Config{Host: a})
	defer from.Close()
	box := make(chan []byte, maxOutbox+heartbeatRoom)
	from.outboxes[b.ID()] = box
	for range 2 * maxOutbox {
		from.Send(b.ID(), &protocol.Release{})
	}
	from.Send(b.ID(), &protocol.Ping{})
	if len(box) != maxOutbox+1 {
		t.Errorf("%d messages are queued, want %d and the heartbeat", len(box), maxOutbox)
	}
}

func TestWireDropsBadMessages(t *testing.T) {
	a, b := twoHosts(t)
	to := New(Config{Host: b, Receive: func(context.Context, peer.ID, protocol.Message) { t.Error("a bad message was received") }})
	to.Start()
	defer to.Close()
	s, err := a.NewStream(t.Context(), b.ID(), protocol.JobProtocol)
	if err != nil {
		t.Fatal(err)
	}
	if err := protocol.WriteFrame(s, []byte{255, 1, 2, 3}); err != nil {
		t.Fatal(err)
	}
	_ = s.SetReadDeadline(time.Now().Add(20 * time.Second))
	if _, err := s.Read(make([]byte, 1)); err == nil || errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("the stream stayed open: %v", err)
	}
}

func TestCalls(t *testing.T) {
	a, b := twoHosts(t)
	hang := make(chan struct{})
	ended := make(chan error, 1)
	server := New(Config{Host: b, About: func() protocol.Answerer { return protocol.Answerer{Boot: 7} }})
	Handle(server, protocol.HeldCall, func(_ context.Context, from peer.ID, q *protocol.Held) (*protocol.HeldAnswer, error) {
		return &protocol.HeldAnswer{Held: []bool{from == a.ID()}}, nil
	})
	Handle(server, protocol.StatusCall, func(context.Context, peer.ID, *protocol.JobRef) (*protocol.StatusAnswer, error) {
		return nil, errors.New("no such thing")
	})
	Handle(server, protocol.JobsCall, func(ctx context.Context, _ peer.ID, _ *protocol.JobList) (*protocol.JobsAnswer, error) {
		close(hang)
		<-ctx.Done()
		ended <- ctx.Err()
		return &protocol.JobsAnswer{}, nil
	})
	server.Start()
	defer server.Close()
	client := New(Config{Host: a})
	defer client.Close()

	held := &protocol.Held{Roots: []protocol.CID{protocol.NewCID(protocol.CodecRaw, nil)}}
	answer, err := Ask(t.Context(), client, b.ID(), protocol.HeldCall, held, testTimeout)
	if err != nil || answer.Boot != 7 || len(answer.Held) != 1 || !answer.Held[0] {
		t.Fatalf("answer %+v, %v", answer, err)
	}
	if answer, err = Ask(t.Context(), server, b.ID(), protocol.HeldCall, held, testTimeout); err != nil ||
		answer.Boot != 7 || len(answer.Held) != 1 || answer.Held[0] {
		t.Fatalf("of its own node: answer %+v, %v", answer, err)
	}
	ref := &protocol.JobRef{Job: held.Roots[0]}
	var remote RemoteError
	if known, err := Ask(t.Context(), client, b.ID(), protocol.StatusCall, ref, testTimeout); !errors.As(err, &remote) ||
		remote != "no such thing" || known == nil || known.Boot != 7 {
		t.Fatalf("answer %+v, %v", known, err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	go func() { <-hang; cancel() }()
	if _, err = Ask(ctx, client, b.ID(), protocol.JobsCall, &protocol.JobList{Limit: 1}, testTimeout); !errors.Is(err, context.Canceled) {
		t.Fatalf("a canceled call: %v", err)
	}
	select {
	case <-ended: // the handler learns that the caller is gone
	case <-time.After(testTimeout):
		t.Fatal("a call that nobody waits for goes on")
	}
	if _, err := Ask(t.Context(), client, b.ID(), protocol.RunsCall, ref, testTimeout); !errors.As(err, &remote) {
		t.Fatalf("a call that nobody handles: %v", err)
	}
	if _, err := Ask(t.Context(), client, a.ID(), protocol.RunsCall, ref, testTimeout); err == nil {
		t.Fatal("a call that nobody handles is answered by its own node")
	}
	if sent, received := client.Sent(), server.Received(); sent["held"] != 1 || sent["status"] != 1 || received["held"] != 1 || received["runs"] != 0 {
		t.Fatalf("sent %v, received %v", sent, received)
	}
}

// TestFullStoreIsReported checks that a full node sets Full, so that callers store elsewhere.
func TestFullStoreIsReported(t *testing.T) {
	a, _ := twoHosts(t)
	w := New(Config{Host: a})
	defer w.Close()
	Handle(w, protocol.HoldCall, func(context.Context, peer.ID, *protocol.Hold) (*protocol.PlainAnswer, error) {
		return nil, fmt.Errorf("holding: %w", disk.ErrFull)
	})
	if answer, err := Ask(t.Context(), w, a.ID(), protocol.HoldCall, &protocol.Hold{}, testTimeout); err == nil || !answer.Full {
		t.Errorf("answer %+v, %v", answer, err)
	}
}

// TestNonMembersAreRefused checks that Allow applies to calls and messages on an open connection.
func TestNonMembersAreRefused(t *testing.T) {
	a, b := twoHosts(t)
	refused := make(chan api.Refusal, 3)
	server := New(Config{
		Host: b, Allow: func(p peer.ID) bool { return p != a.ID() }, Refused: func(cause api.Refusal) { refused <- cause },
		Receive: func(context.Context, peer.ID, protocol.Message) { t.Error("a stranger's message was received") },
	})
	Handle(server, protocol.JobsCall, func(context.Context, peer.ID, *protocol.JobList) (*protocol.JobsAnswer, error) {
		t.Error("a stranger is answered")
		return nil, nil
	})
	server.Start()
	defer server.Close()
	client := New(Config{Host: a})
	defer client.Close()
	if _, err := Ask(t.Context(), client, b.ID(), protocol.JobsCall, &protocol.JobList{}, testTimeout); err == nil ||
		err.Error() != "not a member of this mesh" {
		t.Errorf("a stranger's call: %v", err)
	}
	client.Send(b.ID(), &protocol.Ping{})
	for range 2 {
		select {
		case cause := <-refused:
			if cause != api.RefusedStranger {
				t.Errorf("refused: %s", cause)
			}
		case <-time.After(testTimeout):
			t.Fatal("the refusal was not reported")
		}
	}
}

// TestDuplicateCallPanics checks that registering a number or name twice is detected.
func TestDuplicateCallPanics(t *testing.T) {
	a, _ := twoHosts(t)
	find := func(context.Context, peer.ID, *protocol.Find) (*protocol.FindAnswer, error) { return nil, nil }
	for says, c := range map[string]protocol.Call[protocol.Find, protocol.FindAnswer]{
		"find": {Number: protocol.HeldCall.Number, Name: "find"},
		"held": {Number: 1000, Name: protocol.HeldCall.Name},
	} {
		w := New(Config{Host: a})
		defer w.Close()
		Handle(w, protocol.HeldCall, func(context.Context, peer.ID, *protocol.Held) (*protocol.HeldAnswer, error) { return nil, nil })
		func() {
			defer func() {
				if why := fmt.Sprint(recover()); !strings.Contains(why, "held") || !strings.Contains(why, says) {
					t.Errorf("number %d, name %s: %s", c.Number, c.Name, why)
				}
			}()
			Handle(w, c, find)
		}()
	}
}

func TestCauses(t *testing.T) {
	wrapped := fmt.Errorf("doing something: %w", WithCause("final", protocol.ErrReceipt))
	for _, c := range []struct {
		err  error
		want api.Refusal
	}{
		{wrapped, "final"},
		{WithCause("job", wrapped), "final"},
		{protocol.ErrReceipt, api.RefusedSignature},
		{protocol.ErrBounds, api.RefusedBounds},
		{protocol.ErrTooLarge, api.RefusedBounds},
		{errors.New("the disk is full"), ""},
		{nil, ""},
	} {
		if got := CauseOf(c.err); got != c.want {
			t.Errorf("%v: counted as %q, want %q", c.err, got, c.want)
		}
	}
	if WithCause("job", nil) != nil {
		t.Error("no error is refused")
	}
}
