//go:build linux && (amd64 || arm64)

package sandbox

import (
	"encoding/binary"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Sizes in a socket address.
const (
	familySize = 2
	maxAddress = 128 // of struct sockaddr_storage
)

// connect connects the caller's socket.
func (s *supervisor) connect(c *call) error {
	if c.int(2) < familySize || c.int(2) > maxAddress {
		return unix.EINVAL
	}
	address := make([]byte, c.int(2))
	if err := c.read(c.args[1], address); err != nil {
		return err
	}
	fd, err := c.duplicate(0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	if binary.NativeEndian.Uint16(address) != unix.AF_UNIX {
		// A Unix socket rejects this address, and the command has others only if it may use the network.
		_, _, errno := unix.Syscall(unix.SYS_CONNECT, uintptr(fd), uintptr(unsafe.Pointer(&address[0])), uintptr(len(address)))
		return errorOf(errno)
	}
	path, _, _ := strings.Cut(string(address[familySize:]), "\x00")
	if path == "" { // an abstract name, which could be any process's
		return unix.EACCES
	}
	t := c.open(unix.AT_FDCWD, path, 0)
	defer t.close()
	if t.err != nil {
		return t.err
	}
	// The writable paths that the owner added may hold the sockets of unconfined programs.
	if !t.within(s.box.own) && !t.within(s.box.policy.Sockets) {
		return unix.EACCES
	}
	return unix.Connect(fd, &unix.SockaddrUnix{Name: t.link()})
}

// listen refuses abstract names, under which a command could pose as one of the user's services,
// such as the X server.
func (s *supervisor) listen(c *call) error {
	fd, err := c.duplicate(0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	address, err := unix.Getsockname(fd)
	if err != nil {
		return err
	}
	if local, ok := address.(*unix.SockaddrUnix); ok && (local.Name == "" || local.Name[0] == '@') {
		// The CUDA driver listens on such a name when it starts.
		if len(s.box.policy.GPUs) == 0 || !strings.HasPrefix(local.Name, "@cuda-") {
			return unix.EACCES
		}
	}
	return unix.Listen(fd, c.int(1))
}
