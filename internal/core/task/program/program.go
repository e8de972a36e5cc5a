// Package program defines what the programs of tasks share, whether they run in the node's process or in another.
package program

import (
	"context"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// Error describes a program's failure.
type Error struct {
	Kind protocol.FailKind
	Code int // the exit status, if Kind is FailExit
	// Signal is the signal that killed a command, if Kind is FailTrap.
	Signal int
	Text   string // a one-line message
	// Memory, if Kind is FailHost, asks for another run that reserves this many bytes.
	Memory int64
	// Reported means that a worker sent the failure, so it says nothing about how its process exited.
	Reported bool
}

func (e *Error) Error() string { return e.Text }

// WithDefaults returns l with the defaults in place of its unset fields.
func WithDefaults(l protocol.Limits) protocol.Limits {
	set := func(field *int64, value int64) {
		if *field <= 0 {
			*field = value
		}
	}
	set(&l.Memory, 1<<30)
	set(&l.Log, 1<<20)
	set(&l.Output, 4<<30)
	set((*int64)(&l.Timeout), int64(time.Hour))
	return l
}

// Flush waits until the run's writers have received what its program had printed before the call.
//
// Calls must not overlap, and none may follow an error. A program that has exited does not answer, so a call then
// fails when ctx or the run ends.
type Flush func(ctx context.Context) (Flushed, error)

// Flushed describes the output that has arrived by the end of a Flush.
type Flushed struct {
	Whole bool // the handler has withheld none of it
	// Direct means that no process of the program passes on another's output, as tee does. All output that
	// arrives later was then printed later. It is false if the system cannot tell.
	Direct bool
}
