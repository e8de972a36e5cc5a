package auth

import (
	"bytes"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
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

// openGate returns the gate of a node with the given version, which takes every peer for a member.
func openGate(mesh, id peer.ID, version uint) *Gate {
	return &Gate{
		ID:        id,
		Self:      Hello{Mesh: mesh, Chain: []byte("chain"), Region: protocol.DefaultRegion, Version: version},
		Refused:   func(peer.ID, error) {},
		Admit:     func(peer.ID, *Hello) error { return nil },
		Connected: func(peer.ID, bool) bool { return false },
	}
}

// answerTo returns a listener's verdict on a hello.
func answerTo(t *testing.T, listener *Gate, from peer.ID, hello any) verdict {
	t.Helper()
	out, in := net.Pipe()
	var wg sync.WaitGroup
	defer wg.Wait()
	defer out.Close()
	wg.Go(func() { _ = listener.inbound(in, from) })

	var r reply
	check(t, writeHandshake(out, hello))
	check(t, readHandshake(out, &r))
	return r.Verdict
}

func TestOlderMemberIsRefusedWithTheCure(t *testing.T) {
	mesh := meshtest.NewID(t)
	current, older := openGate(mesh, "current", ProtocolVersion), openGate(mesh, "older", OldestVersion-1)

	v := answerTo(t, current, older.ID, older.Self)
	if v.Code == "" || v.Code == codeOlder || !strings.Contains(v.Text, "before 0.6.0; replace its binary") {
		t.Errorf("the verdict is %+v", v)
	}
	if !current.IsOlder(older.ID) || len(current.LegacyPeers()) != 1 {
		t.Errorf("the older members are %v", current.LegacyPeers())
	}
	if err := shake(current, older); !errors.Is(err, ErrOlder) || !strings.Contains(err.Error(), "update it there") {
		t.Errorf("a dial to the older member ends with %v", err)
	}

	check(t, shake(openGate(mesh, older.ID, ProtocolVersion), current))
	if current.IsOlder(older.ID) {
		t.Error("the member is still listed after its update")
	}
}

func TestOlderStrangerIsNotListed(t *testing.T) {
	mesh := meshtest.NewID(t)
	current, older := openGate(mesh, "current", ProtocolVersion), openGate(mesh, "older", OldestVersion-1)
	current.Admit = func(peer.ID, *Hello) error { return protocol.ErrNotMember }
	v := answerTo(t, current, older.ID, older.Self)
	if v.Text != protocol.ErrNotMember.Error() || len(current.LegacyPeers()) != 0 {
		t.Errorf("the verdict is %+v, and the older members are %v", v, current.LegacyPeers())
	}
}

// TestHelloWithoutVersionProvesNothing stands in for a node of 0.6.0 on which a stopping peer has hung up.
func TestHelloWithoutVersionProvesNothing(t *testing.T) {
	mesh := meshtest.NewID(t)
	current := openGate(mesh, "current", ProtocolVersion)
	for _, hello := range [][]any{{mesh, []byte("chain")}, {mesh, []byte("chain"), protocol.DefaultRegion}} {
		v := answerTo(t, current, "other", hello)
		if v.Code != codeOlder || !strings.Contains(v.Text, "replace its binary") || current.IsOlder("other") {
			t.Errorf("the verdict on %d fields is %+v, and the older members are %v", len(hello), v, current.LegacyPeers())
		}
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
			Removed: func([]protocol.Signed) {},
		}
		if g.inbound(scriptedConn{Reader: bytes.NewReader(b)}, self) == nil {
			t.Fatal("an inbound stranger was admitted")
		}
		if g.outbound(scriptedConn{Reader: bytes.NewReader(b)}, self) == nil {
			t.Fatal("a dialed stranger was admitted")
		}
	})
}
