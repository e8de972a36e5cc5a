package subprocess

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
)

// fdSocket is a socket over which a child passes each command's standard input to the parent, which
// then writes to that pipe directly. Frames would copy every byte three more times and wake the
// child for each one. The devices of mounts take the same way.
type fdSocket struct{ *net.UnixConn }

// newFDSocket returns the parent's end and the file for the child.
func newFDSocket() (fdSocket, *os.File, error) {
	syscall.ForkLock.RLock() // not all systems can create sockets with close-on-exec set
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fds[0])
		syscall.CloseOnExec(fds[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return fdSocket{}, nil, fmt.Errorf("creating a socket pair: %w", err)
	}
	ours, err := openFDSocket(fds[0])
	if err != nil {
		return fdSocket{}, nil, errors.Join(err, syscall.Close(fds[1]))
	}
	return ours, os.NewFile(uintptr(fds[1]), "fd-socket"), nil
}

// openFDSocket takes ownership of a descriptor.
func openFDSocket(fd int) (fdSocket, error) {
	f := os.NewFile(uintptr(fd), "fd-socket")
	defer f.Close() // the connection has a copy
	conn, err := net.FileConn(f)
	if err != nil {
		return fdSocket{}, err
	}
	local, ok := conn.(*net.UnixConn)
	if !ok {
		return fdSocket{}, errors.Join(errors.New("not a local socket"), conn.Close())
	}
	return fdSocket{local}, nil
}

// sendFile sends a duplicate of f.
func (h fdSocket) sendFile(f *os.File) error {
	raw, err := f.SyscallConn() // Fd would switch to blocking writes, which Close cannot interrupt
	if err != nil {
		return err
	}
	var sent error
	err = raw.Control(func(fd uintptr) { _, _, sent = h.WriteMsgUnix([]byte{0}, syscall.UnixRights(int(fd)), nil) })
	return errors.Join(err, sent)
}

// receiveFile receives the next file.
func (h fdSocket) receiveFile() (*os.File, error) {
	control := make([]byte, syscall.CmsgSpace(4))
	n, filled, _, _, err := h.ReadMsgUnix(make([]byte, 1), control)
	if err != nil {
		return nil, err
	}
	if n == 0 {
		return nil, io.EOF
	}
	if messages, err := syscall.ParseSocketControlMessage(control[:filled]); err == nil && len(messages) == 1 {
		if fds, err := syscall.ParseUnixRights(&messages[0]); err == nil && len(fds) == 1 {
			return os.NewFile(uintptr(fds[0]), "received"), nil
		}
	}
	return nil, syscall.EMFILE // the kernel drops a descriptor if the receiver's table is full
}
