//go:build linux && (amd64 || arm64)

package sandbox

import (
	"os"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/proc"
)

// Landlock does not restrict changes of a file's mode, owner and times. The supervisor makes them
// for files that the command may write. It may have root's capabilities, so it repeats the kernel's
// checks of ownership.

func (s *supervisor) changeAttributes(c *call) error {
	switch c.number {
	case unix.SYS_FCHMOD:
		return s.chmod(c, c.descriptor(0), c.args[1])
	case unix.SYS_FCHMODAT:
		return s.chmod(c, c.fileAt(0), c.args[2])
	case unix.SYS_FCHMODAT2:
		return s.chmod(c, c.fileAt(c.int(3)), c.args[2])
	case unix.SYS_FCHOWN:
		return s.chown(c, c.descriptor(0), c.int(1), c.int(2))
	case unix.SYS_FCHOWNAT:
		return s.chown(c, c.fileAt(c.int(4)), c.int(2), c.int(3))
	}
	return s.setTimes(c)
}

// changeable returns the status of a file, or an error unless the command may write there.
func (s *supervisor) changeable(c *call, t target) (st unix.Stat_t, err error) {
	if t.err != nil {
		return st, t.err
	}
	if !s.box.owns(t) && !t.within(s.box.view.PathsOf(s.box.policy.Write)) {
		return st, unix.EPERM
	}
	if err := unix.Fstat(t.fd, &st); err != nil {
		return st, err
	}
	if s.box.policy.HasUsers() { // the kernel refuses the files of users that are not mapped
		if !c.actsFor(int(st.Uid)) {
			return st, unix.EPERM
		}
	} else if int(st.Uid) != os.Geteuid() && os.Geteuid() == 0 {
		return st, unix.EPERM
	}
	return st, nil
}

func (s *supervisor) chmod(c *call, t target, mode uint64) error {
	defer t.close()
	st, err := s.changeable(c, t)
	if err != nil {
		return err
	}
	if st.Mode&unix.S_IFMT == unix.S_IFLNK {
		return unix.EOPNOTSUPP
	}
	if st.Mode&unix.S_IFMT != unix.S_IFDIR {
		mode &^= unix.S_ISUID | unix.S_ISGID // the program would run as the node's owner
	}
	return unix.Chmod(t.link(), uint32(mode))
}

// chown changes an owner only for a command that has further users. It reports success to user 0 anyway, because
// programs such as tar assume that root can restore owners, and fail if it cannot.
func (s *supervisor) chown(c *call, t target, user, group int) error {
	defer t.close()
	st, err := s.changeable(c, t)
	switch {
	case err != nil:
		return err
	case s.box.policy.HasUsers():
		return s.giveAway(c, t, &st, owner{user, group})
	case os.Geteuid() == 0:
		return nil
	}
	changesUser := user != -1 && uint32(user) != st.Uid
	changesGroup := group != -1 && uint32(group) != st.Gid
	if changesUser || changesGroup {
		return unix.EPERM
	}
	return nil
}

// giveAway changes the owner of one of the command's own files. In the paths that the node's owner has opened, it
// only returns to root what a further user has created.
func (s *supervisor) giveAway(c *call, t target, st *unix.Stat_t, to owner) error {
	switch {
	case to.user != unchanged && !c.actsFor(to.user):
		return unix.EPERM
	case isSharedTree(t):
		return nil
	case s.box.owns(t):
		return s.owners.give(t, to)
	case st.Uid != 0 && to.user == 0:
		_ = owner{}.give(t) // the kernel refuses the files of the machine's users
	}
	return nil
}

// actsFor reports whether the caller is root or the given user.
func (c *call) actsFor(user int) bool {
	var st unix.Stat_t // the directory of a thread belongs to its effective user
	if unix.Stat(proc.Path(int(c.thread), "."), &st) != nil {
		return false
	}
	return st.Uid == 0 || int(st.Uid) == user
}

// setTimes answers utimensat.
func (s *supervisor) setTimes(c *call) error {
	var t target
	if c.args[1] == 0 { // futimens
		t = c.descriptor(0)
	} else {
		t = c.fileAt(c.int(3))
	}
	defer t.close()
	if _, err := s.changeable(c, t); err != nil {
		return err
	}
	if c.args[2] == 0 {
		return unix.UtimesNanoAt(unix.AT_FDCWD, t.link(), nil, 0)
	}
	var times [2]unix.Timespec
	if err := c.read(c.args[2], unsafe.Slice((*byte)(unsafe.Pointer(&times)), unsafe.Sizeof(times))); err != nil {
		return err
	}
	return unix.UtimesNanoAt(unix.AT_FDCWD, t.link(), times[:], 0)
}
