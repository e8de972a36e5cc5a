//go:build linux && (amd64 || arm64)

package sandbox

import (
	"encoding/binary"
	"errors"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/feature/sandbox/datagram"
	"github.com/meshnode/meshnode/internal/feature/sandbox/loopback"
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
	fd, err := c.duplicate(c.int(0))
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	if kind, _ := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_TYPE); kind != unix.SOCK_SEQPACKET {
		return errContinue // it is not from the exchange
	}
	c.value, err = s.datagrams.Send(from, m)
	return err
}

// address reads the socket address of bind or connect.
func (c *call) address() ([]byte, error) {
	if c.int(2) < familySize || c.int(2) > maxAddress {
		return nil, unix.EINVAL
	}
	address := make([]byte, c.int(2))
	return address, c.read(c.args[1], address)
}

// bind binds a TCP socket of a command without the network. The kernel may take all other calls, because Landlock
// refuses them for such a socket.
func (s *supervisor) bind(c *call) error {
	address, err := c.address()
	at, isIP := loopback.ParseAddress(address)
	if err != nil || !isIP {
		return errContinue
	}
	fd, err := c.duplicate(c.int(0))
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	return s.noteRefusal(s.loopback.Bind(fd, at))
}

// noteRefusal records for Box.Hints that the guard has refused a call, and returns the call's result.
func (s *supervisor) noteRefusal(result error) error {
	if errors.Is(result, loopback.ErrRefused) {
		s.networkRefused.Store(true)
	}
	return result
}

// connect connects the caller's socket.
func (s *supervisor) connect(c *call) error {
	address, err := c.address()
	if err != nil {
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
		to, _ := loopback.ParseAddress(address) // the guard refuses the zero value
		s.networkRefused.Store(false)
		return s.noteRefusal(s.loopback.Connect(fd, to))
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
	to, _ := loopback.ParseAddress(address)
	ip := to.Addr()
	return ip.Is4() && !ip.IsLoopback() && !ip.IsUnspecified()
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
		return s.noteRefusal(s.loopback.Listen(fd, c.int(1)))
	} else if ok && (local.Name == "" || local.Name[0] == '@') {
		// The CUDA driver listens on such a name when it starts.
		if len(s.box.policy.GPUs) == 0 || !strings.HasPrefix(local.Name, "@cuda-") {
			return unix.EACCES
		}
	}
	return unix.Listen(fd, c.int(1))
}
