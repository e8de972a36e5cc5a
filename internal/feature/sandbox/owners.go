//go:build linux && (amd64 || arm64)

package sandbox

import (
	"io/fs"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/feature/sandbox/rootfs"
)

// As root, tar restores the owners in an archive, and git then refuses the files. A command that stays root must
// behave as on any other node, so changes of owners wait until one of its processes becomes another user.

// maxPendingOwners limits the files whose owners wait. Further changes apply at once.
const maxPendingOwners = 1 << 20

// unchanged is the ID with which a call leaves a user or a group as it is.
const unchanged = -1

// userCalls lists the calls that change the user for access to files, with the index of that argument.
var userCalls = map[uint32]int{unix.SYS_SETUID: 0, unix.SYS_SETFSUID: 0, unix.SYS_SETREUID: 1, unix.SYS_SETRESUID: 1}

type owner struct{ user, group int }

// fileID identifies a file across renames. The time tells it from an earlier file with that inode.
type fileID struct {
	device, inode uint64
	born          unix.StatxTimestamp
}

func identify(t target) (fileID, error) {
	var st unix.Statx_t
	err := unix.Statx(t.fd, "", unix.AT_EMPTY_PATH, unix.STATX_INO|unix.STATX_BTIME, &st)
	return fileID{unix.Mkdev(st.Dev_major, st.Dev_minor), st.Ino, st.Btime}, err
}

// give changes a file's owner. That has no effect for an ID that is not mapped.
func (o owner) give(t target) error {
	if err := unix.Fchownat(t.fd, "", o.user, o.group, unix.AT_EMPTY_PATH); err != unix.EINVAL {
		return err
	}
	return nil
}

// pendingOwners holds the changes that wait. It is nil once the command has switched users.
type pendingOwners map[fileID]owner

// give changes the owner of one of the command's files, now or at the switch.
func (p pendingOwners) give(t target, to owner) error {
	if p == nil {
		return to.give(t)
	}
	if to.user > lastID || to.group > lastID {
		return nil
	}
	// A file of the image gets its lasting identity with its first change.
	if err := unix.Fchownat(t.fd, "", unchanged, unchanged, unix.AT_EMPTY_PATH); err != nil {
		return err
	}
	id, err := identify(t)
	if err != nil {
		return err
	}
	next, waits := p[id] // otherwise it is root's
	if !waits && len(p) >= maxPendingOwners {
		return to.give(t)
	}
	if to.user != unchanged {
		next.user = to.user
	}
	if to.group != unchanged {
		next.group = to.group
	}
	p[id] = next
	if next == (owner{}) {
		delete(p, id)
	}
	return nil
}

// switchUser applies the pending owners before a process becomes another user.
func (s *supervisor) switchUser(c *call) error {
	if len(s.owners) > 0 {
		if err := s.box.inView(s.applyOwners); err != nil {
			return err
		}
	}
	s.owners = nil
	s.switched.Store(true)
	s.box.handover.follow(c)
	return errContinue
}

// applyOwners searches the command's directories for the files, which may have been renamed.
func (s *supervisor) applyOwners() error {
	for _, dir := range append(s.box.own(), rootfs.ShmPath, "/") {
		if err := filepath.WalkDir(dir, s.applyOwner); err != nil {
			return err
		}
	}
	return nil
}

func (s *supervisor) applyOwner(path string, entry fs.DirEntry, unreadable error) error {
	if len(s.owners) == 0 {
		return fs.SkipAll
	}
	if unreadable != nil { // the command has removed it
		return nil
	}

	how := unix.OpenHow{Flags: unix.O_PATH | unix.O_NOFOLLOW | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_MAGICLINKS}
	fd, err := unix.Openat2(unix.AT_FDCWD, path, &how)
	t := target{fd: fd, err: err}
	defer t.close()
	if t.err != nil || !s.box.owns(t) || isSharedTree(t) {
		if entry.IsDir() {
			return fs.SkipDir
		}
		return nil
	}
	id, err := identify(t)
	to, waits := s.owners[id]
	if err != nil || !waits {
		return nil
	}
	delete(s.owners, id)
	return to.give(t)
}

// isSharedTree reports whether a file is in a mount of the shared tree, which stores no owners.
func isSharedTree(t target) bool {
	var system unix.Statfs_t
	return unix.Fstatfs(t.fd, &system) == nil && system.Type == unix.FUSE_SUPER_MAGIC
}
