//go:build linux && (amd64 || arm64)

package sandbox

import (
	"errors"
	"fmt"
	"os"
	"os/exec"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/proc"
	"github.com/meshnode/meshnode/internal/feature/sandbox/rootfs"
)

// Join starts another process beside the command, which must have started. The same thread forks both, so they
// have one root directory, Landlock domain, filter and supervisor.
func (b *Box) Join(cmd *exec.Cmd) error { return b.onThread(cmd.Start) }

// onThread calls start on the confined thread.
func (b *Box) onThread(start func() error) error {
	started := make(chan error, 1)
	select {
	case b.joins <- func() { started <- start() }:
		return <-started
	case <-b.closed:
		return errors.New("the sandbox is closed")
	}
}

// serveJoins runs on the confined thread until Close.
func (b *Box) serveJoins() {
	for {
		select {
		case start := <-b.joins:
			start()
		case <-b.closed:
			return
		}
	}
}

// JoinPlaced starts cmd with the paths of the process pid, which StartPlaced has started with l and p. The
// command must have a SysProcAttr, and the directory and the environment that StartPlaced was given.
//
// A program with threads cannot enter a user namespace, so cmd only gets the root directory of the process.
func JoinPlaced(cmd *exec.Cmd, pid int, l *rootfs.Layout, p *rootfs.Placement) error {
	if len(p.Placed) == 0 {
		return cmd.Start()
	}
	root, err := os.OpenFile(proc.Path(pid, "root"), unix.O_PATH, 0)
	if err != nil {
		return fmt.Errorf("opening the task's root directory: %w", err)
	}
	defer root.Close()
	l.Adjust(p, &cmd.Dir, &cmd.Env)
	cmd.SysProcAttr.Chroot = fmt.Sprintf("/proc/self/fd/%d", root.Fd())
	if os.Geteuid() != 0 { // chroot takes a capability, which the program then lacks
		cmd.SysProcAttr.Cloneflags |= unix.CLONE_NEWUSER
		mapOwnIDs(cmd.SysProcAttr)
	}
	return cmd.Start()
}
