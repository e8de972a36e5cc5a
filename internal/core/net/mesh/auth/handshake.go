package auth

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	libp2pproto "github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/core/sec"
	tptu "github.com/libp2p/go-libp2p/p2p/net/upgrader"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"

	"github.com/meshnode/meshnode/internal/core/net/tcphost"
	"github.com/meshnode/meshnode/protocol"
)

// RefusedError reports that a member refused to admit this node. It wraps ErrSpent, ErrFull,
// ErrOlder, ErrUnvouched, protocol.ErrRemoved, protocol.ErrExpired, protocol.ErrWrongMesh or
// protocol.ErrNotMember.
type RefusedError struct {
	By     peer.ID
	Reason error  // one of the errors above
	Text   string // the member's own message
}

func (e *RefusedError) Error() string {
	return fmt.Sprintf("refused by %s: %s", e.By, e.Text)
}

func (e *RefusedError) Unwrap() error { return e.Reason }

// RejectedError reports that this node refused to admit a peer that it had dialed.
type RejectedError struct{ Reason error }

func (e *RejectedError) Error() string { return "this node does not admit it: " + e.Reason.Error() }

func (e *RejectedError) Unwrap() error { return e.Reason }

const (
	// handshakeTimeout bounds the handshake: three messages with two signatures each.
	handshakeTimeout = 10 * time.Second
	// lingerTimeout bounds the wait for a refused peer to hang up.
	lingerTimeout = 2 * time.Second
	// maxHandshakeBytes bounds one handshake message.
	maxHandshakeBytes = protocol.MaxChainBytes + 1<<10
	maxReplyBytes     = maxHandshakeBytes + protocol.MaxRemovalBytes
	// maxReason bounds the text of a refusal.
	maxReason = 512
)

// Hello holds a peer's credentials. The dialer sends its own first, so a stranger who dials learns
// nothing except why it is refused.
type Hello struct {
	_      struct{} `cbor:",toarray"`
	Mesh   peer.ID
	Chain  []byte
	Region string
	// Version is the node's ProtocolVersion.
	Version uint

	offered *ancestor // the newest of those that the peer has sent after the hello
}

// verdict is the answer to a hello. An empty code admits the peer.
type verdict struct {
	_    struct{} `cbor:",toarray"`
	Code string
	Text string
}

type reply struct {
	_       struct{} `cbor:",toarray"`
	Verdict verdict
	Hello   *Hello // nil in a refusal
	// Removal proves to a refused peer that it or its inviter was removed.
	Removal *protocol.Signed
}

// UnmarshalCBOR implements cbor.Unmarshaler. 0.6.0 leaves out a nil Removal.
func (r *reply) UnmarshalCBOR(b []byte) error {
	type plain reply
	return protocol.DecodeGrown(b, 2, 3, (*plain)(r))
}

// refusal returns the reply for a peer that is refused with err.
func refusal(err error) reply {
	if out, ok := errors.AsType[*RemovedError](err); ok {
		return reply{Verdict: verdictOf(err), Removal: &out.proof}
	}
	return reply{Verdict: verdictOf(err)}
}

// Gate runs the admission handshake on every new connection. Each side applies the same check to the
// other, so it does not matter which of them dials. The exported fields must be set before the first
// connection and must not change afterward.
type Gate struct {
	ID        peer.ID
	Self      Hello
	Roster    *Roster
	Admit     func(p peer.ID, h *Hello) error // returns why a peer is refused, or nil
	Refused   func(p peer.ID, err error)      // called for every inbound peer that is refused
	IsRemoved func(p peer.ID) bool            // reports peers that must not be dialed; may be nil
	Removed   func([]protocol.Signed)         // receives the proof when this node is refused as removed
	// RefusedBy receives a *RefusedError when a member dials this node and then refuses it. It may
	// be nil.
	RefusedBy func(err error)
	// Older is called whenever a member of an earlier release is refused. first is false
	// if that was known. It may be nil.
	Older func(p peer.ID, first bool)
	// HasVoters reports whether the region keeps its keys on voters. It may be nil.
	HasVoters func() bool
	// Connected reports whether p is connected. Unless relayed is set, only direct connections
	// count.
	Connected func(p peer.ID, relayed bool) bool
	// Wrap decorates every admitted connection. It may be nil.
	Wrap func(sec.SecureConn) sec.SecureConn

	races dialRaces

	legacy legacyPeers
}

// ErrConnected aborts a dial that the peer's own dial has overtaken. Otherwise simultaneous dials
// would leave two permanent connections. Only the dialer may abort, because a listener cannot tell
// a second connection from the first connection of a restarted peer.
var ErrConnected = errors.New("the peer's own dial connected first")

