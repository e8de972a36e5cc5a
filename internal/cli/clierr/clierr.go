// Package clierr defines the errors of the command line: usage errors, signals, and their exit statuses.
// Package cause attaches hints to errors.
//
// The errors are immutable and safe for concurrent use.
package clierr

import (
	"context"
	"errors"
	"syscall"

	"github.com/spf13/cobra"
)

// Exit statuses.
const (
	statusFailure = 1
	statusUsage   = 2
	StatusRemoved = 3   // the node was removed from its mesh, so restarting it cannot help
	StatusSignal  = 128 // plus the signal's number
)

// UsageError is an invalid command line.
type UsageError struct {
	err     error
	Command string
}

func (e *UsageError) Error() string { return e.err.Error() }
func (e *UsageError) Unwrap() error { return e.err }

// Usage marks err as a usage error of cmd. It returns nil if err is nil.
func Usage(cmd *cobra.Command, err error) error {
	if err == nil || errors.As(err, new(*UsageError)) {
		return err
	}
	return &UsageError{err, cmd.CommandPath()}
}

// SignalError is the signal that stopped a command.
type SignalError struct{ Signal syscall.Signal }

func (e *SignalError) Error() string {
	if e.Signal == syscall.SIGINT {
		return "interrupted"
	}
	return "stopped by signal: " + e.Signal.String()
}

// Is makes an interruption match context.Canceled.
func (e *SignalError) Is(target error) bool { return target == context.Canceled }

// PrintedError is an error that has already been printed. It only determines the exit status.
type PrintedError struct{ error }

func (e *PrintedError) Unwrap() error { return e.error }

// Printed marks err as printed, so that it only determines the exit status.
func Printed(err error) error { return &PrintedError{err} }

// StatusError is an error with its own exit status.
type StatusError struct {
	error
	status int
}

func (e *StatusError) Unwrap() error { return e.error }

// WithStatus gives err its own exit status.
func WithStatus(err error, status int) error { return &StatusError{err, status} }

// ExitStatus returns the exit status of a command that returned err.
func ExitStatus(err error) int {
	var signal *SignalError
	var own *StatusError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &own):
		return own.status
	case errors.As(err, &signal):
		return StatusSignal + int(signal.Signal)
	case errors.As(err, new(*UsageError)):
		return statusUsage
	}
	return statusFailure
}
