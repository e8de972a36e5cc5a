package protocol

import (
	"cmp"
	"fmt"
)

// This file defines the messages with which a node asks another to serve pool calls, for which a
// caller is waiting. Each serving program has its own stream of PoolProtocol2 (see
// internal/core/pool/calls). Nothing is signed or stored, because the results are useless if the caller
// dies.

// MaxCall limits the payload of one pool call or its reply.
const MaxCall = 64 << 20

// MaxReply limits the reply of a Go function, which is sent in several parts.
const MaxReply int64 = 4 << 30

// Engage asks a node to start a program that serves pool calls.
type Engage struct {
	// Session distinguishes the sessions of one caller.
	Session uint64  `cbor:"1,keyasint"`
	Program Program `cbor:"2,keyasint"` // a command, with its files, or a function
	// Now starts the program even if no slot is free.
	Now bool `cbor:"3,keyasint,omitempty"`
	// Secrets become environment variables of a command. The stream is encrypted to the receiver.
	Secrets []Secret `cbor:"12,keyasint,omitempty"`
	// Reserve is what the program holds until it exits.
	Reserve Require `cbor:"11,keyasint,omitempty"`
	// Memory raises Reserve.Memory as far as the node allows; see Disengaged.Memory.
	Memory int64 `cbor:"17,keyasint,omitempty"`

	Confinement Confinement `cbor:"20,keyasint,omitzero"`
	// Urges means that the caller says which of its waiting workers may stop preemptible scripts. Otherwise all may.
	Urges bool `cbor:"130,keyasint,omitempty"`

	// Level is that of the caller. A worker of 0.6.0 needs it to send large replies.
	Level Level `cbor:"170,keyasint,omitempty"`
	// Depth is as in Origin. Family is the Session at the top of the calls that wait for these, which may be this one.
	Depth  int    `cbor:"171,keyasint,omitempty"`
	Family uint64 `cbor:"172,keyasint,omitempty"`
}

// Confinement is what a pool's workers need from a node's sandbox.
type Confinement struct {
	// Tenant is set if a confined command opened the session, and is the caller's name for that
	// command's submitter. The workers must then be confined too.
	Tenant  string `cbor:"1,keyasint,omitempty"`
	Network bool   `cbor:"2,keyasint,omitempty"`
}

// DecodeEngage decodes and validates an Engage from a peer.
func DecodeEngage(b []byte) (*Engage, error) {
	var e Engage
	if err := DecodeMessageInto(b, &e); err != nil {
		return nil, err
	}
	if e.Program.Kind != Exec && e.Program.Kind != Func {
		return nil, fmt.Errorf("%w: calls are answered by commands and functions, not by programs of kind %q", ErrBounds, e.Program.Kind)
	}
	if err := cmp.Or(e.Program.check(), e.Reserve.Check()); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBounds, err)
	}
	if !inRange(e.Depth, 0, MaxDepth) {
		return nil, fmt.Errorf("%w: a depth of %d", ErrBounds, e.Depth)
	}
	if err := CheckSecrets(e.Secrets); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBounds, err)
	}
	return &e, nil
}

// Check returns an error if the program is malformed or exceeds a limit.
func (p *Program) Check() error { return p.check() }

// Disengaged reports why a program stopped serving calls or could not start.
type Disengaged struct {
	Text string `cbor:"1,keyasint"`
	Log  []byte `cbor:"2,keyasint,omitempty"` // the tail of its standard error
	// Refused means that the node will not run the program, so retrying is pointless.
	Refused bool `cbor:"3,keyasint,omitempty"`
	Status  int  `cbor:"4,keyasint,omitempty"` // the exit status, or the negated number of the fatal signal
	// Preempted means that the node ended the program to free its resources. Its calls are not at
	// fault. If Memory is set, the caller's next programs should reserve that many bytes.
	Preempted bool  `cbor:"11,keyasint,omitempty"`
	Memory    int64 `cbor:"12,keyasint,omitempty"`
}

// DecodeDisengaged decodes and validates a Disengaged from a peer.
func DecodeDisengaged(b []byte) (*Disengaged, error) {
	var d Disengaged
	if err := DecodeMessageInto(b, &d); err != nil {
		return nil, err
	}
	if len(d.Text) > MaxText || len(d.Log) > MaxTail {
		return nil, fmt.Errorf("%w: the exit report is too long", ErrBounds)
	}
	return &d, nil
}
