//go:build linux && (amd64 || arm64)

package sandbox

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

// Box is the sandbox of one command.
type Box struct {
	policy         *Policy
	home, tmp, shm string
	own            []string // the command's directories
	writable       []string // own, and the paths in the policy
	rules          ruleset
	supervisor     *supervisor   // nil until Start
	closed         chan struct{} // closed by Close
}

// Open prepares a sandbox for a command that runs in folder, which must exist. The caller must call
// Close once the command's processes have exited.
func Open(p *Policy, folder string) (*Box, error) {
	// The thread that starts the command is in the command's Landlock domain, and shares its memory
	// with the rest of this process. This keeps the command from reading or writing that memory.
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return nil, fmt.Errorf("protecting the helper's memory: %w", err)
	}
	folder, err := Resolve(folder)
	if err != nil {
		return nil, err
	}
	private := PrivateDir(folder)
	b := &Box{
		policy: p, closed: make(chan struct{}),
		home: HomeDir(folder), tmp: filepath.Join(private, "tmp"), shm: filepath.Join(private, "shm"),
	}
	for _, dir := range []string{private, b.home, b.tmp} {
		if err := os.Mkdir(dir, 0o700); err != nil {
			return nil, err
		}
	}
	b.own = []string{folder, b.home, b.tmp}
	b.writable = slices.Concat(p.Write, b.own)
	if b.rules, err = newRuleset(p, b.writable); err != nil {
		return nil, err
	}
	return b, nil
}

// Env returns the variables that tell the command about its sandbox.
func (b *Box) Env() []string { return []string{Var + "=1", "HOME=" + b.home, "TMPDIR=" + b.tmp} }

// Start starts cmd in the sandbox. It may be called once. The thread that starts cmd lives until
// Close, so cmd may use a parent-death signal.
func (b *Box) Start(cmd *exec.Cmd) error {
	started := make(chan error, 1)
	onOwnThread(func() {
		listener, err := confineThread(b.rules, b.policy)
		if err == nil {
			b.supervisor = supervise(listener, b)
			err = cmd.Start()
		}
		started <- err
		<-b.closed
	})
	return <-started
}

// Do calls f with the command's access to files, so that f can safely follow the command's symbolic
// links. Goroutines that f starts are not restricted.
func (b *Box) Do(f func() error) error {
	done := make(chan error, 1)
	onOwnThread(func() {
		err := restrictThread(b.rules)
		if err == nil {
			err = f()
		}
		done <- err
	})
	return <-done
}

// NetworkDenied reports whether the command tried to use the network without permission.
func (b *Box) NetworkDenied() bool { return b.supervisor != nil && b.supervisor.networkDenied.Load() }

// Close releases the sandbox. Any process that remains stays confined.
func (b *Box) Close() {
	close(b.closed)
	if b.supervisor != nil {
		b.supervisor.close()
	}
	b.rules.close()
}
