package task

import (
	"errors"

	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/protocol"
)

// A function that returns an error fails like a process that exits with status 1. These tell the two apart.
var (
	errReturned  = errors.New("a function returned an error")
	errOperation = errors.New("this node does not know an operation or its arguments")
)

// ErrPermanent marks an error of a function after which its task or its item is not tried again.
var ErrPermanent = errors.New("a permanent failure")

// classifyReturned returns the mark for the failure of a function that has returned err.
func classifyReturned(err error) error {
	if errors.Is(err, ops.ErrUnknown) || errors.Is(err, ops.ErrArguments) {
		return errOperation
	}
	return errReturned
}

// Cause classifies the failure.
func (f *Failed) Cause() protocol.Cause {
	switch {
	case errors.Is(f.cause, errOperation):
		return protocol.CauseOperation
	case f.Kind == protocol.FailExit && !errors.Is(f.cause, errReturned):
		return protocol.CauseExit
	}
	return protocol.CauseOther
}
