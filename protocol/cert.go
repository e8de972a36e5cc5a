package protocol

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
)

// Reasons for refusing a peer. They are returned wrapped, with text that identifies the
// certificate.
var (
	// ErrNotMember means that no valid certificate chain leads to the peer.
	ErrNotMember = errors.New("not a member of this mesh")
	// ErrNotAdmin means that a member without the admin role tried to invite.
	ErrNotAdmin = errors.New("this node may not invite: it lacks the role admin")
	// ErrExpired means that a certificate or invitation is outside its validity period.
	ErrExpired = errors.New("out of date")
	// ErrWrongMesh means that the certificate belongs to another mesh.
	ErrWrongMesh = errors.New("belongs to another mesh")
)

// The roles of a member.
const (
	RoleSubmit = "submit" // submit jobs
	RoleWork   = "work"   // run tasks
	RoleStore  = "store"  // store blocks
	RoleAdmin  = "admin"  // invite nodes and cancel any job
)

// AllRoles returns all roles, sorted.
func AllRoles() []string { return []string{RoleAdmin, RoleStore, RoleSubmit, RoleWork} }

const (
	// MaxChain limits the links of a chain. An invitation adds two. A chain that has no room
	// for them is replaced by an [Anchor].
	MaxChain = 16
	// MaxChainBytes limits an encoded chain. A certificate takes about 250 bytes.
	MaxChainBytes = 16 << 10
	// MemberValidity is the full term of a member's certificate. A certificate with a full term
	// renews itself until its member is removed. One with a shorter term ends on its date.
	MemberValidity = 5 * 365 * 24 * time.Hour
	// MaxInviteValidity limits the lifetime of a token, which is a secret that is sent by mail and
	// chat.
	MaxInviteValidity = 90 * 24 * time.Hour
	// MaxInvited limits the members that one token admits.
	MaxInvited = 4096
	// ClockSkew is how far ahead the clock of a token's issuer may be.
	ClockSkew = 10 * time.Minute
	// MaxClockError is how far in the future a member's certificate or a removal may be dated. It
	// covers a clock that was set in the wrong time zone.
	MaxClockError = 48 * time.Hour

	maxPeerID   = 64 // an Ed25519 peer ID has 38 bytes
	maxCertBody = 1 << 10
	domainCert  = "meshnode certificate 1\n"
)

// Never returns the expiry of a membership that renews itself. It is a date that JSON can hold in any
// time zone.
func Never() time.Time { return time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC) }

// Cert is the content of one link of a Chain. Its subject is a member or, in an invitation, a key
// that may admit up to Nodes members.
type Cert struct {
	_         struct{} `cbor:",toarray"`
	Mesh      peer.ID
	Subject   peer.ID
	Invite    bool
	Roles     []string // sorted
	NotBefore int64    // seconds since 1970
	NotAfter  int64    // for an invitation, the last time at which it may admit a member
	Serial    uint64   // random, or the hash of an invitation's Terms
	Issuer    peer.ID
	// Nodes is the number of members that an invitation may admit. Zero means one.
	Nodes int
}

// certV1 is the first release's certificate format. It is still written whenever it suffices, so
// that every release can read the certificate.
type certV1 struct {
	_         struct{} `cbor:",toarray"`
	Mesh      peer.ID
	Subject   peer.ID
	Invite    bool
	Roles     []string
	NotBefore int64
	NotAfter  int64
	Serial    uint64
	Issuer    peer.ID
}

func (c *Cert) encode() []byte {
	if c.Nodes != 0 {
		return Encode(c)
	}
	return Encode(certV1{
		Mesh: c.Mesh, Subject: c.Subject, Invite: c.Invite, Roles: c.Roles,
		NotBefore: c.NotBefore, NotAfter: c.NotAfter, Serial: c.Serial, Issuer: c.Issuer,
	})
}

// UnmarshalCBOR implements cbor.Unmarshaler. It also reads the first release's format, which has no
// Nodes field.
func (c *Cert) UnmarshalCBOR(b []byte) error {
	type plain Cert
	return DecodeGrown(b, 8, 9, (*plain)(c))
}

// Chain proves that a peer is a member. The first certificate is signed by the mesh's key, and each
// later one by the subject of the one before it. The beginning of a long chain is replaced by an
// [Anchor], and the methods then describe only the rest.
//
// The holder of an unused one-time key chooses the date of the certificate that it signs, so a chain
// alone does not prove that it was made before its invitation expired. A node therefore admits a stranger with
// an expired invitation only on the word of a member.
type Chain struct {
	_     struct{} `cbor:",toarray"`
	Links []Signed
}

