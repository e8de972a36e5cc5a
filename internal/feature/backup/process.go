package backup

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

const (
	// writerName is the first argument of a writer. Its number changes with the messages, because a system without /proc
	// may run a newer program than the node's.
	writerName = "meshnode-backup-2"
	// The writer's descriptors. A program that embeds a node may print to its standard output before init runs.
	requestsFD, repliesFD = 3, 4
	// exitWait is how long the node waits for a writer to exit, and so to unlock the backup.
	exitWait = 2 * time.Second
)

// init turns the program into a writer if startWriter has started it.
func init() {
	if len(os.Args) != 4 || os.Args[0] != writerName {
		return
	}
	node := newClient(os.NewFile(requestsFD, "requests"), os.NewFile(repliesFD, "replies"))
	c := &copier{node: node, source: os.Args[1], database: os.Args[2]}
	err := c.run(os.Args[3])
	node.finish(newOutcome(c.total.Load(), c.copied.Load(), err))
	syscall.Exit(0) // unlike os.Exit, this does not pause under the race detector
}

// writerProcess is the node's handle of a writer. The node never kills it, which could interrupt the replacement of the
// database. A writer exits at the first request that fails.
type writerProcess struct {
	cmd               *exec.Cmd
	requests, replies *os.File
	exited            chan struct{}
}

// startWriter starts a writer that copies a node's directory and the database of its snapshot to target.
func startWriter(source, database, target string) (_ *writerProcess, err error) {
	program := "/proc/self/exe" // the running program, even after an upgrade has replaced its file
	if runtime.GOOS != "linux" {
		if program, err = os.Executable(); err != nil {
			return nil, err
		}
	}
	requests, theirRequests, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer theirRequests.Close()
	theirReplies, replies, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, requests.Close())
	}
	defer theirReplies.Close()

	w := &writerProcess{requests: requests, replies: replies, exited: make(chan struct{})}
	w.cmd = &exec.Cmd{
		Path: program, Args: []string{writerName, source, database, target},
		ExtraFiles:  []*os.File{theirRequests, theirReplies},
		SysProcAttr: &syscall.SysProcAttr{Setsid: true}, // out of the reach of Ctrl-C
	}
	if err := w.cmd.Start(); err != nil {
		w.hangUp()
		return nil, err
	}
	go func() {
		defer close(w.exited)
		_ = w.cmd.Wait() // the outcome comes through the pipe
	}()
	return w, nil
}

// hangUp makes the writer's requests fail, and interrupts the node's use of the pipes. It may be called more than once.
func (w *writerProcess) hangUp() {
	_ = w.requests.Close()
	_ = w.replies.Close()
}

// dismiss hangs up, and waits for the writer unless its disk holds it.
func (w *writerProcess) dismiss() {
	w.hangUp()
	lifetime.Within(exitWait, w.exited)
}

// failure explains an error of the pipes.
func (w *writerProcess) failure(err error) error {
	if !errors.Is(err, os.ErrClosed) && lifetime.Within(exitWait, w.exited) {
		return fmt.Errorf("the process that writes the backup has ended early (%s)", w.cmd.ProcessState)
	}
	return fmt.Errorf("talking to the process that writes the backup: %w", err)
}
