package events

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/stream"
)

const (
	shell = "/bin/sh"
	// maxStderr bounds the standard error that is kept of a command.
	maxStderr = 512
	// pipeWait is how long the children of a command that has exited may keep its standard error open.
	pipeWait = 500 * time.Millisecond
)

// runCommand runs a shell command in a node's directory, with an event on its standard input. No part of the event
// reaches its text or its variables. Its process group is killed when it exits, ctx is done or this process dies.
func runCommand(ctx context.Context, command, dir string, event api.MeshEvent) error {
	line, err := json.Marshal(event)
	if err != nil {
		return err
	}
	group, kill, err := newProcessGroup()
	if err != nil {
		return err
	}
	defer kill()

	stderr := stream.NewHeadTail(maxStderr)
	cmd := exec.CommandContext(ctx, shell, "-c", command)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "MESHNODE_DIR="+dir)
	cmd.Stdin = bytes.NewReader(append(line, '\n'))
	cmd.Stderr = stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: group}
	cmd.Cancel = func() error { return syscall.Kill(-group, syscall.SIGKILL) }
	cmd.WaitDelay = pipeWait

	err = cmd.Run()
	if err == nil || errors.Is(err, exec.ErrWaitDelay) {
		return nil
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("killed after %s", commandTimeout)
	}
	if text := bytes.TrimSpace(stderr.Bytes()); len(text) > 0 {
		return fmt.Errorf("%w: %q", err, text)
	}
	return err
}

// newProcessGroup starts the leader of a new group. It keeps the group's ID from being reused, and kills the group
// if this process dies, which closes its input.
func newProcessGroup() (id int, kill func(), err error) {
	leader := exec.Command(shell, "-c", "read -r line; kill -s KILL 0")
	leader.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if _, err := leader.StdinPipe(); err != nil { // Wait closes it
		return 0, nil, err
	}
	if err := leader.Start(); err != nil {
		return 0, nil, err
	}
	id = leader.Process.Pid
	return id, func() {
		_ = syscall.Kill(-id, syscall.SIGKILL) // the group may be dead already
		_ = leader.Wait()                      // it reports the signal
	}, nil
}
