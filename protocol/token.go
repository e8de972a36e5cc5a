package protocol

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
)

// ErrToken is returned for an invalid or truncated token.
var ErrToken = errors.New("not a valid token")

const maxAddrText = 256

// MaxTokenAddrs limits the addresses in a token.
const MaxTokenAddrs = 16

// Token admits as many nodes to a mesh as its invitation allows. It holds the mesh's addresses, a
// key that may sign the new nodes' certificates, and the chain that authorizes that key. It is a
// bearer credential.
type Token struct {
	_     struct{} `cbor:",toarray"`
	Mesh  peer.ID
	Addrs []string // of the inviter, each ending in /p2p/ID
	Seed  []byte   // of the one-time Ed25519 key
	Chain Chain    // ends in the invitation of that key
	// Region is the inviter's region, which the new node joins by default.
	Region string
}

// NewToken returns a token for one node, issued by admin, whose chain is given.
func NewToken(chain *Chain, admin crypto.PrivKey, addrs, roles []string, now, until time.Time) (*Token, error) {
	return NewTokenFor(1, chain, admin, addrs, roles, now, until)
}

// NewTokenFor is like NewToken for several nodes.
func NewTokenFor(nodes int, chain *Chain, admin crypto.PrivKey, addrs, roles []string, now, until time.Time) (*Token, error) {
	return Terms{}.NewToken(nodes, chain, admin, addrs, roles, now, until)
}

// NewToken is like NewTokenFor, for an invitation on these terms.
func (t Terms) NewToken(nodes int, chain *Chain, admin crypto.PrivKey, addrs, roles []string, now, until time.Time) (*Token, error) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, fmt.Errorf("creating a token: %w", err)
	}
	oneTime, err := oneTimeID(public)
	if err != nil {
		return nil, fmt.Errorf("creating a token: %w", err)
	}
	invited, err := chain.invite(admin, oneTime, t, nodes, roles, now, until)
	if err != nil {
		return nil, err
	}
	mesh, err := invited.Mesh()
	if err != nil {
		return nil, fmt.Errorf("creating a token: %w", err)
	}
	if len(addrs) > MaxTokenAddrs {
		addrs = addrs[:MaxTokenAddrs]
	}
	return &Token{Mesh: mesh, Addrs: addrs, Seed: private.Seed(), Chain: *invited, Region: DefaultRegion}, nil
}

// String encodes the token as a single word.
func (t *Token) String() string { return encodeTokenText(Encode(t)) }

// ParseToken reverses String, or returns ErrToken. It does not check expiry, which Redeem does.
func ParseToken(s string) (*Token, error) {
	b, err := decodeTokenText(s)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrToken, err)
	}
	var t Token
	if err := Decode(b, &t); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrToken, err)
	}
	if t.Region == "" { // an older release created it
		t.Region = DefaultRegion
		return &t, t.check(Encode(&t))
	}
	return &t, t.check(b)
}

// UnmarshalCBOR implements cbor.Unmarshaler. It also reads older tokens, which have no region.
func (t *Token) UnmarshalCBOR(b []byte) error {
	type plain Token
	return DecodeGrown(b, 4, 5, (*plain)(t))
}

// check validates a token's bounds and that its parts are consistent.
func (t *Token) check(b []byte) error {
	bounded := len(t.Seed) == ed25519.SeedSize && len(t.Addrs) <= MaxTokenAddrs
	if !bounded || !validID(t.Mesh) || !bytes.Equal(Encode(t), b) {
		return fmt.Errorf("%w: its parts are malformed", ErrToken)
	}
	if err := CheckRegion(t.Region); err != nil {
		return fmt.Errorf("%w: %w", ErrToken, err)
	}
	for _, a := range t.Addrs {
		if len(a) > maxAddrText {
			return fmt.Errorf("%w: an address of %d characters", ErrToken, len(a))
		}
	}
	certs, err := t.Chain.certs()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrToken, err)
	}
	last := certs[len(certs)-1]
	key, err := t.key()
	invitesKey := err == nil && last.Invite && last.Subject == key
	if !invitesKey || last.Mesh != t.Mesh {
		return fmt.Errorf("%w: its parts do not belong together", ErrToken)
	}
	return nil
}

// Redeem returns the chain that proves that member was invited. It returns ErrExpired if the token
// has expired, and ErrToken if it was never valid.
func (t *Token) Redeem(member peer.ID, now time.Time) (*Chain, error) {
	if _, err := t.Chain.verify(nil, t.Chain.presumedIssuer(t.Mesh), t.Mesh, now); err != nil {
		if errors.Is(err, ErrExpired) {
			return nil, fmt.Errorf("this token is %w; ask for a new one (meshnode invite)", err)
		}
		return nil, fmt.Errorf("%w: %w", ErrToken, err)
	}
	key, err := crypto.UnmarshalEd25519PrivateKey(ed25519.NewKeyFromSeed(t.Seed))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrToken, err)
	}
	chain, err := t.Chain.Accept(key, member, now)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrToken, err)
	}
	return chain, nil
}

// Until returns the time at which the token expires.
func (t *Token) Until() time.Time { return t.Chain.Until() }

func (t *Token) key() (peer.ID, error) {
	public := ed25519.NewKeyFromSeed(t.Seed).Public().(ed25519.PublicKey)
	return oneTimeID(public)
}

func oneTimeID(public ed25519.PublicKey) (peer.ID, error) {
	key, err := crypto.UnmarshalEd25519PublicKey(public)
	if err != nil {
		return "", err
	}
	return peer.IDFromPublicKey(key)
}

// TokenID returns the ID of a token's invitation. It reports false if the token is malformed.
func TokenID(token string) (peer.ID, bool) {
	t, err := ParseToken(token)
	if err != nil {
		return "", false
	}
	id, err := t.Chain.Subject()
	return id, err == nil
}
