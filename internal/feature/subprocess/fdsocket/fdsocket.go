// Package fdsocket passes descriptors between processes.
//
// Concurrency: any goroutine may send, but only one may receive.
package fdsocket

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
)

// Socket is one end of a stream. Each descriptor takes one byte of it.
type Socket struct{ *net.UnixConn }

// Pair returns this process's end of a new stream, and the file for another process.
func Pair() (Socket, *os.File, error) {
	syscall.ForkLock.RLock() // not all systems can create sockets with close-on-exec set
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fds[0])
		syscall.CloseOnExec(fds[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return Socket{}, nil, fmt.Errorf("creating a socket pair: %w", err)
	}
	ours, err := Open(os.NewFile(uintptr(fds[0]), "fd-socket"))
	if err != nil {
		return Socket{}, nil, errors.Join(err, syscall.Close(fds[1]))
	}
	return ours, os.NewFile(uintptr(fds[1]), "fd-socket"), nil
}

// Open takes ownership of the file that Pair has returned.
func Open(f *os.File) (Socket, error) {
	defer f.Close() // the connection has a copy
	conn, err := net.FileConn(f)
	if err != nil {
		return Socket{}, err
	}
	local, ok := conn.(*net.UnixConn)
	if !ok {
		return Socket{}, errors.Join(errors.New("not a local socket"), conn.Close())
	}
	return Socket{local}, nil
}

// Send sends a duplicate of f.
func (s Socket) Send(f syscall.Conn) error {
	raw, err := f.SyscallConn() // Fd would switch to blocking writes, which Close cannot interrupt
	if err != nil {
		return err
	}
	var sent error
	err = raw.Control(func(fd uintptr) { _, _, sent = s.WriteMsgUnix([]byte{0}, syscall.UnixRights(int(fd)), nil) })
	return errors.Join(err, sent)
}

// Receive receives the next file.
func (s Socket) Receive() (*os.File, error) {
	control := make([]byte, syscall.CmsgSpace(4))
	n, filled, _, _, err := s.ReadMsgUnix(make([]byte, 1), control)
	if err != nil {
		return nil, err
	}
	if n == 0 {
		return nil, io.EOF
	}
	if messages, err := syscall.ParseSocketControlMessage(control[:filled]); err == nil && len(messages) == 1 {
		fds, _ := syscall.ParseUnixRights(&messages[0]) // another message has none
		if len(fds) == 1 {
			return os.NewFile(uintptr(fds[0]), "received"), nil
		}
		for _, fd := range fds { // the buffer's padding has room for a second
			_ = syscall.Close(fd)
		}
	}
	return nil, syscall.EMFILE // the kernel drops a descriptor if the receiver's table is full
}
