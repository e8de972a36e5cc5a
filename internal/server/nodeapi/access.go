package nodeapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/feature/access/caller"
	"github.com/meshnode/meshnode/internal/feature/access/sshclient"
	"github.com/meshnode/meshnode/internal/feature/sandbox/tenant"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

var accessRoutes = []route.Route{route.FindTask.Route, route.OpenSSH.Route, route.DialPort.Route, route.Forward.Route}

var errNoJob = fmt.Errorf("%w: it can reach other jobs only with meshnode forward or dial, and only if it has $MESHNODE_JOB",
	route.ErrSandboxed)

// handleAccess serves the routes into running scripts. Package caller decides whose rights apply.
func handleAccess(mux *http.ServeMux, n *node.Node) {
	next := http.NewServeMux()
	handleEntering(next, n)
	for _, served := range accessRoutes {
		mux.HandleFunc(served.Pattern, func(w http.ResponseWriter, r *http.Request) {
			job, err := protocol.ParseCID(r.Header.Get(route.HeaderJob))
			if err == nil {
				r = r.WithContext(caller.NewContext(r.Context(), job))
			} else if _, confined := tenant.FromContext(r.Context()); confined {
				route.Fail(w, r, errNoJob)
				return
			}
			next.ServeHTTP(w, r)
		})
	}
}

func handleEntering(mux *http.ServeMux, n *node.Node) {
	handleForward(mux, n)
	route.FindTask.Handle(mux, func(ctx context.Context, q route.Script, report func(api.JobStatus)) (api.RunningTask, error) {
		return n.AwaitTask(ctx, api.TaskRef(q), report)
	})
	route.OpenSSH.Handle(mux, func(r *http.Request, q route.Script, accept route.Accept) error {
		stream, err := n.OpenSSH(r.Context(), api.TaskRef(q))
		if err != nil {
			return err
		}
		conn, in, err := accept()
		if err != nil {
			return errors.Join(err, stream.Close())
		}
		splice(r.Context(), conn, in, stream)
		return nil
	})
	route.DialPort.Handle(mux, func(r *http.Request, q route.Port, accept route.Accept) error {
		if err := localapi.CountAsDial(r.Context()); err != nil {
			return err
		}
		remote, err := dialPort(r.Context(), n, q)
		if err != nil {
			return err
		}
		defer remote.Close()
		defer context.AfterFunc(r.Context(), func() { sshclient.Reset(remote) })()
		if r.Header.Get(route.HeaderSocket) == "tcp" {
			return carryOverTCP(r.Context(), accept, remote)
		}
		return carryInline(r.Context(), accept, remote)
	})
}

// carryOverTCP joins remote to the TCP connection that the client sends.
func carryOverTCP(ctx context.Context, accept route.Accept, remote net.Conn) error {
	conn, _, err := accept(route.HeaderSocket + ": tcp")
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()

	tcp, err := localapi.ReceiveTCP(conn)
	if err != nil {
		return err
	}
	client := sshclient.ResetByDefault(tcp)
	defer context.AfterFunc(ctx, func() { _ = client.Close() })()
	sshclient.Join(client, remote)
	return nil
}

// carryInline joins remote to the request's own connection.
func carryInline(ctx context.Context, accept route.Accept, remote net.Conn) error {
	conn, in, err := accept()
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	// Reading beyond the buffer of in would cancel the request when the client closes its sending direction.
	early := io.LimitReader(in, int64(in.Buffered()))
	sshclient.Join(hijacked{conn.(halfCloser), io.MultiReader(early, conn)}, remote)
	return nil
}

func dialPort(ctx context.Context, n *node.Node, q route.Port) (net.Conn, error) {
	if q.TimeoutMS > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(q.TimeoutMS)*time.Millisecond)
		defer cancel()
	}
	return n.DialJob(ctx, api.TaskRef{Job: q.Job, Task: q.Task}, q.Port)
}

// halfCloser is the sending side of a Unix or TCP socket.
type halfCloser interface {
	io.WriteCloser
	CloseWrite() error
}

// hijacked is a client's connection, with the bytes that the HTTP server has already read from it.
type hijacked struct {
	halfCloser
	io.Reader
}
