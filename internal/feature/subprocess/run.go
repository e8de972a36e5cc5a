package subprocess

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/meshnode/meshnode/internal/core/task/handover"
	"github.com/meshnode/meshnode/internal/core/task/program"
	"github.com/meshnode/meshnode/internal/core/task/resource"
	"github.com/meshnode/meshnode/protocol"
)

// ErrClosed is returned by Run after the pool is closed.
var ErrClosed = errors.New("the subprocess pool is closed")

// Limits bound one run. A field that is zero or negative selects its default: 1 GiB of memory, 1
// MiB of log, 4 GiB of output and one hour. For a module, memory is the exact size of its linear
// memory. For a command, it is the resident memory of all its processes, sampled every 100 ms, with
// shared pages divided among their users.
type Limits = protocol.Limits

// Run is one run of a program. Whatever applies to only one kind of task belongs to its Program.
type Run struct {
	Program Program
	Limits  Limits
	Share   resource.Share // the run's claim on the node's memory
	Env     []string       // NAME=VALUE; for a command, these add to or override the defaults

	In  io.Reader // standard input; nil is empty
	Out io.Writer // standard output; nil discards
	Err io.Writer // if set, receives all of standard error as it is written
	// Redact lists values to remove from standard error, and from a script's standard output.
	Redact []string
	// RawErr, if set, receives standard error before Redact applies. Its errors are ignored.
	RawErr io.Writer

	// Immediate starts the program without waiting for one of Config.Size turns. It is for long runs
	// whose number the caller limits, such as workers.
	Immediate bool
	// Yielded, if not nil, is canceled when the program gives up its turn and keeps running.
	Yielded context.Context
	// Abort, if set, ends the grace period of a stopped program when it is closed.
	Abort <-chan struct{}
	// Started, if set, is called with the task's directory, which may not exist yet.
	Started func(dir string)
	// Hosted, if set, is called when the program starts, with the ID of the child that runs it.
	Hosted func(pid int)
	// Mounted, if set, is called before the program starts, if it has mounts. The function save saves the files that
	// are open in them, and stops the program if that fails. After the program's exit, it reports whether all was saved.
	Mounted func(save func() error)
	// Ended, if set, is called when the program has exited. Run then waits for any Read of In that
	// is in progress, so Ended must unblock a Read that depends on the program.
	Ended func()
	// Handover, if set, lets the program outlast a restart of the node. Such a program must need nothing of its parent
	// but Plan.OnEvent and Plan.OnListen, and must send an event once it has no more use for the files of its run.
	Handover *handover.Run

	suspension *suspension // set by StartWorker
}

// Runner runs a program. It is [Pool.Run], or a function that adjusts r and then calls that.
type Runner func(ctx context.Context, r Run) (Report, error)

// Report describes a run, whether or not it succeeded.
type Report struct {
	// Log is standard error. If it exceeded Limits.Log, it has the head and the tail, separated by
	// a line with the number of bytes omitted.
	Log        []byte
	Took       time.Duration // run time, excluding loading
	PeakMemory int64         // bytes; for a command, the largest sample
	CPUTime    time.Duration // of shellcmd commands and the processes that they waited for
	// Commands counts the shellcmd commands whose reports are whole, even in a run that was stopped.
	Commands int
	// FailedCommands counts the shellcmd commands that failed. They do not fail the run.
	FailedCommands int
	// FailedStatus is the exit status of the first of those.
	FailedStatus int
	// Reason is the Outcome.Reason of the first of those that has one, such as a limit that it has reached.
	Reason string
	// UsedNode means that a confined command may have connected to one of the sockets of its policy.
	UsedNode bool
}

// Error is the failure of a run.
type Error = program.Error

// Errorf returns an error of the given kind.
func Errorf(kind protocol.FailKind, format string, args ...any) *Error {
	return &Error{Kind: kind, Text: fmt.Sprintf(format, args...)}
}

// shortageError returns the error of a run that needs more memory.
func shortageError(s *resource.Shortage) *Error {
	if s.Next == 0 {
		return &Error{Kind: protocol.FailMemory, Text: s.Text}
	}
	return &Error{Kind: protocol.FailHost, Text: s.Text, Memory: s.Next}
}