// probeDialKey is a context key. It marks a dial that checks who answers at an address, and that
// must go ahead even if the peer is already connected.
type probeDialKey struct{}

// WithProbe marks a dial that must go ahead even if the peer is already connected.
func WithProbe(ctx context.Context) context.Context {
	return context.WithValue(ctx, probeDialKey{}, true)
}

// admission is the TLS transport followed by an exchange of certificate chains inside the secured
// connection. The exchange precedes the muxer, so strangers cannot open streams. Early muxer
// negotiation in TLS still works.
type admission struct {
	sec.SecureTransport
	gate *Gate
}

// NewAdmission returns the constructor of a security transport that admits peers through g.
func NewAdmission(g *Gate) tcphost.Security {
	return func(id libp2pproto.ID, key crypto.PrivKey, muxers []tptu.StreamMuxer) (sec.SecureTransport, error) {
		t, err := tcphost.TLS(id, key, muxers)
		if err != nil {
			return nil, err
		}
		return &admission{SecureTransport: t, gate: g}, nil
	}
}

func (a *admission) SecureInbound(ctx context.Context, insecure net.Conn, p peer.ID) (sec.SecureConn, error) {
	secure := func(c net.Conn) (sec.SecureConn, error) { return a.SecureTransport.SecureInbound(ctx, c, p) }
	return a.exchange(ctx, insecure, secure, a.gate.inbound)
}

func (a *admission) SecureOutbound(ctx context.Context, insecure net.Conn, p peer.ID) (sec.SecureConn, error) {
	if ctx.Value(probeDialKey{}) == nil && a.gate.Connected(p, throughRelay(insecure)) {
		_ = insecure.Close()
		return nil, ErrConnected // skip the handshake, which is most of the cost
	}
	secure := func(c net.Conn) (sec.SecureConn, error) { return a.SecureTransport.SecureOutbound(ctx, c, p) }
	return a.exchange(ctx, insecure, secure, a.gate.outbound)
}

// exchange secures a connection, and runs one side of the admission handshake under handshakeTimeout.
func (a *admission) exchange(
	ctx context.Context, insecure net.Conn, secure func(net.Conn) (sec.SecureConn, error), side func(net.Conn, peer.ID) error,
) (sec.SecureConn, error) {
	conn, err := tcphost.Coalesce(insecure, secure)
	if err != nil {
		return nil, err
	}

	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	err = conn.SetDeadline(time.Now().Add(handshakeTimeout))
	if err == nil {
		err = side(conn, conn.RemotePeer())
	}
	if err == nil {
		err = conn.SetDeadline(time.Time{})
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}

	if a.gate.Wrap != nil {
		return a.gate.Wrap(conn), nil
	}
	return conn, nil
}

// outbound runs the dialer's side of the handshake.
func (g *Gate) outbound(conn net.Conn, p peer.ID) error {
	relayed := throughRelay(conn)
	defer g.races.beginOutbound(p)()
	if g.Connected(p, relayed) {
		return ErrConnected
	}
	if !relayed && g.races.isUpgrading(p) {
		return g.awaitOtherDial(p, upgradeTimeout)
	}
	if err := writeHandshake(conn, g.Self); err != nil {
		return err
	}
	r, err := g.readReply(conn)
	if err != nil {
		return err
	}
	if r.Verdict.Code == codeLostRace {
		return g.awaitOtherDial(p, raceWait)
	}
	if r.Removal != nil {
		g.Removed(g.completeProof(conn, *r.Removal))
	}
	if err := r.Verdict.err(p); err != nil {
		return err
	}
	err = g.checkAsking(conn, p, r.Hello, verdict{Code: codeAncestors})
	if errors.Is(err, errAncestorsLacking) {
		return err
	}
	if err == nil && relayed && g.Connected(p, true) {
		return ErrConnected
	}
	if err == nil && !relayed {
		fail, ok := g.races.commitOutbound(p, g.ID < p, func() bool { return g.Connected(p, false) })
		if !ok {
			return g.awaitOtherDial(p, upgradeTimeout)
		}
		defer func() {
			if err != nil {
				fail()
			}
		}()
	}
	werr := writeHandshake(conn, verdictOf(err))
	switch {
	case errors.Is(err, ErrOlder):
		return refusedAsOlder(p)
	case err != nil:
		return &RejectedError{err}
	}
	err = werr // for the deferred function
	return err
}

