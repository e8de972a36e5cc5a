package subprocess

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/meshnode/meshnode/internal/exec/sandbox"
	"github.com/meshnode/meshnode/protocol"
)

// ErrClosed is returned by Run after the pool is closed.
var ErrClosed = errors.New("the subprocess pool is closed")

// maxCommand limits a command's length. One argument of a process can have 128 KiB.
const maxCommand = 64 << 10

// MaxBatch limits Run.Batch.
const MaxBatch = 16 << 10

// Program is what a task runs.
type Program struct {
	Kind    protocol.ProgramKind // Wasm or Exec
	Module  string               // Wasm: path of a local, trusted .wasm file
	Command string               // Exec: for sh -c
	// Errands, for Exec, means that the input is a sequence of shellcmd commands, the output their reports,
	// and Command a label. The name is released, because the API of package node reaches this type.
	Errands bool
	Files   []File // copied into the task's directory
	InPath  bool   // Exec: the task's directory comes first in PATH
	// Linger is how long a command's background processes may keep printing after the command
	// exits. After that, an Exec program fails, whereas a shellcmd report just ends. If Linger is
	// zero, they are killed immediately.
	Linger time.Duration
	// Stopped is how long a process of an Exec program may stay stopped by a signal before the
	// program is killed. It applies on Linux only, and 0 means no limit.
	Stopped time.Duration
}

// File is a file that is shipped with a program.
type File struct {
	Name string // a base name
	Path string // the local path of its content
	Exec bool   // has the executable bit
}

// Limits bound one run. A field that is zero or negative selects its default: 1 GiB of memory, 1
// MiB of log, 4 GiB of output and one hour. For a module, memory is the exact size of its linear
// memory. For a command, it is the resident memory of all its processes, sampled every 100 ms, with
// shared pages divided among their users.
type Limits = protocol.Limits

// Run is one run of a program.
type Run struct {
	Program Program
	Limits  Limits
	Seed    [32]byte  // seeds a module's random source
	Env     []string  // NAME=VALUE; for a command, these add to or override the defaults
	Slots   int       // slots that the task occupies, and its default number of threads; 0 means one
	In      io.Reader // standard input; nil is empty
	Out     io.Writer // standard output; nil discards
	Err     io.Writer // if set, receives all of standard error as it is written
	// Batch, if not empty, is the whole input of a program that runs shellcmd commands, and In is
	// not read. It has at most MaxBatch bytes, and reaches the child in one message with the program.
	Batch []byte
	// Redact lists values to remove from standard error, and from a script's standard output.
	Redact []string
	// RawErr, if set, receives standard error before Redact applies. Its errors are ignored.
	RawErr io.Writer
	// GPUs lists the IDs of the devices that are reserved for a command. Env selects them.
	GPUs  []string
	Share Share // the run's claim on the node's memory
	Disk  int64 // limits the bytes in a command's directory; 0 means half of the free space
	// ScriptDir, if set, makes commands run as scripts, which have a checkpoint. The log of shellcmd
	// commands then includes their standard output. It is the absolute directory of a workspace.Source
	// with what earlier runs saved, whose files are moved into the task's directory.
	ScriptDir string
	Script    ScriptObserver // may be nil
	// FileSet and After, if set, are such directories too. They hold the files that a job's
	// commands share, and those that the jobs before it returned.
	FileSet, After string
	// Owner, if set, lets runs with the same owner reuse each other's untouched files. The content at the
	// paths of their files must then never change.
	Owner     string
	Leftovers Leftovers
	// Abort, if set, ends the grace period of a stopped command when it is closed.
	Abort <-chan struct{}
	// Started, if set, is called with a command's directory, which may not exist yet.
	Started func(dir string)
	// Ended, if set, is called when the program has exited. Run then waits for any Read of In that
	// is in progress, so Ended must unblock a Read that depends on the program.
	Ended func()
	// Immediate starts the program without waiting for one of Config.Size turns. It is for long runs
	// whose number the caller limits, such as workers.
	Immediate bool
	// Yielded, if not nil, is canceled when the program gives up its turn and keeps running.
	Yielded context.Context
	// Sandbox, if set, confines a command. If it cannot be applied, the command does not start.
	Sandbox *sandbox.Policy
}

// Leftovers asks to keep the files that a shellcmd command wrote and did not return.
type Leftovers struct {
	Path  string // gets a report with them, if there are any; "" keeps nothing
	Limit int64  // of their total size
}

// filesKey identifies the files that the run may share with others. It is "" if the run shares no files.
func (r *Run) filesKey() string {
	if r.Owner == "" || len(r.Program.Files) == 0 && r.FileSet == "" && r.After == "" {
		return ""
	}
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q %q %q %#v", r.Owner, r.FileSet, r.After, r.Program.Files)))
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
	// FailedCommands counts the shellcmd commands that failed. They do not fail the run.
	FailedCommands int
	// UsedNode means that a confined command may have connected to one of the sockets of its policy.
	UsedNode bool
}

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

func failure(kind protocol.FailKind, format string, args ...any) *Error {
	return &Error{Kind: kind, Text: fmt.Sprintf(format, args...)}
}

// WithDefaults returns l with the defaults in place of its unset fields.
func WithDefaults(l Limits) Limits {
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

func (p Program) check() error {
	switch {
	case p.Kind == protocol.Wasm && p.Module != "":
	case p.Kind == protocol.Exec && p.Command != "":
	default:
		return failure(protocol.FailHost, "a program of kind %q without content cannot run in a subprocess", p.Kind)
	}
	if len(p.Command) > maxCommand {
		return failure(protocol.FailLoad, "the command has %d bytes, at most %d are allowed: ship a script with it instead", len(p.Command), maxCommand)
	}
	if len(p.Files) > protocol.MaxFiles {
		return failure(protocol.FailHost, "the program has %d files, but the limit is %d", len(p.Files), protocol.MaxFiles)
	}
	for _, f := range p.Files {
		if !baseName(f.Name) {
			return failure(protocol.FailHost, "invalid file name %q for the task's directory", f.Name)
		}
	}
	return nil
}

// baseName reports whether name is a valid file name without a directory.
func baseName(name string) bool {
	return name != "" && name != "." && name != ".." && len(name) <= 255 && !strings.ContainsAny(name, "/\x00")
}
