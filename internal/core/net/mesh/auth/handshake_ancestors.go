package auth

import (
	"errors"
	"fmt"
	"net"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// codeAncestors is no verdict yet. It asks for the ancestors of the chain in a hello, which follow oldest first, one in
// each message. An empty message ends them.
const codeAncestors = "ancestors"

// errAncestorsLacking is no refusal, so a joining node goes on to try other members.
var errAncestorsLacking = errors.New("neither side has the beginning of a certificate chain yet")

// checkAsking is like check. If the peer's ancestors are needed, it sends request and reads them.
func (g *Gate) checkAsking(conn net.Conn, p peer.ID, h *Hello, request any) error {
	err := g.check(p, h)
	if !errors.Is(err, protocol.ErrNoAncestor) {
		return err
	}
	if err := writeHandshake(conn, request); err != nil {
		return fmt.Errorf("%w: %w", errAncestorsLacking, err)
	}
	for {
		var encoded []byte
		if err := readHandshake(conn, &encoded); err != nil {
			return fmt.Errorf("%w: %w", errAncestorsLacking, err)
		}
		if len(encoded) == 0 {
			return g.check(p, h)
		}
		// A stranger fails at the first one. The roster keeps them only if it admits the peer.
		if h.offered, err = g.Roster.openAncestor(encoded, h.offered); err != nil {
			return err
		}
	}
}

// sendAncestors answers codeAncestors.
func (g *Gate) sendAncestors(conn net.Conn) error {
	all := g.Roster.ownAncestors()
	if len(all) == 0 {
		return errAncestorsLacking
	}
	for _, a := range all {
		if err := writeHandshake(conn, a.chain.Encode()); err != nil {
			return err
		}
	}
	return writeHandshake(conn, []byte{})
}

// readReply reads the listener's answer to a hello, and first sends it the ancestors if it asks.
func (g *Gate) readReply(conn net.Conn) (r reply, err error) {
	if err := readAtMost(conn, maxReplyBytes, &r); err != nil || r.Verdict.Code != codeAncestors {
		return r, err
	}
	if err := g.sendAncestors(conn); err != nil {
		return reply{}, err
	}
	r = reply{}
	err = readAtMost(conn, maxReplyBytes, &r)
	return r, err
}

// readVerdict is like readReply for the dialer's answer.
func (g *Gate) readVerdict(conn net.Conn) (v verdict, err error) {
	if err := readHandshake(conn, &v); err != nil || v.Code != codeAncestors {
		return v, err
	}
	if err := g.sendAncestors(conn); err != nil {
		return verdict{}, err
	}
	err = readHandshake(conn, &v)
	return v, err
}