// Found returns the chain of a mesh's first member, which has every role.
func Found(mesh crypto.PrivKey, member peer.ID, now time.Time) (*Chain, error) {
	id, err := peer.IDFromPrivateKey(mesh)
	if err != nil {
		return nil, fmt.Errorf("founding a mesh: %w", err)
	}
	return (&Chain{}).extend(mesh, Cert{
		Mesh: id, Subject: member, Roles: AllRoles(),
		NotBefore: now.Unix(), NotAfter: now.Add(MemberValidity).Unix(),
	})
}

// Invite extends an admin's chain with an invitation. The holder of oneTime's private key may admit
// one member with the given roles before until. It returns ErrNotAdmin if admin may not invite.
func (c *Chain) Invite(admin crypto.PrivKey, oneTime peer.ID, roles []string, now, until time.Time) (*Chain, error) {
	return c.InviteSeveral(admin, oneTime, 1, roles, now, until)
}

// InviteSeveral is like Invite but lets one key admit up to MaxInvited members.
func (c *Chain) InviteSeveral(admin crypto.PrivKey, oneTime peer.ID, nodes int, roles []string, now, until time.Time) (*Chain, error) {
	return c.invite(admin, oneTime, Terms{}, nodes, roles, now, until)
}

func (c *Chain) invite(admin crypto.PrivKey, oneTime peer.ID, terms Terms, nodes int, roles []string, now, until time.Time) (*Chain, error) {
	if nodes < 1 || nodes > MaxInvited {
		return nil, fmt.Errorf("inviting: a token lets in 1 to %d nodes, not %d", MaxInvited, nodes)
	}
	if err := terms.Check(roles, nodes); err != nil {
		return nil, fmt.Errorf("inviting: %w", err)
	}
	if nodes == 1 {
		nodes = 0 // encoded as in the first release
	}
	self, err := peer.IDFromPrivateKey(admin)
	if err != nil {
		return nil, fmt.Errorf("inviting: %w", err)
	}
	mesh, err := c.Mesh()
	if err != nil {
		return nil, fmt.Errorf("inviting: %w", err)
	}
	have, err := c.VerifyOwn(mesh, self, now)
	if err != nil {
		return nil, fmt.Errorf("inviting: %w", err)
	}
	if !slices.Contains(have, RoleAdmin) {
		return nil, ErrNotAdmin
	}
	if until.Sub(now) > MaxInviteValidity || !until.After(now) {
		return nil, fmt.Errorf("inviting: a token's lifetime must be positive and at most %d days", MaxInviteValidity/(24*time.Hour))
	}
	return c.withRoom().extend(admin, Cert{
		Mesh: mesh, Subject: oneTime, Invite: true, Roles: sortedRoles(roles),
		NotBefore: now.Unix(), NotAfter: until.Unix(), Nodes: nodes, Serial: terms.serial(oneTime),
	})
}

// Accept extends a chain that ends in an invitation with a certificate for member, signed by the
// invitation's key.
func (c *Chain) Accept(oneTime crypto.PrivKey, member peer.ID, now time.Time) (*Chain, error) {
	certs, err := c.certs()
	if err != nil {
		return nil, err
	}
	invite := certs[len(certs)-1]
	return c.extend(oneTime, Cert{
		Mesh: invite.Mesh, Subject: member, Roles: invite.Roles,
		NotBefore: now.Unix(), NotAfter: now.Add(MemberValidity).Unix(),
	})
}

// extend signs cert with key and returns a copy of the chain with cert appended.
func (c *Chain) extend(key crypto.PrivKey, cert Cert) (*Chain, error) {
	issuer, err := peer.IDFromPrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("signing a certificate: %w", err)
	}
	var serial [8]byte
	rand.Read(serial[:]) // never fails
	cert.Issuer = issuer
	cert.Serial = cmp.Or(cert.Serial, binary.BigEndian.Uint64(serial[:]))
	if err := cert.check(); err != nil {
		return nil, fmt.Errorf("signing a certificate: %w", err)
	}
	link, err := sign(domainCert, cert.encode(), key)
	if err != nil {
		return nil, err
	}
	return &Chain{Links: append(slices.Clone(c.Links), link)}, nil
}

// Verify checks that the chain makes subject a member of mesh at the time now, and returns its
// sorted roles. It returns ErrNotMember, ErrExpired or ErrWrongMesh otherwise. A shortened chain needs
// [Chain.VerifyBelow].
func (c *Chain) Verify(mesh, subject peer.ID, now time.Time) ([]string, error) {
	return c.VerifySeen(nil, mesh, subject, now)
}

