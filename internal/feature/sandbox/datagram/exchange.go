//go:build linux && (amd64 || arm64)

package datagram

import (
	"bytes"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

// maxEnds limits a command's open sockets, each of which takes a descriptor of this process.
const maxEnds = 1024

// Exchange delivers messages among the sockets of one command. The zero value is ready to use.
type Exchange struct {
	ends []int // what is written to one arrives at a socket of the command
}

// Open returns a new socket for the command. The caller must close its own copy.
func (e *Exchange) Open(nonblocking bool) (int, error) {
	e.ends = slices.DeleteFunc(e.ends, closeIfUnused)
	if len(e.ends) >= maxEnds {
		return -1, unix.EMFILE
	}
	kind := unix.SOCK_SEQPACKET | unix.SOCK_CLOEXEC
	if nonblocking {
		kind |= unix.SOCK_NONBLOCK
	}
	pair, err := unix.Socketpair(unix.AF_UNIX, kind, 0)
	if err != nil {
		return -1, err
	}
	socket, end := pair[0], pair[1]
	e.ends = append(e.ends, end)

	// Nothing reads this end, so a write without an address must fail instead of vanishing.
	if err := unix.Shutdown(end, unix.SHUT_RD); err != nil {
		_ = unix.Close(socket)
		return -1, err
	}
	return socket, nil
}

// Send delivers a message, and returns its length. It fails with EAGAIN if the receiver's queue is full.
func (e *Exchange) Send(from Sender, m *Message) (int, error) {
	i := slices.IndexFunc(e.ends, func(end int) bool { return bytes.Equal(peerAddress(end), m.address) && !isUnused(end) })
	if i < 0 {
		return 0, unix.ECONNREFUSED
	}
	data, err := m.data(from)
	if err != nil {
		return 0, err
	}
	numbers, err := m.descriptors(from)
	if err != nil {
		return 0, err
	}
	var rights []byte
	for _, number := range numbers {
		fd, err := from.Duplicate(number)
		if err != nil {
			return 0, err
		}
		defer unix.Close(fd)
		rights = append(rights, unix.UnixRights(fd)...)
	}
	if err := from.CheckWaiting(); err != nil {
		return 0, err
	}
	return unix.SendmsgN(e.ends[i], data, rights, nil, unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL)
}

// Close disconnects all sockets.
func (e *Exchange) Close() {
	for _, end := range e.ends {
		_ = unix.Close(end)
	}
	e.ends = nil
}

// isUnused reports whether the command has closed the socket of an end. The end still reports its name.
func isUnused(end int) bool {
	state := []unix.PollFd{{Fd: int32(end)}}
	_, _ = unix.Poll(state, 0) // a signal interrupts it only if there is no event
	return state[0].Revents&unix.POLLHUP != 0
}

func closeIfUnused(end int) bool {
	if !isUnused(end) {
		return false
	}
	_ = unix.Close(end)
	return true
}

// peerAddress returns the address of the command's socket. Package unix would cut an abstract name at a zero byte.
func peerAddress(end int) []byte {
	var address [unix.SizeofSockaddrAny]byte
	size := uint32(len(address))
	_, _, errno := unix.Syscall(unix.SYS_GETPEERNAME, uintptr(end), uintptr(unsafe.Pointer(&address)), uintptr(unsafe.Pointer(&size)))
	if errno != 0 {
		return nil
	}
	return address[:size]
}
