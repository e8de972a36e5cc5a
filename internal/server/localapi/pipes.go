package localapi

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/meshnode/meshnode/node"
)

// Piper connects programs on any two nodes with byte streams.
type Piper interface {
	OfferPipe() (name string, joined <-chan io.ReadWriteCloser, withdraw func(), err error)
	JoinPipe(ctx context.Context, name string) (io.ReadWriteCloser, error)
}

const (
	// pipeUpgrade is the Upgrade header value after which a connection is one end of a pipe.
	pipeUpgrade = "meshnode-pipe/1"
	// pipeNameHeader tells a client the name of the pipe that it has offered.
	pipeNameHeader = "Meshnode-Pipe"
	// pipeJoinTimeout is how long an offered pipe waits for its other end.
	pipeJoinTimeout = time.Minute
	// pipeBuffer is the size of one read from either side of a pipe.
	pipeBuffer = 256 << 10
)

// pipeRoutes adds the routes of pipes. Confined commands get them too, because a pipe leads only to
// a program that was given its random name.
func (s *Server) pipeRoutes(mux *http.ServeMux) {
	mux.HandleFunc("POST /v1/pipes", s.offerPipe)
	mux.HandleFunc("POST /v1/pipes/join", s.joinPipe)
}

func (s *Server) offerPipe(w http.ResponseWriter, r *http.Request) {
	if !requireUpgrade(w, r, pipeUpgrade) {
		return
	}
	name, joined, withdraw, err := s.node.OfferPipe()
	if err != nil {
		fail(w, r, err)
		return
	}
	defer func() {
		withdraw()
		select {
		case late := <-joined:
			_ = late.Close()
		default:
		}
	}()
	conn, in, ok := upgrade(w, r, pipeUpgrade, pipeNameHeader+": "+name)
	if !ok {
		return
	}
	defer conn.Close()
	select {
	case end := <-joined:
		splice(r.Context(), conn, in, end)
	case <-time.After(pipeJoinTimeout):
	case <-r.Context().Done():
	}
}

func (s *Server) joinPipe(w http.ResponseWriter, r *http.Request) {
	if !requireUpgrade(w, r, pipeUpgrade) {
		return
	}
	end, err := s.node.JoinPipe(r.Context(), r.URL.Query().Get("name"))
	if err != nil {
		fail(w, r, err)
		return
	}
	conn, in, ok := upgrade(w, r, pipeUpgrade)
	if !ok {
		_ = end.Close()
		return
	}
	splice(r.Context(), conn, in, end)
}

// splice copies bytes both ways until either side closes or ctx ends, and then closes both sides.
func splice(ctx context.Context, conn net.Conn, in io.Reader, end io.ReadWriteCloser) {
	closeBoth := sync.OnceFunc(func() {
		_ = conn.Close()
		_ = end.Close()
	})
	defer context.AfterFunc(ctx, closeBoth)()
	forward := func(dst io.Writer, src io.Reader) {
		defer closeBoth()
		// The wrappers hide WriteTo and ReadFrom, which would use smaller buffers.
		_, _ = io.CopyBuffer(struct{ io.Writer }{dst}, struct{ io.Reader }{src}, make([]byte, pipeBuffer))
	}
	var sending sync.WaitGroup
	sending.Go(func() { forward(end, in) })
	forward(conn, end)
	sending.Wait()
}

// requireUpgrade reports whether a request asks for a protocol, and fails the request otherwise.
func requireUpgrade(w http.ResponseWriter, r *http.Request, protocol string) bool {
	asked := strings.EqualFold(r.Header.Get("Upgrade"), protocol)
	if !asked {
		fail(w, r, fmt.Errorf("%w: this route requires the header Upgrade: %s", node.ErrInput, protocol))
	}
	return asked
}

// upgrade takes over a request's connection and confirms the protocol. If ok is true, the caller
// must read from in and close conn.
func upgrade(w http.ResponseWriter, r *http.Request, protocol string, headers ...string) (conn net.Conn, in *bufio.Reader, ok bool) {
	conn, buf, err := http.NewResponseController(w).Hijack()
	if err != nil {
		fail(w, r, fmt.Errorf("taking over the connection: %w", err))
		return nil, nil, false
	}
	head := append([]string{"HTTP/1.1 101 Switching Protocols", "Connection: Upgrade", "Upgrade: " + protocol}, headers...)
	if _, err := io.WriteString(conn, strings.Join(head, "\r\n")+"\r\n\r\n"); err != nil {
		_ = conn.Close()
		return nil, nil, false
	}
	return conn, buf.Reader, true
}