// VerifySeen is like Verify but skips the signatures that seen has already verified.
func (c *Chain) VerifySeen(seen *Seen, mesh, subject peer.ID, now time.Time) ([]string, error) {
	return c.VerifyBelow(seen, nil, mesh, subject, now)
}

// verifyMember is like verify for a chain that must end in subject, and returns its roles.
func (c *Chain) verifyMember(seen *Seen, above *Cert, mesh, subject peer.ID, now time.Time) ([]string, error) {
	cert, err := c.verify(seen, above, mesh, now)
	if err != nil {
		return nil, err
	}
	if cert.Invite || cert.Subject != subject {
		return nil, fmt.Errorf("%w: the certificate was issued to another key", ErrNotMember)
	}
	return slices.Clone(cert.Roles), nil
}

// verify checks every link, of which the first must follow above, and returns the last certificate.
func (c *Chain) verify(seen *Seen, above *Cert, mesh peer.ID, now time.Time) (*Cert, error) {
	certs, err := c.certs()
	if err != nil {
		return nil, err
	}
	for i := range certs {
		cert := &certs[i]
		if cert.Mesh != mesh {
			return nil, fmt.Errorf("%w: %s", ErrWrongMesh, cert.Mesh)
		}
		if err := cert.follows(above); err != nil {
			return nil, err
		}
		if err := seen.verify(domainCert, c.signedLinks()[i], above.Subject); err != nil {
			return nil, fmt.Errorf("%w: certificate %d: %w", ErrNotMember, i, err)
		}
		if err := cert.inDate(now, i == len(certs)-1); err != nil {
			return nil, err
		}
		above = cert
	}
	return above, nil
}

// follows checks that the parent certificate may issue c.
func (c *Cert) follows(above *Cert) error {
	switch {
	case c.Issuer != above.Subject:
		return fmt.Errorf("%w: the chain is broken", ErrNotMember)
	case above.Invite && c.Invite:
		return fmt.Errorf("%w: an invitation cannot issue another invitation", ErrNotMember)
	case !above.Invite && !slices.Contains(above.Roles, RoleAdmin):
		return fmt.Errorf("%w: its issuer is not an admin", ErrNotMember)
	case above.Invite && c.NotBefore > above.NotAfter:
		return fmt.Errorf("%w: the invitation ended at %s", ErrExpired, date(above.NotAfter))
	case above.Invite && c.NotBefore < above.NotBefore-int64(ClockSkew/time.Second):
		return fmt.Errorf("%w: it is older than its invitation; check the clocks", ErrExpired)
	}
	for _, r := range c.Roles {
		if !slices.Contains(above.Roles, r) {
			return fmt.Errorf("%w: its issuer may not give the role %q", ErrNotMember, r)
		}
	}
	return nil
}

// inDate checks the certificate's validity period. A used invitation may have expired, because the
// certificate issued with it remains valid.
func (c *Cert) inDate(now time.Time, last bool) error {
	early := MaxClockError
	if c.Invite && last {
		early = ClockSkew // a slow clock would revive an expired token
	}
	if now.Add(early).Unix() < c.NotBefore {
		return fmt.Errorf("%w: begins only at %s; check this machine's clock", ErrExpired, date(c.NotBefore))
	}
	if (!c.Invite || last) && now.Unix() > c.end() {
		return fmt.Errorf("%w: ended at %s", ErrExpired, date(c.NotAfter))
	}
	return nil
}

// end returns the last second at which the certificate is valid, after all renewals. Renewal needs no
// new signature, so it cannot fail, and chains do not grow.
func (c *Cert) end() int64 {
	if !c.Invite && c.NotAfter-c.NotBefore == int64(MemberValidity/time.Second) {
		return Never().Unix()
	}
	return c.NotAfter
}

func date(unix int64) string { return time.Unix(unix, 0).UTC().Format(time.RFC3339) }

// check validates a certificate's fields.
func (c *Cert) check() error {
	longest := MemberValidity
	if c.Invite {
		longest = MaxInviteValidity
	}
	switch {
	case !validID(c.Mesh) || !validID(c.Subject) || !validID(c.Issuer):
		return fmt.Errorf("%w: a malformed peer ID", ErrNotMember)
	case !inRange(c.Nodes, 0, MaxInvited), c.Nodes > 0 && !c.Invite:
		return fmt.Errorf("%w: invalid node count %d", ErrNotMember, c.Nodes)
	case len(c.Roles) == 0 || !slices.Equal(c.Roles, sortedRoles(c.Roles)):
		return fmt.Errorf("%w: invalid roles %q", ErrNotMember, c.Roles)
	case c.NotBefore < 0 || c.NotAfter <= c.NotBefore || c.NotAfter-c.NotBefore > int64(longest/time.Second):
		return fmt.Errorf("%w: its dates are out of order or too far apart", ErrNotMember)
	}
	for _, r := range c.Roles {
		if !slices.Contains(AllRoles(), r) {
			return fmt.Errorf("%w: there is no role %q; the roles are %s", ErrNotMember, r, AllRoles())
		}
	}
	return nil
}

