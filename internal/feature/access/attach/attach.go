// Package attach leads into a running command: it dials the command's ports and starts sessions beside it.
//
// The node holds a [Task], and the child that runs the command has a [Server]. Each request has a socket of its
// own, whose other end the node passes to the child. The child answers with descriptors: a connection, or the
// pipes of a session. The socket then controls the session, and closing it hangs up. The node decides who may ask.
//
// Concurrency: all types are safe for concurrent use.
package attach

import (
	"errors"
	"os"
	"syscall"
	"time"
)

// PortVar holds the port on which a command should listen.
const PortVar = "PORT"

// MaxSessions limits the sessions of a command that run at once.
const MaxSessions = 64

// The errors of requests and sessions.
var (
	ErrNotListening = errors.New("the task does not listen on that port")
	ErrEnded        = errors.New("the task has ended")
	ErrUnsupported  = errors.New("the task's node does not support that")
	ErrNoShell      = errors.New("the task has no shell to attach to")
	ErrNotOpened    = errors.New("the shell has not started; only the meshnode shell that submitted the job can start it")
	ErrReplaced     = errors.New("another session has attached to the shell")
	ErrTooMany      = errors.New("the task has too many sessions; close one first")
)

// Config lets the node enter a command.
type Config struct {
	// Port is the job's port, or 0. If it is taken, the command gets another, to which Dial then leads.
	Port int
	// Offer, if set, is called whenever a command has started. It must not block.
	Offer func(*Task) `cbor:"-"`
	// FirstVisitWait and KeptFor default to the constants of package shellcmd.
	FirstVisitWait, KeptFor time.Duration
}

// Announce calls Offer with a task that receives files through connect until done is closed.
func (c *Config) Announce(connect func(*os.File) error, done <-chan struct{}) {
	if c.Offer != nil {
		c.Offer(&Task{connect: connect, done: done, dials: make(chan struct{}, maxPendingDials)})
	}
}

// AnnounceSimulated is like Announce for a command that has no process, and so cannot be entered.
func (c *Config) AnnounceSimulated(done <-chan struct{}) {
	if c.Offer != nil {
		refuse := func(*os.File) error { return errors.ErrUnsupported }
		c.Offer(&Task{connect: refuse, done: done, dials: make(chan struct{}, maxPendingDials), simulated: true})
	}
}

// Kind says what a session runs.
type Kind int

const (
	// Command runs Request.Command.
	Command Kind = iota
	// SFTP runs an SFTP server.
	SFTP
	// Shell attaches to the terminal of a command that has one; see KeptShell.
	Shell
)

// Request describes a session.
type Request struct {
	Kind Kind
	// Command is the text for bash, or for sh if there is no bash. If it is empty, that shell reads its input.
	Command  string
	Env      []string  // NAME=VALUE, in addition to the task's
	Terminal *Terminal // nil selects pipes
	// Opens lets a session of the kind Shell be the first visitor, which starts the shell.
	Opens bool
}

// Terminal describes the terminal of a visitor.
type Terminal struct {
	Term string // the value of TERM
	Size Size
}

// Size is the size of a terminal in characters.
type Size struct{ Rows, Cols uint16 }

// Exit is how the first process of a session has ended.
type Exit struct {
	Status int
	Signal syscall.Signal // if not 0, it was killed
}

// exitOf returns the status -1 for a nil state.
func exitOf(state *os.ProcessState) Exit {
	if state == nil {
		return Exit{Status: -1}
	}
	if status, _ := state.Sys().(syscall.WaitStatus); status.Signaled() {
		return Exit{Signal: status.Signal()}
	}
	return Exit{Status: state.ExitCode()}
}
