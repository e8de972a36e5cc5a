package auth

import (
	"bytes"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/protocol"
)

// encodeHandshake returns the wire form of a handshake message.
func encodeHandshake(v any) []byte {
	var out bytes.Buffer
	_ = writeHandshake(&out, v) // writing to a buffer cannot fail
	return out.Bytes()
}

// scriptedConn is a connection that reads from a script and discards writes.
type scriptedConn struct {
	net.Conn
	io.Reader
}

func (s scriptedConn) Read(b []byte) (int, error) { return s.Reader.Read(b) }

func (s scriptedConn) Write(b []byte) (int, error) { return len(b), nil }

func (s scriptedConn) RemoteAddr() net.Addr { return &net.TCPAddr{} }

// answerAsEarlier acts as a listener of an earlier release whose hello is self. It hangs up on a
// longer hello.
func answerAsEarlier[Hello any](conn net.Conn, self Hello) {
	defer conn.Close()
	var h Hello
	if readHandshake(conn, &h) != nil {
		return
	}
	type reply struct {
		_       struct{} `cbor:",toarray"`
		Verdict verdict
		Hello   *Hello
	}
	_ = writeHandshake(conn, reply{Hello: &self})
	_ = readHandshake(conn, &verdict{})
}

// TestHandshakeDetectsLegacyPeers runs the handshake against earlier releases and the current one.
func TestHandshakeDetectsLegacyPeers(t *testing.T) {
	_, mesh := meshtest.NewKey(t)
	newGate := func() *Gate {
		return &Gate{
			Self: Hello{Mesh: mesh, Chain: []byte("chain"), Region: protocol.DefaultRegion, Version: ProtocolVersion}, Refused: func(peer.ID, error) {},
			Admit:        func(peer.ID, *Hello) error { return nil },
			VerifyLegacy: func(peer.ID, []byte) error { return nil },
			Connected:    func(peer.ID, bool) bool { return false },
		}
	}
	greet := func(g *Gate, answer func(net.Conn)) error {
		here, there := net.Pipe()
		defer here.Close()
		done := make(chan struct{})
		go func() { defer close(done); answer(there) }()
		err := g.outbound(&peerConn{Conn: here}, "other")
		_ = here.Close()
		<-done
		return err
	}
	for _, earlier := range []func(net.Conn){
		func(conn net.Conn) {
			answerAsEarlier(conn, helloV2{Mesh: mesh, Chain: []byte("chain"), Region: protocol.DefaultRegion})
		},
		func(conn net.Conn) { answerAsEarlier(conn, helloV1{Mesh: mesh, Chain: []byte("chain")}) },
	} {
		g, err := newGate(), error(nil)
		for greetings := 1; !errors.Is(err, ErrOlder); greetings++ {
			if err = greet(g, earlier); err == nil || greetings > 3 {
				t.Fatalf("greeting %d ends with %v", greetings, err)
			}
		}
	}

	// A current node that hung up while shutting down is not mistaken for an earlier release.
	today := func(conn net.Conn) {
		defer conn.Close()
		other := newGate()
		if err := other.inbound(&peerConn{Conn: conn}, "self"); err != nil && !errors.Is(err, ErrOlder) {
			t.Errorf("it does not let this node in: %v", err)
		}
	}
	g := newGate()
	g.legacy.noteHangup("other")
	if err := greet(g, today); err == nil || errors.Is(err, ErrOlder) {
		t.Errorf("the greeting of an earlier release ends with %v", err)
	}
	if err := greet(g, today); err != nil {
		t.Errorf("the next one ends with %v", err)
	}
}

// TestLegacyMembersAreListed checks that a member with a legacy hello is listed, and a stranger is not.
func TestLegacyMembersAreListed(t *testing.T) {
	meshKey, mesh := meshtest.NewKey(t)
	member, stranger := meshtest.NewID(t), meshtest.NewID(t)
	chain, err := protocol.Found(meshKey, member, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	r := NewRoster(mesh, nil)
	g := &Gate{Self: Hello{Mesh: mesh}, VerifyLegacy: func(p peer.ID, chain []byte) error {
		_, err := r.Admit(p, chain, time.Now())
		return err
	}}
	old := &Hello{Mesh: mesh, Chain: chain.Encode()}
	if err := g.check(&peerConn{}, member, old); !errors.Is(err, ErrOlder) {
		t.Errorf("a member with a legacy hello: got %v, want ErrOlder", err)
	}
	if err := g.check(&peerConn{}, stranger, old); err == nil || errors.Is(err, ErrOlder) {
		t.Errorf("a stranger with a legacy hello: got %v", err)
	}
	if listed := g.LegacyPeers(); len(listed) != 1 || time.Since(listed[member]) > meshtest.Timeout {
		t.Errorf("legacy peers are %v, want only the member", listed)
	}
}

// FuzzHandshake checks that no input gets a stranger admitted, on either side or through a roster.
func FuzzHandshake(f *testing.F) {
	self := meshtest.NewID(f)
	f.Add(append([]byte{0, 0, 0, 3}, 0x82, 0x40, 0x40))
	f.Add(protocol.Encode([]RosterEntry{{Peer: self, Chain: []byte{1}}}))
	f.Add(encodeHandshake(Hello{Mesh: self, Chain: []byte{1}, Region: "attic", Version: ProtocolVersion}))
	f.Add(encodeHandshake(reply{Verdict: verdict{Code: "spent", Text: "x"}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		r := NewRoster(self, nil)
		if _, err := r.Merge(b, time.Now()); err == nil && len(r.members) > 0 {
			t.Fatal("an unverified member entered the roster")
		}
		g := &Gate{
			Roster: NewRoster(self, nil), Self: Hello{Mesh: self}, Admit: func(peer.ID, *Hello) error { return protocol.ErrNotMember },
			Connected: func(peer.ID, bool) bool { return false }, Refused: func(peer.ID, error) {},
			VerifyLegacy: func(peer.ID, []byte) error { return protocol.ErrNotMember },
			Removed:      func([]protocol.Signed) {},
		}
		if g.inbound(&peerConn{Conn: scriptedConn{Reader: bytes.NewReader(b)}}, self) == nil {
			t.Fatal("an inbound stranger was admitted")
		}
		if g.outbound(&peerConn{Conn: scriptedConn{Reader: bytes.NewReader(b)}}, self) == nil {
			t.Fatal("a dialed stranger was admitted")
		}
	})
}
