package localapi

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http/httptrace"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/feature/subprocess/fdsocket"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
)

var errNoDescriptors = errors.New("the connection to the node cannot carry a socket; run the command on the node's machine")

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
