package consensus

import (
	"bytes"
	"errors"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Role is what a record does in the epoch of its Config.
type Role uint8

// The roles.
const (
	Voter     Role = iota
	Idle           // it has no value: it awaits an install or has retired, and redirects clients
	Tombstone      // it was deleted in this epoch, and redirects the clients of earlier ones
)

// Record is what a node stores about a register.
type Record struct {
	// Config is the newest epoch that the node knows. In epoch 0, it may lack the replicas until
	// a request has named them.
	Config Config
	Role   Role
	Seat   uint64
	// Ceiling exceeds the time of every promised ballot, and replaces the promise after a restart. Most
	// promises therefore need no write.
	Ceiling   int64
	Entry     []byte
	Value     []byte
	DeletedAt time.Time // of a Tombstone
}

// Next returns the Config of the seal that the record has accepted, or nil.
func (r *Record) Next() *Config { return successor(readEntry(r.Entry)) }

// untouched reports whether no move has reached the record, so that a release without epochs may use it.
func (r *Record) untouched() bool { return r.Config.Epoch == 0 && r.Role == Voter && r.Next() == nil }

// epochFormat starts the file of every record that is not untouched. No CBOR starts with this byte, so
// after a downgrade the node cannot read the file, and does not vote in an epoch that has ended.
const epochFormat = "\xff"

// file is the stored form of a Record. An untouched one has only the first five fields.
type file struct {
	Creator  peer.ID   `cbor:"1,keyasint"`
	Ceiling  int64     `cbor:"2,keyasint"`
	Entry    []byte    `cbor:"3,keyasint"`
	Value    []byte    `cbor:"4,keyasint"`
	Replicas []peer.ID `cbor:"5,keyasint,omitempty"`

	Config    *Config `cbor:"6,keyasint,omitempty"`
	Role      Role    `cbor:"7,keyasint,omitempty"`
	Seat      uint64  `cbor:"8,keyasint,omitempty"`
	DeletedAt int64   `cbor:"9,keyasint,omitempty"` // in seconds since 1970
}

// Encode returns the contents of the record's file.
func (r *Record) Encode() []byte {
	f := file{Creator: r.Config.Creator, Ceiling: r.Ceiling, Entry: r.Entry, Value: r.Value}
	if r.untouched() {
		f.Replicas = r.Config.Nodes()
		return protocol.Encode(f)
	}
	f.Config, f.Role, f.Seat = &r.Config, r.Role, r.Seat
	if r.Role == Tombstone {
		f.DeletedAt = r.DeletedAt.Unix()
	}
	return append([]byte(epochFormat), protocol.Encode(f)...)
}

// DecodeRecord reads the contents of a record's file.
func DecodeRecord(data []byte) (*Record, error) {
	data, hasEpoch := bytes.CutPrefix(data, []byte(epochFormat))
	var f file
	if err := protocol.DecodeMessageInto(data, &f); err != nil {
		return nil, err
	}
	r := &Record{Config: First(f.Creator, f.Replicas), Ceiling: f.Ceiling, Entry: f.Entry, Value: f.Value}
	if !hasEpoch {
		return r, nil
	}
	if f.Config == nil || !f.Config.bounded() || f.Role > Tombstone {
		return nil, errors.New("the record has no valid epoch")
	}
	r.Config, r.Role, r.Seat = *f.Config, f.Role, f.Seat
	r.DeletedAt = time.Unix(f.DeletedAt, 0)
	return r, nil
}