func validID(p peer.ID) bool { return len(p) <= maxPeerID && p.Validate() == nil }

// sortedRoles returns roles sorted and without duplicates.
func sortedRoles(roles []string) []string {
	out := slices.Clone(roles)
	slices.Sort(out)
	return slices.Compact(out)
}

// certs decodes and validates the chain's certificates. It returns at least one.
func (c *Chain) certs() ([]Cert, error) {
	if c == nil || len(c.Links) == 0 || len(c.Links) > MaxChain {
		return nil, fmt.Errorf("%w: no chain of 1 to %d certificates", ErrNotMember, MaxChain)
	}
	out := make([]Cert, len(c.signedLinks()))
	for i, link := range c.signedLinks() {
		if len(link.Body) > maxCertBody {
			return nil, fmt.Errorf("%w: certificate %d is too long", ErrNotMember, i)
		}
		if err := Decode(link.Body, &out[i]); err != nil {
			return nil, fmt.Errorf("%w: certificate %d: %w", ErrNotMember, i, err)
		}
		if err := out[i].check(); err != nil {
			return nil, fmt.Errorf("certificate %d: %w", i, err)
		}
	}
	return out, nil
}

// Mesh returns the mesh that the chain claims to belong to.
func (c *Chain) Mesh() (peer.ID, error) {
	certs, err := c.certs()
	if err != nil {
		return "", err
	}
	return certs[0].Mesh, nil
}

// Subject returns the peer or invitation key that the chain ends in.
func (c *Chain) Subject() (peer.ID, error) {
	certs, err := c.certs()
	if err != nil {
		return "", err
	}
	return certs[len(certs)-1].Subject, nil
}

// Inviter returns the member that invited the subject, or "" for the founder.
func (c *Chain) Inviter() peer.ID {
	certs, err := c.certs()
	if err != nil || len(certs) < 2 || !certs[len(certs)-2].Invite {
		return ""
	}
	return certs[len(certs)-2].Issuer
}

// OneTimeKeys maps each invitation key in the chain to the member that it admitted. Nodes use it to
// refuse a second user of a key, and every node that this user invited.
func (c *Chain) OneTimeKeys() map[peer.ID]peer.ID {
	out := map[peer.ID]peer.ID{}
	certs, _ := c.certs() // an invalid chain has none
	for i := 1; i < len(certs); i++ {
		if certs[i-1].Invite {
			out[certs[i-1].Subject] = certs[i].Subject
		}
	}
	return out
}

// Since returns the time at which the chain's newest certificate begins.
func (c *Chain) Since() time.Time {
	certs, _ := c.certs() // an invalid chain has none
	var since int64
	for _, cert := range certs {
		since = max(since, cert.NotBefore)
	}
	return time.Unix(since, 0)
}

// Until returns the time at which the membership expires. That is the earliest expiry of the
// chain's certificates, ignoring used invitations, or [Never] if they all renew themselves.
func (c *Chain) Until() time.Time {
	certs, err := c.certs()
	if err != nil {
		return time.Time{}
	}
	end := certs[len(certs)-1].end()
	for _, cert := range certs {
		if !cert.Invite {
			end = min(end, cert.end())
		}
	}
	return time.Unix(end, 0)
}

// Encode returns the chain's wire form.
func (c *Chain) Encode() []byte { return Encode(c) }

// DecodeChain reverses Encode. It accepts only the canonical encoding and otherwise returns
// ErrNotMember. It does not verify signatures.
func DecodeChain(b []byte) (*Chain, error) {
	var c Chain
	if len(b) > MaxChainBytes {
		return nil, fmt.Errorf("%w: a chain of %d bytes", ErrNotMember, len(b))
	}
	if err := Decode(b, &c); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotMember, err)
	}
	if _, err := c.certs(); err != nil {
		return nil, err
	}
	if !bytes.Equal(Encode(&c), b) {
		return nil, fmt.Errorf("%w: the chain is not in its canonical form", ErrNotMember)
	}
	return &c, nil
}
