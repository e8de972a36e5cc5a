//go:build linux && (amd64 || arm64)

package sandbox

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/base/proc"
	"github.com/meshnode/meshnode/internal/feature/sandbox/pathset"
)

// atCWD is AT_FDCWD as an argument.
const atCWD = 1<<32 + unix.AT_FDCWD

// notification is struct seccomp_notif.
type notification struct {
	id     uint64
	thread uint32
	_      uint32
	number int32
	_      uint32
	_      uint64
	args   [6]uint64
}

// response is struct seccomp_notif_resp.
type response struct {
	id    uint64
	value int64
	errno int32
	flags uint32
}

// addFD is struct seccomp_notif_addfd.
type addFD struct {
	id       uint64
	flags    uint32
	source   uint32
	_        uint32
	newFlags uint32
}

// call is a system call whose thread is waiting for the supervisor.
type call struct {
	notification
	s     *supervisor
	value int // the return value, if the call succeeds
}

// int returns an argument of the C type int.
func (c *call) int(i int) int { return int(int32(c.args[i])) }

// answer ends the call with a result of decide. The answer is lost if the caller was killed or interrupted.
func (c *call) answer(result error) (lost bool) {
	r := response{id: c.id, value: int64(c.value)}
	switch result {
	case nil:
	case errAnswered:
		return false
	case errContinue:
		r.flags = unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE
	default:
		errno := unix.EPERM
		errors.As(result, &errno)
		r.errno = -int32(errno)
	}
	_, err := c.s.request(unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&r))
	return err != nil
}

// checkWaiting fails if the caller is gone. Its ID may then have been reused, so whatever was
// obtained through that ID may belong to another process.
func (c *call) checkWaiting() error {
	_, err := c.s.request(unix.SECCOMP_IOCTL_NOTIF_ID_VALID, unsafe.Pointer(&c.id))
	return err
}

// read fills buf from the caller's memory.
func (c *call) read(address uint64, buf []byte) error {
	if len(buf) == 0 {
		return nil
	}
	local := []unix.Iovec{{Base: &buf[0], Len: uint64(len(buf))}}
	n, err := unix.ProcessVMReadv(int(c.thread), local, []unix.RemoteIovec{{Base: uintptr(address), Len: len(buf)}}, 0)
	if err == nil && n < len(buf) {
		return unix.EFAULT
	}
	return err
}

// path reads the path that an argument points to.
func (c *call) path(i int) (string, error) {
	const step = 256 // divides the page size, because the next page may not be mapped
	var path []byte
	for address := c.args[i]; len(path) < unix.PathMax; {
		chunk := make([]byte, step-address%step)
		if err := c.read(address, chunk); err != nil {
			return "", err
		}
		if before, _, ok := bytes.Cut(chunk, []byte{0}); ok {
			return string(append(path, before...)), nil
		}
		path, address = append(path, chunk...), address+uint64(len(chunk))
	}
	return "", unix.ENAMETOOLONG
}

// target is the file that a call names, or the reason why it cannot be opened. Its user must close
// it. The descriptor has O_PATH, so opening it has no effect on the file.
type target struct {
	fd  int
	err error
}

func (t target) close() {
	if t.err == nil {
		_ = unix.Close(t.fd)
	}
}

// link returns a path that leads to exactly this file, whatever has been renamed since.
func (t target) link() string { return fmt.Sprintf("/proc/self/fd/%d", t.fd) }

// within reports whether the file is at or below one of the paths.
func (t target) within(paths []string) bool {
	var opened, named unix.Stat_t
	path, err := os.Readlink(t.link())
	if err != nil || !pathset.WithinAny(path, paths) || unix.Fstat(t.fd, &opened) != nil {
		return false
	}
	if opened.Nlink == 0 { // it has been removed, so there is no name to compare
		return true
	}
	// The same path can name another file in another mount namespace.
	return unix.Lstat(path, &named) == nil && opened.Dev == named.Dev && opened.Ino == named.Ino
}

// descriptor opens the file of the descriptor in an argument.
func (c *call) descriptor(i int) target {
	if c.int(i) < 0 {
		return target{err: unix.EBADF}
	}
	return c.open(c.int(i), "", unix.AT_EMPTY_PATH)
}

// fileAt opens the file that the first two arguments of an *at call name.
func (c *call) fileAt(flags int) target {
	path, err := c.path(1)
	if err != nil {
		return target{err: err}
	}
	return c.open(c.int(0), path, flags)
}

// ownDescriptor matches a path that leads through a descriptor of the process that uses it.
var ownDescriptor = regexp.MustCompile(`^/(?:proc/self|dev)/fd/(\d{1,9})(?:/+(.*))?$`)

// open resolves a path as the caller would. Other links in /proc than those of ownDescriptor are refused, because
// here they would lead to the files of this process, outside the caller's root directory.
func (c *call) open(dir int, path string, flags int) target {
	if path == "" && flags&unix.AT_EMPTY_PATH == 0 {
		return target{err: unix.ENOENT}
	}
	base := "cwd"
	if m := ownDescriptor.FindStringSubmatch(path); m != nil {
		base, path = "fd/"+m[1], m[2]
	} else if dir != unix.AT_FDCWD && !strings.HasPrefix(path, "/") {
		base = fmt.Sprint("fd/", dir)
	}
	how := unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_MAGICLINKS}
	fd, err := unix.Open(proc.Path(int(c.thread), base), int(how.Flags), 0)
	if err == nil && path != "" {
		defer unix.Close(fd)
		if flags&unix.AT_SYMLINK_NOFOLLOW != 0 {
			how.Flags |= unix.O_NOFOLLOW
		}
		fd, err = unix.Openat2(fd, path, &how)
	}
	if err != nil {
		return target{err: err}
	}
	if err := c.checkWaiting(); err != nil {
		_ = unix.Close(fd)
		return target{err: err}
	}
	return target{fd: fd}
}

// duplicate returns a copy of one of the caller's descriptors.
func (c *call) duplicate(fd int) (int, error) {
	process, err := processOf(int(c.thread))
	if err != nil {
		return -1, err
	}
	pidfd, err := unix.PidfdOpen(process, 0)
	if err != nil {
		return -1, err
	}
	defer unix.Close(pidfd)
	if err := c.checkWaiting(); err != nil {
		return -1, err
	}
	return unix.PidfdGetfd(pidfd, fd, 0)
}

// returnCopy gives the caller a copy of a descriptor as the call's value. Of the flags, only O_CLOEXEC applies.
func (c *call) returnCopy(fd, flags int) error {
	add := addFD{id: c.id, source: uint32(fd), newFlags: uint32(flags & unix.O_CLOEXEC)}
	// SECCOMP_ADDFD_FLAG_SEND would save a step, but it loses the answer if a signal interrupts it.
	added, err := c.s.request(unix.SECCOMP_IOCTL_NOTIF_ADDFD, unsafe.Pointer(&add))
	if err != nil {
		return err
	}
	c.value = added
	return nil
}
