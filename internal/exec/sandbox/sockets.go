//go:build linux && (amd64 || arm64)

package sandbox

import (
	"encoding/binary"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/exec/sandbox/datagram"
)

// Sizes in a socket address.
const (
	familySize = 2
	portSize   = 2
	maxAddress = 128 // of struct sockaddr_storage
)

const dnsPort = 53

// socket answers the requests for a socket that the filter does not decide.
func (s *supervisor) socket(c *call) error {
	if c.int(0) != unix.AF_UNIX {
		s.networkRefused.Store(true)
		return unix.EACCES
	}
	fd, err := s.datagrams.Open(c.int(1)&unix.SOCK_NONBLOCK != 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	return c.returnCopy(fd, c.int(1))
}

// send delivers a message to an abstract name. The kernel may take all others, because the command has no Unix
// socket for which it would use an address.
func (s *supervisor) send(c *call, parse func(datagram.Sender, [6]uint64) *datagram.Message) (err error) {
	from := datagram.Sender{Read: c.read, Duplicate: c.duplicate, CheckWaiting: c.checkWaiting}
	m := parse(from, c.args)
	if m == nil {
		return errContinue
	}
	c.value, err = s.datagrams.Send(from, m)
	return err
}

// connect connects the caller's socket.
func (s *supervisor) connect(c *call) error {
	if c.int(2) < familySize || c.int(2) > maxAddress {
		return unix.EINVAL
	}
	address := make([]byte, c.int(2))
	if err := c.read(c.args[1], address); err != nil {
		return err
	}
	fd, err := c.duplicate(c.int(0))
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	err = s.connectTo(c, fd, address)
	if err == unix.EISCONN && s.box.policy.Layers.Interruptible {
		return nil // this is the second run of the call
	}
	return err
}

func (s *supervisor) connectTo(c *call, fd int, address []byte) error {
	p := s.box.policy
	family := binary.NativeEndian.Uint16(address)
	path, _, _ := strings.Cut(string(address[familySize:]), "\x00")
	switch {
	case family == unix.AF_UNIX && path != "":
		return s.box.inView(func() error { return s.connectToPath(c, fd, path) })
	case family == unix.AF_UNIX && !p.ownNetwork(): // an abstract name, which could be any process's
		return unix.EACCES
	case family == unix.AF_NETLINK && !isKernel(address): // this process may have the capability that it takes
		return unix.EPERM
	case p.noNetwork():
		s.networkRefused.Store(true)
		return unix.EACCES
	}
	_, _, errno := unix.Syscall(unix.SYS_CONNECT, uintptr(fd), uintptr(unsafe.Pointer(&address[0])), uintptr(len(address)))
	isIP := family == unix.AF_INET || family == unix.AF_INET6
	if p.ownNetwork() && isIP && len(address) >= familySize+portSize {
		// The loopback interface answers at once, so a socket that does not block has its error by now.
		state := []unix.PollFd{{Fd: int32(fd)}}
		_, _ = unix.Poll(state, 0)
		failedAtOnce := errno != 0 && errno != unix.EINPROGRESS && errno != unix.EISCONN
		failed := failedAtOnce || state[0].Revents&unix.POLLERR != 0
		if port := binary.BigEndian.Uint16(address[familySize:]); port != 0 { // getaddrinfo only tries routes
			reachedLoopback := errno == unix.ECONNREFUSED || errno == unix.EINPROGRESS
			noServer := failed && reachedLoopback && port != dnsPort
			s.noServer.Store(noServer && !isRemote(address))
			s.networkRefused.Store(failed && !noServer || port == dnsPort)
		}
	}
	return errorOf(errno)
}

// isRemote reports whether a socket address is an IPv4 address beyond loopback, such as that of another rank.
func isRemote(address []byte) bool {
	const loopbackNet = 127
	if len(address) < unix.SizeofSockaddrInet4 || binary.NativeEndian.Uint16(address) != unix.AF_INET {
		return false
	}
	first := address[familySize+portSize]
	return first != loopbackNet && first != 0
}

// isKernel reports whether a netlink address names neither a process nor a multicast group.
func isKernel(address []byte) bool {
	const portOffset = 4 // the groups follow the port
	return len(address) >= unix.SizeofSockaddrNetlink && binary.NativeEndian.Uint64(address[portOffset:]) == 0
}

func (s *supervisor) connectToPath(c *call, fd int, path string) error {
	t := c.open(unix.AT_FDCWD, path, 0)
	defer t.close()
	switch {
	case t.err != nil:
		return t.err
	case t.within(s.box.view.PathsOf(s.box.policy.Sockets)):
		s.usedNode.Store(true)
	case !s.box.owns(t): // the paths that the owner added may hold the sockets of unconfined programs
		return unix.EACCES
	}
	return unix.Connect(fd, &unix.SockaddrUnix{Name: t.link()})
}

// listen refuses abstract names, under which a command could pose as one of the user's services,
// such as the X server.
func (s *supervisor) listen(c *call) error {
	fd, err := c.duplicate(c.int(0))
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	address, err := unix.Getsockname(fd)
	if err != nil {
		return err
	}
	if local, ok := address.(*unix.SockaddrUnix); !ok && s.box.policy.noNetwork() {
		if !s.box.policy.isPort(address) || !keepOnLoopback(fd) {
			s.networkRefused.Store(true)
			return unix.EACCES
		}
	} else if ok && (local.Name == "" || local.Name[0] == '@') {
		// The CUDA driver listens on such a name when it starts.
		if len(s.box.policy.GPUs) == 0 || !strings.HasPrefix(local.Name, "@cuda-") {
			return unix.EACCES
		}
	}
	return unix.Listen(fd, c.int(1))
}

// isPort reports whether an address has the port of the policy.
func (p *Policy) isPort(address unix.Sockaddr) bool {
	port := 0
	switch a := address.(type) {
	case *unix.SockaddrInet4:
		port = a.Port
	case *unix.SockaddrInet6:
		port = a.Port
	}
	return port != 0 && port == p.Port
}

// keepOnLoopback binds a socket to the loopback interface, so that other machines cannot reach it whatever its
// address is. Undoing that takes a capability.
func keepOnLoopback(fd int) bool {
	const loopback = "lo"
	_ = unix.BindToDevice(fd, loopback) // fails if the socket is already bound to an interface
	device, err := unix.GetsockoptString(fd, unix.SOL_SOCKET, unix.SO_BINDTODEVICE)
	return err == nil && device == loopback
}
