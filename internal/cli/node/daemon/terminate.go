package daemon

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/cli/node/config"
	"github.com/meshnode/meshnode/internal/server/localapi"
)

const (
	// exitPoll is how often Stop checks whether the process has exited.
	exitPoll = 20 * time.Millisecond
	// exitMargin is how much longer Stop waits than the node waits for itself.
	exitMargin = 10 * time.Second
)

// Stop sends SIGTERM to the node of home and waits until its process has exited. It returns the
// process's last description, and a *localapi.NotRunningError if no node runs there.
func Stop(ctx context.Context, home config.Home) (Process, error) {
	dir, err := home.Path()
	if err != nil {
		return Process{}, err
	}
	localapi.AwaitRestart(ctx, dir)
	p, err := Running(dir)
	if p == nil {
		return Process{}, whyNoProcess(home, dir, err)
	}
	if p.PID <= 0 {
		return *p, elsewhereError(dir, p)
	}
	f, err := os.Open(filepath.Join(dir, processFile))
	if err != nil {
		return *p, fmt.Errorf("finding the node's process: %w", err)
	}
	defer f.Close()
	running := func() (bool, error) {
		pid, held, err := lockHolder(f)
		return held && pid == p.PID, err
	}
	if err := terminate(*p, running); err != nil {
		return *p, fmt.Errorf("stopping process %d: %w", p.PID, err)
	}
	limit := max(p.StopTimeout, DefaultStopTimeout) + shutdownTimeout + exitMargin
	for began := time.Now(); time.Since(began) < limit; {
		if still, err := running(); !still {
			if last := readProcess(f); last.PID == p.PID { // a service manager may have started another
				p = &last
			}
			return *p, err
		}
		if !lifetime.Sleep(ctx, exitPoll) {
			return *p, cause.WithHint(context.Cause(ctx), "the node is still stopping; wait for it with: meshnode stop")
		}
	}
	return *p, cause.WithHint(fmt.Errorf("the node did not stop within %v", limit), fmt.Sprintf("kill it, which loses no data, with: kill -9 %d", p.PID))
}

// elsewhereError is the error for a process whose ID is unknown here.
func elsewhereError(dir string, p *Process) error {
	err := fmt.Errorf("the node in %s runs on another machine or in another container", dir)
	if host, _ := os.Hostname(); p.Host != "" && p.Host != host {
		err = fmt.Errorf("%w: %s", err, p.Host)
	}
	return cause.WithHint(err, "run this command there")
}

// terminate signals a node's process if running reports that it still holds its lock.
func terminate(p Process, running func() (bool, error)) error {
	// On Linux the handle refers to one process, even if its PID is reused after the check.
	handle, err := os.FindProcess(p.PID)
	if err != nil {
		return err
	}
	defer handle.Release()
	if still, err := running(); !still {
		return err
	}
	if !p.Stopping {
		err = handle.Signal(syscall.SIGTERM)
	}
	if err == nil {
		err = handle.Signal(syscall.SIGCONT) // it may be suspended
	}
	if errors.Is(err, os.ErrProcessDone) {
		return nil
	}
	return err
}

// whyNoProcess explains why a directory has no process to stop. The argument err is from Running.
func whyNoProcess(home config.Home, dir string, err error) error {
	c, dialErr := home.Dial()
	if dialErr != nil {
		return dialErr
	}
	defer c.Close()
	if err != nil {
		return err
	}
	return cause.WithHint(fmt.Errorf("the node in %s is part of another program, or was started by an earlier release", dir),
		"stop its process with Ctrl-C or SIGTERM")
}
