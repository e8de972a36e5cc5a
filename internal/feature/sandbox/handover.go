//go:build linux && (amd64 || arm64)

package sandbox

import (
	"os/exec"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"
)

// handover gives a command's directories to the user that its first process becomes, as with "exec gosu". It changes
// no modes, because those are returned. Other processes do not count: apt-get's also switch users, and git would then
// refuse the working directory to root.
type handover struct {
	paths []string // fixed before the command starts

	mu    sync.Mutex // held while the first process starts
	first int        // its ID
	user  int        // the owner of the paths
}

// HandOver names the entries of the command's directory that it must be able to write after it has dropped root.
// It must precede Start.
func (b *Box) HandOver(names []string) {
	paths := []string{b.home}
	for _, name := range names {
		paths = append(paths, filepath.Join(b.workDir, name))
	}
	b.handover.paths = paths
}

// start starts the command's first process.
func (h *handover) start(cmd *exec.Cmd) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := cmd.Start(); err != nil {
		return err
	}
	h.first = cmd.Process.Pid
	return nil
}

// follow acts on one of userCalls, if the first process changes its real user with it.
func (h *handover) follow(c *call) {
	user := c.int(0)
	if c.number == unix.SYS_SETFSUID || user <= 0 || user > lastID {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if caller, err := processOf(int(c.thread)); err == nil && caller == h.first && h.user == 0 {
		h.moveTo(user)
	}
}

// undo returns the paths to root, so that the directory can serve the next command.
func (h *handover) undo() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.user != 0 {
		h.moveTo(0)
	}
}

// moveTo skips the paths that the command has removed, replaced with links, or given to another user.
func (h *handover) moveTo(user int) {
	how := unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_SYMLINKS}
	for _, path := range h.paths {
		fd, err := unix.Openat2(unix.AT_FDCWD, path, &how)
		if err != nil {
			continue
		}
		var st unix.Stat_t
		if unix.Fstat(fd, &st) == nil && int(st.Uid) == h.user {
			_ = owner{user, unchanged}.give(target{fd: fd}) // a command that cannot write gets userHint
		}
		_ = unix.Close(fd)
	}
	h.user = user
}
