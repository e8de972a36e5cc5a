package nodeapi

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/node"
)

const (
	// pipeJoinTimeout is how long an offered pipe waits for its other end.
	pipeJoinTimeout = time.Minute
	// pipeBuffer is the size of one read from either side of a pipe.
	pipeBuffer = 256 << 10
)

func handlePipes(mux *http.ServeMux, n *node.Node) {
	route.OfferPipe.Handle(mux, func(r *http.Request, q route.Pipe, accept route.Accept) error {
		offer := n.OfferPipe
		if q.Name != "" {
			offer = func() (string, <-chan io.ReadWriteCloser, func(), error) { return n.RenewPipe(q.Name) }
		}
		name, joined, withdraw, err := offer()
		if err != nil {
			return err
		}
		defer func() {
			withdraw()
			select {
			case late := <-joined:
				_ = late.Close()
			default:
			}
		}()
		conn, in, err := accept(route.PipeNameHeader + ": " + name)
		if err != nil {
			return err
		}
		defer conn.Close()
		select {
		case end := <-joined:
			splice(r.Context(), conn, in, end)
		case <-time.After(pipeJoinTimeout):
		case <-r.Context().Done():
		}
		return nil
	})
	route.JoinPipe.Handle(mux, func(r *http.Request, q route.Pipe, accept route.Accept) error {
		end, err := n.JoinPipe(r.Context(), q.Name)
		if err != nil {
			return err
		}
		conn, in, err := accept()
		if err != nil {
			return errors.Join(err, end.Close())
		}
		splice(r.Context(), conn, in, end)
		return nil
	})
}

// splice copies bytes both ways until either side closes or ctx ends, and then closes both sides.
func splice(ctx context.Context, conn net.Conn, in io.Reader, end io.ReadWriteCloser) {
	closeBoth := sync.OnceFunc(func() {
		_ = conn.Close()
		_ = end.Close()
	})
	defer context.AfterFunc(ctx, closeBoth)()
	forward := func(dst io.Writer, src io.Reader) {
		// The wrappers hide WriteTo and ReadFrom, which would use smaller buffers.
		_, _ = io.CopyBuffer(struct{ io.Writer }{dst}, struct{ io.Reader }{src}, make([]byte, pipeBuffer))
	}
	var sending sync.WaitGroup
	sending.Go(func() {
		defer closeBoth()
		forward(end, in)
		// The other program may have closed its end, and this one must still get what it wrote before that.
		forward(io.Discard, in)
	})
	forward(conn, end)
	closeBoth()
	sending.Wait()
}
