// Package cause names the reasons for errors that have a remedy of their own, so that a caller
// never has to recognize one by its text. They refine the errors of package api, which are public.
//
// The package is safe for concurrent use.
package cause

import "errors"

// The causes. Their texts are never shown; see Mark.
var (
	ErrNoSubmitRole     = errors.New("the node lacks the submit role")
	ErrNoSecret         = errors.New("the node has no such secret")
	ErrCompile          = errors.New("a Go program does not compile")
	ErrBadModule        = errors.New("a file is not a WASI program")
	ErrDirectoryCID     = errors.New("a CID names a folder instead of a file")
	ErrDrainInterrupted = errors.New("another request has taken over or canceled the drain")
	ErrNoMemberKnows    = errors.New("every member has answered that it does not know a job")
	ErrCutOff           = errors.New("the nodes that may know a job are out of reach")
)

// Mark returns an error with the text and the chain of err, which also matches the given cause. It
// returns nil if err is nil.
func Mark(err, cause error) error {
	if err == nil {
		return nil
	}
	return &marked{err, cause}
}

type marked struct {
	error
	cause error
}

func (e *marked) Unwrap() error        { return e.error }
func (e *marked) Is(target error) bool { return target == e.cause }

// Reword returns an error that has the given text and wraps err, which may be nil.
func Reword(err error, text string) error { return &reworded{text, err} }

type reworded struct {
	text string
	err  error
}

func (e *reworded) Error() string { return e.text }
func (e *reworded) Unwrap() error { return e.err }
