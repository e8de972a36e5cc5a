package task

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/task/program"
	"github.com/meshnode/meshnode/internal/core/task/record"
	"github.com/meshnode/meshnode/internal/core/task/secret"
	"github.com/meshnode/meshnode/internal/core/task/shuffle"
	"github.com/meshnode/meshnode/protocol"
)

// Failed describes a task failure. Kind.Deterministic reports whether the task would fail the same
// way on another node.
type Failed struct {
	Kind protocol.FailKind
	Code int          // exit status, if Kind is FailExit
	Text string       // a one-line message that names the task
	Log  []byte       // the programs' log up to the failure
	Lost protocol.CID // the unreadable input, if Kind is FailInput
	// Memory, if Kind is FailHost, asks for another run that reserves this many bytes.
	Memory int64
	Item   *protocol.FailedItem // see BlameItem
	// Input and Reason are the parts of Text; see protocol.Failure. Only the Runner sets them.
	Input, Reason string
	Last          bool    // see protocol.Failure
	Permanent     bool    // see protocol.Failure
	Rank          peer.ID // see protocol.Failure
	Why           string  // see protocol.Failure
	// Delay, if not 0, is the time until protocol.Failure.NotBefore.
	Delay time.Duration

	cause error
}

func (f *Failed) Error() string { return f.Text }

// Unwrap returns the underlying error, if any.
func (f *Failed) Unwrap() error { return f.cause }

// Because sets the result of Unwrap, and returns f.
func (f *Failed) Because(err error) *Failed {
	f.cause = err
	return f
}

// Lost returns the failure for an unreadable input.
func Lost(c protocol.CID, cause error) error {
	return &Failed{
		Kind: protocol.FailInput, Lost: c, cause: cause,
		Text: fmt.Sprintf("input %s could not be read from any node: %v", c, cause),
	}
}

// failedIn converts an error from a program run into a Failed. Role identifies the program within
// the task.
func failedIn(role string, err error) *Failed {
	var failed *Failed
	var ran *program.Error
	switch {
	case errors.As(err, &failed):
		return failed // it already says what failed
	case errors.As(err, &ran):
		failed = &Failed{Kind: ran.Kind, Code: ran.Code, Text: ran.Text, Memory: ran.Memory, cause: err}
	case errors.Is(err, record.ErrTooLong), errors.Is(err, record.ErrMalformed):
		failed = &Failed{Kind: protocol.FailRecord, Text: "its output has an invalid record: " + err.Error(), cause: err}
	case errors.As(err, new(*secret.LeakError)):
		failed = &Failed{Kind: protocol.FailRecord, Text: err.Error(), cause: err}
	case errors.Is(err, shuffle.ErrOrder), errors.Is(err, shuffle.ErrPartition):
		failed = &Failed{Kind: protocol.FailRecord, cause: err, Text: fmt.Sprintf(
			"%v; a combiner must print the keys that it reads, and no others", err)}
	default:
		failed = &Failed{Kind: protocol.FailHost, Text: err.Error(), cause: err}
	}
	if role != "" {
		failed.Text = role + ": " + failed.Text
	}
	return failed
}

// oneLine converts text to a single line of valid UTF-8 that fits in a failure receipt.
func oneLine(text string) string {
	text = strings.Join(strings.Fields(strings.ToValidUTF8(text, "?")), " ")
	if len(text) > maxText {
		text = strings.ToValidUTF8(text[:maxText], "") + " ..."
	}
	return text
}

// maxText limits a failure's message. Details belong in the log.
const maxText = 2 << 10
