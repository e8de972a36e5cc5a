package people

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// domain keeps the signature of a statement from being valid for any other document.
	domain = "meshnode person 1\n"
	// maxBody bounds an encoded statement. Most have about 1 KiB.
	maxBody = protocol.MaxChainBytes + 16<<10
	// maxInherited bounds statement.Inherits.
	maxInherited = 256
	// firstSeq numbers a node's first request, which is the only one that a token can accept.
	firstSeq = 1
)

// statement is a request, an acceptance or a confirmation. Requests and confirmations are a node's claims.
type statement struct {
	Mesh peer.ID `cbor:"1,keyasint"`
	By   peer.ID `cbor:"2,keyasint"` // the signer
	// Chain is the signer's, so that a node of any region can verify the statement. Only its roles count here,
	// because any admin can issue another chain for the same node.
	Chain  []byte `cbor:"3,keyasint"`
	Person string `cbor:"4,keyasint"`
	// Seq numbers the requests of a node, of which the last counts. An acceptance and a confirmation repeat it.
	Seq uint64 `cbor:"5,keyasint"`

	// Accepts makes the statement an acceptance. It is a node, or the key of a token.
	Accepts peer.ID `cbor:"6,keyasint,omitempty"`
	// AsAdmin means that the person had no machine, so the accepted node becomes a root.
	AsAdmin bool `cbor:"7,keyasint,omitempty"`
	// Inherits then lists the roots of the person's earlier machines, sorted.
	Inherits []peer.ID `cbor:"8,keyasint,omitempty"`

	// Cites makes the statement a confirmation. It is the ID of an acceptance.
	Cites peer.ID `cbor:"9,keyasint,omitempty"`
}

// record is a statement whose signature and chain were verified.
type record struct {
	statement
	// id is the hash of the statement, in the form of a peer ID so that a removal can list it.
	id     peer.ID
	signed protocol.Signed
	signer auth.Signer // from Chain
}

func (r *record) hasRole(role string) bool { return slices.Contains(r.signer.Roles, role) }

func (s *statement) isAcceptance() bool { return s.Accepts != "" }

func (s *statement) isConfirmation() bool { return s.Cites != "" }

// compareClaims orders the claims of one node, the oldest first.
func compareClaims(a, b *record) int {
	step := func(r *record) int {
		if r.isConfirmation() {
			return 1
		}
		return 0
	}
	return cmp.Or(cmp.Compare(a.Seq, b.Seq), cmp.Compare(step(a), step(b)))
}

func idOf(s protocol.Signed) peer.ID { return hashID(s.Body) }

// hashID returns a hash in the form of a peer ID. It is that of no node, because nodes have Ed25519 keys.
func hashID(b []byte) peer.ID {
	sum := sha256.Sum256(b)
	return peer.ID(append([]byte{multihash.SHA2_256, sha256.Size}, sum[:]...))
}

func sign(s statement, key crypto.PrivKey) (*record, error) {
	body := protocol.Encode(s)
	sig, err := key.Sign(append([]byte(domain), body...))
	signed := protocol.Signed{Body: body, Sig: sig}
	return &record{statement: s, id: idOf(signed), signed: signed}, err
}

// open verifies the form and the signature of a statement, but not its chain.
func open(signed protocol.Signed, mesh peer.ID) (*record, error) {
	if len(signed.Body) > maxBody {
		return nil, fmt.Errorf("%w: a statement of %d bytes", protocol.ErrBounds, len(signed.Body))
	}
	r := &record{id: idOf(signed), signed: signed}
	if err := protocol.Decode(signed.Body, &r.statement); err != nil {
		return nil, err
	}
	if r.Mesh != mesh {
		return nil, protocol.ErrWrongMesh
	}
	if err := protocol.CheckPerson(r.Person); err != nil {
		return nil, err
	}
	if r.Seq < firstSeq || len(r.Inherits) > maxInherited {
		return nil, fmt.Errorf("%w: a malformed statement", protocol.ErrBounds)
	}

	key, err := r.By.ExtractPublicKey()
	if err != nil {
		return nil, err
	}
	if ok, err := key.Verify(append([]byte(domain), signed.Body...), signed.Sig); err != nil || !ok {
		return nil, errors.New("invalid signature")
	}
	return r, nil
}
