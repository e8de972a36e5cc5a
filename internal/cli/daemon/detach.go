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
	cmd, ready, err := startDetached(args, stdin, stdout)
	if err != nil {
		return fmt.Errorf("starting the node in the background: %w", err)
	}
	defer ready.Close()
	answer := make(chan error, 1)
	go func() {
		_, err := io.ReadFull(ready, make([]byte, 1))
		answer <- err
	}()
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, clierr.WithHint(
		fmt.Errorf("the node was not ready within %v", timeout), "fix any problem reported above, or allow more time with --start-timeout"))
	defer cancel()
	select {
	case err := <-answer:
		if err == nil {
			go func() { _ = cmd.Wait() }() // in case the node exits before this process does
			return nil
		}
	case <-ctx.Done():
		_ = cmd.Process.Signal(syscall.SIGTERM) // it may have exited already
		kill := time.AfterFunc(DefaultStopTimeout+shutdownTimeout, func() { _ = cmd.Process.Kill() })
		defer kill.Stop()
		_ = cmd.Wait()
		return context.Cause(ctx)
	}
	err = cmd.Wait()
	var exit *exec.ExitError
	switch {
	case errors.As(err, &exit) && exit.Exited():
		return clierr.Printed(clierr.WithStatus(err, exit.ExitCode()))
	case err != nil:
		return fmt.Errorf("the node exited before it was ready: %w", err)
	}
	return errors.New("the node was stopped before it was ready")
}

func startDetached(args []string, stdin string, stdout *os.File) (*exec.Cmd, *os.File, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, nil, err
	}
	ready, theirs, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	defer theirs.Close()
	cmd := exec.Command(self, args...)
	cmd.Env = append(os.Environ(), detachedVariable+"=1")
	cmd.Stdin, cmd.Stderr, cmd.ExtraFiles = strings.NewReader(stdin), os.Stderr, []*os.File{theirs}
	if stdout != nil {
		cmd.Stdout = stdout
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return nil, nil, errors.Join(err, ready.Close())
	}
	return cmd, ready, nil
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
