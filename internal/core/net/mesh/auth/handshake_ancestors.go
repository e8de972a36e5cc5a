package auth

import (
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// codeAncestors postpones a verdict. It asks for the ancestors of the chain in a hello, which follow oldest first, one in
// each message. An empty message ends them.
const codeAncestors = "ancestors"

// errAncestorsLacking is not a refusal, so a joining node goes on to try other members.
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
	if h.offered, err = g.readAncestors(conn); err != nil {
		return err
	}
	return g.check(p, h) // the roster keeps the ancestors only if it admits the peer
}

// readAncestors reads and verifies ancestors, and returns the newest. A stranger fails at the first one.
func (g *Gate) readAncestors(conn net.Conn) (newest *ancestor, err error) {
	for range maxAncestors {
		var encoded []byte
		if err := readHandshake(conn, &encoded); err != nil {
			return nil, fmt.Errorf("%w: %w", errAncestorsLacking, err)
		}
		if len(encoded) == 0 {
			break
		}
		if newest, err = g.Roster.openAncestor(encoded, newest); err != nil {
			return nil, err
		}
	}
	return newest, nil
}

// sendAncestors answers codeAncestors.
func (g *Gate) sendAncestors(conn net.Conn) error {
	all := g.Roster.ownAncestors()
	if len(all) == 0 {
		return errAncestorsLacking
	}
	return writeAncestors(conn, all)
}

func writeAncestors(conn net.Conn, all []*ancestor) error {
	for _, a := range all {
		if err := writeHandshake(conn, a.chain.Encode()); err != nil {
			return err
		}
	}
	return writeHandshake(conn, []byte{})
}

// completeProof returns the records that prove this node's removal. If the signer's chain is shortened, its ancestors
// follow the refusal, because a removed node can fetch nothing. They count only if they verify the proof.
func (g *Gate) completeProof(conn net.Conn, proof protocol.Signed) (records []protocol.Signed) {
	if isAncestor(proof) {
		return nil
	}
	verify := func(chain *protocol.Chain, _, by peer.ID, at time.Time) ([]string, error) {
		var offered *ancestor
		if _, isShortened := chain.Anchor(); isShortened {
			offered, _ = g.readAncestors(conn) // the roster may have them
		}
		roles, l, err := g.Roster.verify(chain, by, offered, at)
		for _, a := range l.ancestors() {
			records = append(records, a.record())
		}
		return roles, err
	}
	if _, err := protocol.OpenRemovalWith(verify, proof, g.Self.Mesh, protocol.Never()); err != nil {
		return nil
	}
	return append(records, proof)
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
