package protocol

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// ErrNoAncestor means that a shortened chain cannot be verified yet. It is returned together with [ErrNotMember].
var ErrNoAncestor = errors.New("the beginning of its certificate chain is not known here")

// ChainSum is the SHA-256 hash of an encoded chain.
type ChainSum [sha256.Size]byte

// Anchor stands for the beginning of a shortened chain. That beginning is the whole chain of an admin, which had no
// room for another invitation and may itself be shortened. It is called an ancestor, and members keep it for ever.
// A chain thus has at most [MaxChain] links, and still determines every inviter back to the founder.
//
// In a chain, an anchor is the first link. Its body is Sum, and it has no signature.
type Anchor struct {
	Member peer.ID // the admin
	Sum    ChainSum
}

// Sum returns the hash by which an anchor names c.
func (c *Chain) Sum() ChainSum { return sha256.Sum256(c.Encode()) }

// Anchor returns the anchor of a well-formed chain, if it is shortened.
func (c *Chain) Anchor() (_ Anchor, ok bool) {
	if !c.isShortened() {
		return Anchor{}, false
	}
	certs, err := c.certs()
	if err != nil {
		return Anchor{}, false
	}
	return Anchor{Member: certs[0].Issuer, Sum: ChainSum(c.Links[0].Body)}, true
}

func (c *Chain) isShortened() bool {
	if c == nil || len(c.Links) < 2 {
		return false
	}
	return len(c.Links[0].Body) == sha256.Size && len(c.Links[0].Sig) == 0
}

// signedLinks returns the links without the anchor.
func (c *Chain) signedLinks() []Signed {
	if c.isShortened() {
		return c.Links[1:]
	}
	return c.Links
}

// withRoom returns c, or an anchor for it if an invitation and its use would not fit.
func (c *Chain) withRoom() *Chain {
	if len(c.Links)+2 <= MaxChain {
		return c
	}
	sum := c.Sum()
	return &Chain{Links: []Signed{{Body: sum[:], Sig: []byte{}}}}
}

// VerifyBelow is like [Chain.VerifySeen], and also accepts a chain whose anchor names ancestor, which may be nil. The
// caller must have verified the ancestor, and must check that it has not expired.
func (c *Chain) VerifyBelow(seen *Seen, ancestor *Chain, mesh, subject peer.ID, now time.Time) ([]string, error) {
	if !c.isShortened() {
		return c.verifyMember(seen, issuerWithAllRoles(mesh), mesh, subject, now)
	}
	if ancestor == nil || ancestor.Sum() != ChainSum(c.Links[0].Body) {
		return nil, fmt.Errorf("%w: %w", ErrNotMember, ErrNoAncestor)
	}
	above, err := ancestor.certs()
	if err != nil {
		return nil, err
	}
	return c.verifyMember(seen, &above[len(above)-1], mesh, subject, now)
}

// VerifyOwn is like [Chain.Verify], but takes an anchor on trust. It is for a node's own chain, and proves nothing
// about another's.
func (c *Chain) VerifyOwn(mesh, subject peer.ID, now time.Time) ([]string, error) {
	return c.verifyMember(nil, c.presumedIssuer(mesh), mesh, subject, now)
}

// presumedIssuer returns the certificate above the first of c, if an anchor is taken on trust.
func (c *Chain) presumedIssuer(mesh peer.ID) *Cert {
	if anchor, ok := c.Anchor(); ok {
		return issuerWithAllRoles(anchor.Member)
	}
	return issuerWithAllRoles(mesh)
}

func issuerWithAllRoles(id peer.ID) *Cert { return &Cert{Subject: id, Roles: AllRoles()} }
