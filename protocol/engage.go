package protocol

import "fmt"

// What a node says to another one that is to answer calls, work that somebody waits for:
// on a stream of PoolProtocol for each program that answers them, in frames (see
// internal/job/calls). Nothing of it is signed, or kept: if the caller dies, nobody wants the
// answers.

// MaxCall bounds what one call, or its reply, carries.
const MaxCall = 64 << 20

// Engage asks for a program that answers calls.
type Engage struct {
	// Session tells what one caller has open from each other.
	Session uint64  `cbor:"1,keyasint"`
	Program Program `cbor:"2,keyasint"` // a command, with its files, or a function
	// Now says that it is to begin whether a slot is free or not.
	Now bool `cbor:"3,keyasint,omitempty"`
}

// DecodeEngage reads and checks what a peer sent.
func DecodeEngage(b []byte) (*Engage, error) {
	var e Engage
	if err := decodeMessage(b, &e); err != nil {
		return nil, err
	}
	if e.Program.Kind != Exec && e.Program.Kind != Func {
		return nil, fmt.Errorf("%w: calls are answered by commands and functions, not by programs of kind %q", ErrBounds, e.Program.Kind)
	}
	if err := e.Program.check(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBounds, err)
	}
	return &e, nil
}

// Check holds a program to be well formed and bounded.
func (p *Program) Check() error { return p.check() }

// Disengaged says why a program answers no more calls, or why there is none.
type Disengaged struct {
	Text string `cbor:"1,keyasint"`
	Log  []byte `cbor:"2,keyasint,omitempty"` // the end of what it said on standard error
	// Refused says that the node will not run it, whoever asks again.
	Refused bool `cbor:"3,keyasint,omitempty"`
	Status  int  `cbor:"4,keyasint,omitempty"` // with which it exited, or less 0 the signal that ended it
}

// DecodeDisengaged reads and checks what a peer sent.
func DecodeDisengaged(b []byte) (*Disengaged, error) {
	var d Disengaged
	if err := decodeMessage(b, &d); err != nil {
		return nil, err
	}
	if len(d.Text) > MaxText || len(d.Log) > MaxTail {
		return nil, fmt.Errorf("%w: why a program has ended", ErrBounds)
	}
	return &d, nil
}
