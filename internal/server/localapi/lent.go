package localapi

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/internal/feature/access/sshclient"
	"github.com/meshnode/meshnode/internal/feature/subprocess/fdsocket"
)

// stuckCall is how long closing a lent socket waits for its Accept, Read or Write to return.
const stuckCall = time.Second

// ReceiveListener returns the listener that ForwardService has sent on a connection of the server.
func ReceiveListener(conn net.Conn) (net.Listener, error) {
	file, err := receiveSocket(conn)
	if err != nil {
		return nil, err
	}
	listener, err := net.FileListener(file)
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return lentListener{listener, file}, nil
}

// ReceiveTCP returns the TCP connection that a client has sent on a connection of the server. It disconnects that
// client, which counts toward the server's limits until the caller closes conn.
func ReceiveTCP(conn net.Conn) (sshclient.TCPConn, error) {
	file, err := receiveSocket(conn)
	if err != nil {
		return nil, err
	}
	_ = conn.(*countedConn).UnixConn.Close() // nothing remains to be sent

	received, err := net.FileConn(file)
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	tcp, ok := received.(*net.TCPConn)
	if !ok {
		return nil, errors.Join(errors.New("the socket must be a TCP connection"), received.Close(), file.Close())
	}
	return lentConn{tcp, file}, nil
}

func receiveSocket(conn net.Conn) (*os.File, error) {
	counted, ok := conn.(*countedConn)
	if !ok {
		return nil, errNoDescriptors
	}
	file, err := fdsocket.Socket{UnixConn: counted.UnixConn}.Receive()
	if err != nil {
		return nil, fmt.Errorf("the node did not receive the socket: %w", err)
	}
	return file, nil
}

// lentListener is a client's listener. See closeLent.
type lentListener struct {
	net.Listener
	socket *os.File
}

func (l lentListener) Close() error { return closeLent(l.Listener, l.socket) }

// lentConn is a client's connection. See closeLent.
type lentConn struct {
	*net.TCPConn
	socket *os.File
}

func (c lentConn) Close() error { return closeLent(c.TCPConn, c.socket) }

// closeLent closes two descriptors of a socket that a client, which may be a confined command, may still have open.
// That client can make the socket blocking, and only a shutdown then interrupts the calls on the first descriptor.
func closeLent(used io.Closer, spare *os.File) error {
	defer spare.Close()
	defer time.AfterFunc(stuckCall, func() { shutDown(spare) }).Stop()
	return used.Close()
}

func shutDown(socket *os.File) {
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RDWR) }) // Close may have finished
	}
}
