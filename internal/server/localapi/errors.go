package localapi

import (
	"errors"

	"github.com/meshnode/meshnode/internal/base/shellword"
)

var (
	// ErrGone means that the node exited or stopped responding during a call.
	ErrGone = errors.New("the node went away")
	// ErrForbidden means that the peer process belongs to another user.
	ErrForbidden = errors.New("the socket belongs to another user")
	// ErrNoEntry means that the user lacks permission to enter the node's directory.
	ErrNoEntry = errors.New("you may not enter the node's directory")
)

// NotRunningError is returned by Dial when no node serves the directory.
type NotRunningError struct{ Dir string }

func (e *NotRunningError) Error() string {
	return "no node is running in " + e.Dir + "; start one with: meshnode --dir " + shellword.Quote(e.Dir) + " start"
}
