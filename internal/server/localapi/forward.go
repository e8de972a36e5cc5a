package localapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http/httptrace"
	"os"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/feature/subprocess/fdsocket"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

var errNoDescriptors = errors.New("the connection to the node cannot carry a listening socket; run the command on the node's machine")

// ForwardService lets the node balance the connections of a listener over the replicas of a service, until ctx
// is done. It returns api.ErrEnded once the service has ended. The caller must close the listener.
func (c *Client) ForwardService(ctx context.Context, job string, listener *net.TCPListener, note func(text string)) error {
	var socket *net.UnixConn
	trace := &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) { socket, _ = got.Conn.(*net.UnixConn) }}
	stream, err := route.Forward.Call(httptrace.WithClientTrace(ctx, trace), c, route.Service{Job: job})
	if err != nil {
		return err
	}
	defer stream.Close()
	if socket == nil {
		return errNoDescriptors
	}
	if err := (fdsocket.Socket{UnixConn: socket}).Send(listener); err != nil {
		return c.Lost(ctx, err)
	}
	for events := json.NewDecoder(stream); ; {
		var event route.ForwardEvent
		switch err := events.Decode(&event); {
		case err != nil:
			return c.Lost(ctx, err)
		case event.Ended:
			return cause.Reword(api.ErrEnded, event.Error)
		case event.Error != "":
			return errors.New(event.Error)
		}
		note(event.Note)
	}
}

// ReceiveListener returns the listener that ForwardService has sent on a connection of the server.
func ReceiveListener(conn net.Conn) (net.Listener, error) {
	counted, ok := conn.(*countedConn)
	if !ok {
		return nil, errNoDescriptors
	}
	file, err := fdsocket.Socket{UnixConn: counted.UnixConn}.Receive()
	if err != nil {
		return nil, fmt.Errorf("the node did not receive the listening socket: %w", err)
	}
	listener, err := net.FileListener(file)
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return lentListener{listener, file}, nil
}

// stuckAccept is how long closing a lent listener waits for its Accept to return.
const stuckAccept = time.Second

// lentListener is a socket that a client, which may be a confined command, still has open. That client can make
// it blocking, and only a shutdown then interrupts Accept.
type lentListener struct {
	net.Listener
	socket *os.File // another descriptor of it
}

func (l lentListener) Close() error {
	defer l.socket.Close()
	defer time.AfterFunc(stuckAccept, l.shutDown).Stop()
	return l.Listener.Close()
}

func (l lentListener) shutDown() {
	if raw, err := l.socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RDWR) }) // Close may have finished
	}
}
