package nodeapi

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
)

// maxNotes is the number of a forward's notes that can wait for its client. Further ones are dropped.
const maxNotes = 16

// handleForward serves route.Forward. The client passes its listener, so that no request goes through its process.
func handleForward(mux *http.ServeMux, n *node.Node) {
	route.Forward.Handle(mux, func(r *http.Request, q route.Service, accept route.Accept) error {
		conn, _, err := accept()
		if err != nil {
			return err
		}
		defer conn.Close()
		defer context.AfterFunc(r.Context(), func() { _ = conn.Close() })()
		err = forward(r.Context(), n, q.Job, conn)
		return json.NewEncoder(conn).Encode(route.ForwardEvent{Error: err.Error(), Ended: errors.Is(err, api.ErrEnded)})
	})
}

// forward returns why the forward has ended, which is never nil.
func forward(ctx context.Context, n *node.Node, job string, conn net.Conn) error {
	listener, err := localapi.ReceiveListener(conn)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		_, _ = io.Copy(io.Discard, conn) // until either end closes it
		cancel()
	}()
	notes := make(chan string, maxNotes)
	ended := make(chan error)
	go func() {
		ended <- n.ForwardService(ctx, job, listener, func(text string) {
			select {
			case notes <- text:
			default:
			}
		})
	}()
	for {
		select {
		case text := <-notes:
			_ = json.NewEncoder(conn).Encode(route.ForwardEvent{Note: text}) // a broken connection cancels ctx
		case err := <-ended:
			return err
		}
	}
}
