package rpc

import (
	"cmp"
	"errors"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
)

// refusal is an error with the cause under which it is counted.
type refusal struct {
	cause api.Refusal
	err   error
}

func (r *refusal) Error() string { return r.err.Error() }
func (r *refusal) Unwrap() error { return r.err }

// WithCause attaches a cause to err, unless it already has one. The innermost cause is the most
// specific.
func WithCause(cause api.Refusal, err error) error {
	if known := (*refusal)(nil); err == nil || errors.As(err, &known) {
		return err
	}
	return &refusal{cause, err}
}

// CauseOf returns the cause of a rejection. It returns "" for a local failure, such as a full disk.
func CauseOf(err error) api.Refusal {
	known := (*refusal)(nil)
	switch {
	case errors.As(err, &known):
		return known.cause
	case errors.Is(err, protocol.ErrBounds), errors.Is(err, protocol.ErrTooLarge):
		return api.RefusedBounds
	case errors.Is(err, protocol.ErrReceipt):
		return api.RefusedSignature
	case errors.Is(err, protocol.ErrManifest):
		return api.RefusedMalformed
	}
	return ""
}

// badFrame returns the cause for a frame that failed to decode.
func badFrame(err error) api.Refusal { return cmp.Or(CauseOf(err), api.RefusedMalformed) }
