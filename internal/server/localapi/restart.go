package localapi

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/base/proc"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

// A node that restarts has no socket for a moment. It leaves a file with its process ID, so that its clients wait.

const (
	restartFile = "restarting"
	// maxRestart is how long a client waits for a node that restarts.
	maxRestart  = 2 * time.Minute
	restartPoll = 50 * time.Millisecond
)

// BeginRestart makes the clients of the node in dir wait until this process listens again.
func BeginRestart(dir string) error {
	return os.WriteFile(filepath.Join(dir, restartFile), []byte(strconv.Itoa(os.Getpid())), 0o600)
}

func endRestart(dir string) {
	_ = os.Remove(filepath.Join(dir, restartFile)) // it expires
}

func isRestarting(dir string) bool {
	path := filepath.Join(dir, restartFile)
	info, err := os.Stat(path)
	if err != nil || time.Since(info.ModTime()) > maxRestart {
		return false
	}
	text, _ := os.ReadFile(path) // without it, there is no process to wait for
	pid, _ := strconv.Atoi(string(text))
	return IsAlive(pid)
}

// IsAlive reports whether a process of this user exists and has not exited.
func IsAlive(pid int) bool {
	p, unknown := proc.Read(pid)
	hasExited := unknown == nil && p.Zombie && isOnlyThread(pid)
	return pid > 0 && syscall.Kill(pid, 0) == nil && !hasExited
}

// isOnlyThread reports whether a process's first thread is a zombie, and has no other. While another thread executes
// a program, the first is a zombie too.
func isOnlyThread(pid int) bool {
	threads, _ := proc.StatusField(pid, "Threads")
	again, _ := proc.Read(pid) // that thread may have taken its place
	return threads == 1 && again.Zombie
}

// AwaitRestart waits while the node in dir restarts, and reports whether it had to.
func AwaitRestart(ctx context.Context, dir string) (waited bool) {
	for isRestarting(dir) && lifetime.Sleep(ctx, restartPoll) {
		waited = true
	}
	return waited && ctx.Err() == nil
}

// throughRestarts calls call, and calls it again whenever a restart of the node has interrupted it.
func (c *Client) throughRestarts(ctx context.Context, call func() error) error {
	for {
		err := call()
		isLost := errors.Is(err, ErrGone) || errors.Is(err, route.ErrStopping)
		if !isLost || !AwaitRestart(ctx, c.dir) {
			return err
		}
	}
}