// inbound runs the listener's side of the handshake.
func (g *Gate) inbound(conn net.Conn, p peer.ID) error {
	var h Hello
	if err := readHandshake(conn, &h); err != nil {
		return err
	}
	err := g.checkAsking(conn, p, &h, reply{Verdict: verdict{Code: codeAncestors}})
	if errors.Is(err, errAncestorsLacking) {
		return err
	}
	if err != nil {
		g.Refused(p, err)
		err = errors.Join(err, writeHandshake(conn, refusal(err)))
		if out, isRemoved := errors.AsType[*RemovedError](err); isRemoved && out.signer.above != nil {
			_ = writeAncestors(conn, out.signer.ancestors()) // the connection ends anyway
		}
		if throughRelay(conn) {
			linger(conn)
		}
		return err
	}
	if !throughRelay(conn) {
		end, ok := g.races.beginInbound(p, g.ID < p, func() bool { return g.Connected(p, false) })
		if !ok {
			return errors.Join(ErrConnected, writeHandshake(conn, reply{Verdict: verdict{Code: codeLostRace}}))
		}
		defer end()
	}
	if err := writeHandshake(conn, reply{Hello: &g.Self}); err != nil {
		return err
	}
	v, err := g.readVerdict(conn)
	if err != nil {
		return err
	}
	if err := v.err(p); err != nil {
		if g.RefusedBy != nil {
			g.RefusedBy(err)
		}
		return err
	}
	if !throughRelay(conn) {
		g.races.commitInbound(p)
	}
	return nil
}

func throughRelay(conn net.Conn) bool {
	return conn.RemoteAddr().Network() == new(client.NetAddr).Network()
}

// linger waits until a refused peer has read the reason and hung up. A relayed connection ends with
// a reset, which would overtake the reply.
func linger(conn net.Conn) {
	if conn.SetReadDeadline(time.Now().Add(lingerTimeout)) == nil {
		_, _ = conn.Read(make([]byte, 1)) // no data is expected, only the end of the connection
	}
}

// check returns why p is refused, or nil.
func (g *Gate) check(p peer.ID, h *Hello) error {
	if h == nil {
		return fmt.Errorf("%w: no certificate was presented", protocol.ErrNotMember)
	}
	if h.Mesh != g.Self.Mesh {
		return fmt.Errorf("%w: this one is %s", protocol.ErrWrongMesh, g.Self.Mesh)
	}
	if h.Version == 0 {
		return errNoVersion
	}
	if err := protocol.CheckRegion(h.Region); err != nil {
		return fmt.Errorf("%w: %w", protocol.ErrNotMember, err)
	}
	if err := g.checkNewcomer(p, h); err != nil {
		return err
	}
	if err := g.Admit(p, h); err != nil {
		return err
	}
	return g.checkRelease(p, h)
}

// codeOlder is the verdict on a hello without a version. The releases that are refused for their version would take
// it for a request to dial again, and would not show the text. They are refused as strangers instead.
const codeOlder = "older"

// reasons maps the refusal codes on the wire to errors.
func reasons() map[string]error {
	return map[string]error{
		"spent":     ErrSpent,
		"full":      ErrFull,
		"unvouched": ErrUnvouched,
		"removed":   protocol.ErrRemoved,
		codeOlder:   errNoVersion,
		"expired":   protocol.ErrExpired,
		"mesh":      protocol.ErrWrongMesh,
		"stranger":  protocol.ErrNotMember,
	}
}

func verdictOf(err error) verdict {
	if err == nil {
		return verdict{}
	}
	for code, reason := range reasons() {
		if errors.Is(err, reason) {
			return verdict{Code: code, Text: protocol.Cut(err.Error(), maxReason)}
		}
	}
	return verdict{Code: "stranger", Text: protocol.Cut(err.Error(), maxReason)}
}

// err converts the verdict to the error that the refused side sees.
func (v verdict) err(by peer.ID) error {
	if v.Code == "" {
		return nil
	}
	reason, ok := reasons()[v.Code]
	if !ok {
		reason = protocol.ErrNotMember
	}
	return &RefusedError{By: by, Reason: reason, Text: protocol.Cut(v.Text, maxReason)}
}

// writeHandshake writes v with a four-byte length prefix. These messages must be read without
// buffering, because the bytes after them belong to the muxer.
func writeHandshake(w io.Writer, v any) error {
	b := protocol.Encode(v)
	if _, err := w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...)); err != nil {
		return fmt.Errorf("presenting the certificate: %w", err)
	}
	return nil
}

func readHandshake(r io.Reader, v any) error { return readAtMost(r, maxHandshakeBytes, v) }

func readAtMost(r io.Reader, limit uint32, v any) error {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return fmt.Errorf("%w: no certificate was presented: %w", protocol.ErrNotMember, err)
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > limit {
		return fmt.Errorf("%w: it does not speak meshnode", protocol.ErrNotMember)
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(r, b); err != nil {
		return fmt.Errorf("%w: no certificate was presented: %w", protocol.ErrNotMember, err)
	}
	if err := protocol.Decode(b, v); err != nil {
		return fmt.Errorf("%w: %w", protocol.ErrNotMember, err)
	}
	return nil
}
