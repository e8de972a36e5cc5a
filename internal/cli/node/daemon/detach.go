package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/cli/clierr"
)

// A detached node is a second run of this program in its own session. Until it is ready it writes to
// the starting command's output, so the user sees the same banner, warnings and errors as in the
// foreground. It then switches to its log, and writes a byte to a pipe to say so.

const (
	// DefaultStartTimeout is how long a command waits for a node to become ready. Joining takes
	// seconds, but a large store can take longer to open.
	DefaultStartTimeout = 2 * time.Minute

	// detachedVariable tells the new process that readyFD is the pipe.
	detachedVariable = "MESHNODE_DETACHED"
	readyFD          = 3
)

// Detach runs this program with args in the background, and returns once its node is ready. The
// process reads stdin from its standard input, and prints its banner to stdout unless that is nil. If
// the node fails to start, it prints the reason itself, and the error has its exit status. If ctx is
// done or the timeout passes first, Detach stops the process.
func Detach(ctx context.Context, args []string, stdin string, stdout *os.File, timeout time.Duration) error {
	cmd, err := selfCommand(args...)
	if err != nil {
		return err
	}
	cmd.Stdin = strings.NewReader(stdin)
	if stdout != nil {
		cmd.Stdout = stdout
	}
	_, err = detach(ctx, cmd, timeout)
	return err
}

// selfCommand returns a command that runs this program in its own session.
func selfCommand(args ...string) (*exec.Cmd, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("starting the node in the background: %w", err)
	}
	cmd := exec.Command(self, args...)
	cmd.Env = append(os.Environ(), detachedVariable+"=1")
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	return cmd, nil
}

// detached is the process of a node that this process has started.
type detached struct {
	process *os.Process
	exited  chan error // receives the result of Wait
}

// await waits for the process to exit, and kills it after the timeout. It must be called at most once.
func (d *detached) await(timeout time.Duration) {
	kill := time.AfterFunc(timeout, func() { _ = d.process.Kill() })
	defer kill.Stop()
	<-d.exited
}

// detach starts cmd and waits until its node is ready. If it fails, the process has exited.
func detach(ctx context.Context, cmd *exec.Cmd, timeout time.Duration) (*detached, error) {
	ready, theirs, err := os.Pipe()
	if err == nil {
		defer ready.Close()
		cmd.ExtraFiles = []*os.File{theirs}
		err = cmd.Start()
		_ = theirs.Close() // nothing was written
	}
	if err != nil {
		return nil, fmt.Errorf("starting the node in the background: %w", err)
	}
	d := &detached{process: cmd.Process, exited: make(chan error, 1)}
	go func() { d.exited <- cmd.Wait() }()
	answer := make(chan error, 1)
	go func() {
		_, err := io.ReadFull(ready, make([]byte, 1))
		answer <- err
	}()
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, cause.WithHint(
		fmt.Errorf("the node was not ready within %v", timeout), "fix any problem reported above, or allow more time with --start-timeout"))
	defer cancel()
	select {
	case err := <-answer:
		if err == nil {
			return d, nil
		}
	case <-ctx.Done():
		_ = d.process.Signal(syscall.SIGTERM) // it may have exited already
		d.await(DefaultStopTimeout + shutdownTimeout)
		return nil, context.Cause(ctx)
	}
	err = <-d.exited
	var exit *exec.ExitError
	switch {
	case errors.As(err, &exit) && exit.Exited():
		return nil, clierr.Printed(clierr.WithStatus(err, exit.ExitCode()))
	case err != nil:
		return nil, fmt.Errorf("the node exited before it was ready: %w", err)
	}
	return nil, errors.New("the node was stopped before it was ready")
}

// ReadyPipe returns the value for Options.Ready if Detach started this process, and nil otherwise.
// It must be called once, before the process starts any other.
func ReadyPipe() *os.File {
	if os.Getenv(detachedVariable) == "" {
		return nil
	}
	_ = os.Unsetenv(detachedVariable) // cannot fail for a valid name
	syscall.CloseOnExec(readyFD)
	return os.NewFile(readyFD, "ready")
}
