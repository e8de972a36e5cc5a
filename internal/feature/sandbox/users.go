//go:build linux && (amd64 || arm64)

package sandbox

import (
	"cmp"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// Entry points and package managers that start as root expect to become other users, and to give files to them.
// A node that root runs therefore maps further IDs for commands in images.
//
// User and group 0 stay the node's, so that its files and the owner's need no translation on any file system. The
// others stand for IDs that no account of the machine has. A capability applies only to files whose user and group
// are both mapped, so it gives no access to those of the machine's other users.

const (
	// lastID is the highest user and group that a command can have.
	lastID = 65535
	// idOffset leads from those to the machine's. It is above the ranges that useradd and systemd give to containers.
	idOffset = 2_100_000_000

	// userCapabilities let root become the other users, and manage their files and processes. The supervisor
	// changes owners, but programs look for CAP_CHOWN before they try.
	userCapabilities = 1<<unix.CAP_SETUID | 1<<unix.CAP_SETGID | 1<<unix.CAP_KILL | 1<<unix.CAP_CHOWN | fileCapabilities
	// fileCapabilities let a process read and remove the files of other users.
	fileCapabilities = 1<<unix.CAP_DAC_OVERRIDE | 1<<unix.CAP_FOWNER
)

// capabilities returns those that the command has in its user namespace.
func (p *Policy) capabilities() uint32 {
	if p.HasUsers() {
		return userCapabilities
	}
	return 0
}

// mapUsers gives a new user namespace root and the unprivileged IDs.
func mapUsers(attr *syscall.SysProcAttr) {
	ids := []syscall.SysProcIDMap{{Size: 1}, {ContainerID: 1, HostID: idOffset + 1, Size: lastID}}
	attr.UidMappings = ids
	attr.GidMappings = ids
	attr.GidMappingsEnableSetgroups = true
}

// managesAllFiles reports whether this process is root, and could remove what other users of a command leave.
func managesAllFiles() bool {
	if os.Geteuid() != 0 || os.Getegid() != 0 {
		return false
	}
	var sets [2]unix.CapUserData
	err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0])
	return err == nil && sets[0].Effective&fileCapabilities == fileCapabilities
}

// admitUsers gives the command's directories the modes that they would have in a container. The directory above
// b.parent keeps the machine's users out.
func (b *Box) admitUsers() error {
	info, err := os.Stat(b.workDir)
	if err != nil {
		return err
	}
	b.workMode = info.Mode()
	for _, dir := range []string{b.view.Dir, b.parent, b.workDir, b.home} {
		if err := os.Chmod(dir, 0o755); err != nil {
			return err
		}
	}
	const temporary = os.ModeSticky | 0o777
	return cmp.Or(os.Chmod(b.tmp, temporary), os.Chmod(b.shm, temporary))
}

// dismissUsers restores the directories that outlast the command. A working directory with another mode would not
// be kept for the next.
func (b *Box) dismissUsers() {
	b.handover.undo()
	if b.workMode != 0 {
		_ = os.Chmod(b.workDir, b.workMode) // it may be gone
		_ = os.Lchown(b.parent, 0, 0)       // the helper can use it anyway
	}
}
