package protocol

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
)

// ErrRemoved means that a peer is refused because an admin removed it, or removed the member that
// invited it.
var ErrRemoved = errors.New("removed from the mesh")

const (
	// MaxStay limits Removal.Stay, and MaxRemovalBytes the encoded removal. They allow for several
	// regions' worth of members invited by one node.
	MaxStay         = 4096
	MaxRemovalBytes = 256 << 10
	MaxRemovedName  = 64

	domainRemoval = "meshnode removal 1\n"
)

// Removal expels a member or revokes a token. It includes its author's chain, so any node can
// verify it without contacting others.
type Removal struct {
	_    struct{} `cbor:",toarray"`
	Mesh peer.ID
	// Subject is a member, or a key that may admit no more members: an invitation's one-time key or
	// the mesh's own.
	Subject peer.ID
	Key     bool   // Subject is a key, not a member
	Name    string // the member's display name
	// Compromised means that the subject's key may have leaked, so nothing that it signed is valid,
	// whatever the date.
	Compromised bool
	At          int64 // seconds since 1970
	// Stay lists the members that the subject admitted and that remain. Certificate dates cannot
	// decide this, because the key's holder chooses them. For the same reason, Stay also lists
	// the hashes of the subject's statements about people that remain valid.
	Stay []peer.ID
	By   peer.ID
	// ByName is the display name of By.
	ByName string
	Chain  []byte // of By
}

// Remove signs a removal as admin, whose chain is c. It sets r.Mesh, r.By and r.Chain. It returns
// ErrNotAdmin if admin may not remove members.
func (c *Chain) Remove(admin crypto.PrivKey, r Removal) (Signed, error) {
	var err error
	if r.By, err = peer.IDFromPrivateKey(admin); err != nil {
		return Signed{}, fmt.Errorf("removing: %w", err)
	}
	if r.Mesh, err = c.Mesh(); err != nil {
		return Signed{}, fmt.Errorf("removing: %w", err)
	}
	r.Chain = c.Encode()
	if err := r.check((*Chain).VerifyOwn, r.Mesh); err != nil {
		return Signed{}, fmt.Errorf("removing: %w", err)
	}
	body := Encode(r)
	if err := Decode(body, new(Removal)); err != nil { // for example, a name that is not UTF-8
		return Signed{}, fmt.Errorf("removing: %w: the removal cannot be decoded: %w", ErrNotMember, err)
	}
	return sign(domainRemoval, body, admin)
}

// OpenRemoval verifies that s is a removal from mesh by an admin, and returns it. Otherwise it
// returns ErrNotMember, ErrNotAdmin, ErrExpired or ErrWrongMesh.
func OpenRemoval(seen *Seen, s Signed, mesh peer.ID, now time.Time) (*Removal, error) {
	return OpenRemovalWith(func(c *Chain, mesh, by peer.ID, at time.Time) ([]string, error) {
		return c.VerifySeen(seen, mesh, by, at)
	}, s, mesh, now)
}

// ChainVerifier is a function like [Chain.Verify].
type ChainVerifier func(c *Chain, mesh, subject peer.ID, now time.Time) (roles []string, err error)

// OpenRemovalWith is like OpenRemoval for a caller that can verify shortened chains.
func OpenRemovalWith(verifyChain ChainVerifier, s Signed, mesh peer.ID, now time.Time) (*Removal, error) {
	var r Removal
	if len(s.Body) > MaxRemovalBytes {
		return nil, fmt.Errorf("%w: a removal of %d bytes", ErrNotMember, len(s.Body))
	}
	if err := Decode(s.Body, &r); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotMember, err)
	}
	if r.At > now.Add(MaxClockError).Unix() {
		return nil, fmt.Errorf("%w: a removal dated %s, which is in the future; check this machine's clock", ErrExpired, date(r.At))
	}
	if err := r.check(verifyChain, mesh); err != nil {
		return nil, err
	}
	if err := verify(domainRemoval, s, r.By); err != nil {
		return nil, fmt.Errorf("%w: a removal: %w", ErrNotMember, err)
	}
	return &r, nil
}

// check validates a removal's bounds and that its author was an admin at the time.
func (r *Removal) check(verifyChain ChainVerifier, mesh peer.ID) error {
	switch {
	case r.Mesh != mesh:
		return fmt.Errorf("%w: a removal from %s", ErrWrongMesh, r.Mesh)
	case !r.wellFormed():
		return fmt.Errorf("%w: a malformed removal", ErrNotMember)
	case len(r.Stay) > MaxStay || slices.ContainsFunc(r.Stay, func(p peer.ID) bool { return !validID(p) }):
		return fmt.Errorf("%w: a removal that names %d members, at most %d", ErrNotMember, len(r.Stay), MaxStay)
	}
	chain, err := DecodeChain(r.Chain)
	if err != nil {
		return err
	}
	roles, err := verifyChain(chain, mesh, r.By, time.Unix(r.At, 0))
	if err != nil {
		return err
	}
	if since := chain.Since(); r.At < since.Add(-ClockSkew).Unix() {
		return fmt.Errorf("%w: its author's certificate begins only at %s; check the clocks", ErrExpired, date(since.Unix()))
	}
	if !slices.Contains(roles, RoleAdmin) {
		return ErrNotAdmin
	}
	return nil
}

// wellFormed reports whether one valid member removes another, at a valid time and with bounded names.
func (r *Removal) wellFormed() bool {
	if !validID(r.Subject) || !validID(r.By) || r.Subject == r.By {
		return false
	}
	return r.At >= 0 && len(r.Name) <= MaxRemovedName && len(r.ByName) <= MaxRemovedName
}

// Grant is one step of a chain: a member, its inviter and the key that admitted it.
type Grant struct {
	To peer.ID
	// By is the inviting member and Key is the invitation's key. For the founder, By is the mesh's
	// key and Key is "".
	By, Key peer.ID
	Nodes   int   // the number of members that the invitation admits
	Until   int64 // the invitation's expiry, in seconds since 1970
}

// Grants returns the steps of a chain, starting with the founder or after the anchor.
func (c *Chain) Grants() []Grant {
	certs, _ := c.certs() // an invalid chain has none
	var out []Grant
	for i, cert := range certs {
		switch {
		case cert.Invite:
		case i > 0 && certs[i-1].Invite:
			invite := certs[i-1]
			out = append(out, Grant{To: cert.Subject, By: invite.Issuer, Key: cert.Issuer, Nodes: max(1, invite.Nodes), Until: invite.NotAfter})
		default:
			out = append(out, Grant{To: cert.Subject, By: cert.Issuer, Nodes: 1})
		}
	}
	return out
}
