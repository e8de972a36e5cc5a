// Package dag decodes the links of dag-pb and dag-cbor blocks and walks the DAGs that they form.
// It defines the block interfaces on which storage and the other packages under ipld are built.
//
// Blocks may come from a hostile peer, so decoders allocate only in proportion to their input.
// This package and package unixfs therefore have their own decoders, with named bounds, instead of boxo's.
// The package has no shared state and starts no goroutines.
package dag

import (
	"context"
	"errors"

	"github.com/meshnode/meshnode/protocol"
)

// Errors of a Getter and of a Putter.
var (
	ErrNotFound = errors.New("not in this store")
	ErrMismatch = errors.New("the data does not match the CID")
)

// Getter returns blocks by CID. The result has been verified and must not be modified.
type Getter interface {
	Get(ctx context.Context, c protocol.CID) ([]byte, error)
}

// Putter stores a block if data matches c. Put must not retain data.
type Putter interface {
	Put(ctx context.Context, c protocol.CID, data []byte) error
}

// Adder stores a block and returns its CID. Add must not retain data.
type Adder interface {
	Add(ctx context.Context, codec uint64, data []byte) (protocol.CID, error)
}

// selfAdder is a Putter that is also an Adder. Its method Adder returns its receiver, which reveals a type
// that embeds it and overrides Put.
type selfAdder interface {
	Adder
	Adder() Putter
}

// AdderFor returns an Adder that stores its blocks in p. It hashes each block only once if p can add blocks.
func AdderFor(p Putter) Adder {
	if a, ok := p.(selfAdder); ok && a.Adder() == p {
		return a
	}
	return putterAdder{p}
}

type putterAdder struct{ p Putter }

func (a putterAdder) Add(ctx context.Context, codec uint64, data []byte) (protocol.CID, error) {
	c := protocol.NewCID(codec, data)
	if err := a.p.Put(ctx, c, data); err != nil {
		return "", err
	}
	return c, nil
}

// Discard is a Putter that stores nothing, for computing CIDs.
var Discard Putter = discard{}

type discard struct{}

func (discard) Put(context.Context, protocol.CID, []byte) error { return nil }
