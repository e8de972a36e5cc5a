// Package mark holds the signed statements that members make about themselves, and that must outlast
// their absence: that a node is portable, that it has drained or restarts, and that its region ranks portable
// nodes last.
//
// A node signs a [Mark] only once it has something to state, so a mesh of stationary nodes has none. A
// [Set] keeps the newest one of each member on disk, and is safe for concurrent use.
package mark

import (
	"errors"
	"fmt"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Protocol carries marks between members. A node that lists it also ranks portable nodes last.
const Protocol = protocol.MarkProtocol

const (
	// domain keeps the signature of a mark from being valid for any other document.
	domain = "meshnode mark 1\n"
	// maxBody bounds an encoded mark, with room for further fields.
	maxBody = 384
)

// Mark is what a member states about itself. The zero value describes a member that has stated nothing.
type Mark struct {
	Mesh peer.ID `cbor:"1,keyasint"`
	Node peer.ID `cbor:"2,keyasint"` // the subject, and the signer
	// Version counts the node's statements. The highest one holds.
	Version uint64 `cbor:"3,keyasint"`
	Name    string `cbor:"4,keyasint,omitempty"`
	Region  string `cbor:"5,keyasint,omitempty"`
	// Portable means that the node may sleep or leave at any time.
	Portable bool `cbor:"6,keyasint,omitempty"`
	// Drained means that the node has handed over its data, and is not expected back once it has stopped.
	Drained bool `cbor:"7,keyasint,omitempty"`
	// RanksHolders means that the node's region has begun to rank portable nodes last as holders of data.
	RanksHolders bool `cbor:"8,keyasint,omitempty"`
	// Restart lasts until the node starts a process that it has not announced.
	Restart Restart `cbor:"9,keyasint,omitzero"`
}

// Restart announces a new process that adopts the node's scripts; see scheduler.Restart.
type Restart struct {
	Boot  uint64 `cbor:"1,keyasint"`
	Until int64  `cbor:"2,keyasint"` // the mesh's Unix time at which coordinators stop waiting
	Done  bool   `cbor:"3,keyasint,omitempty"`
}

// says reports whether a mark differs from having none.
func (m Mark) says() bool {
	return m != Mark{Mesh: m.Mesh, Node: m.Node, Version: m.Version, Name: m.Name, Region: m.Region}
}

func sign(m Mark, key crypto.PrivKey) (protocol.Signed, error) {
	body := protocol.Encode(m)
	sig, err := key.Sign(append([]byte(domain), body...))
	return protocol.Signed{Body: body, Sig: sig}, err
}

// decode returns the mark in s without verifying it.
func decode(s protocol.Signed) (m Mark, err error) {
	if len(s.Body) > maxBody {
		return m, fmt.Errorf("%w: a mark of %d bytes", protocol.ErrBounds, len(s.Body))
	}
	err = protocol.Decode(s.Body, &m)
	return m, err
}

// verify fails unless node has signed s.
func verify(s protocol.Signed, node peer.ID) error {
	key, err := node.ExtractPublicKey()
	if err != nil {
		return err
	}
	if ok, err := key.Verify(append([]byte(domain), s.Body...), s.Sig); err != nil || !ok {
		return errors.New("invalid signature")
	}
	return nil
}
