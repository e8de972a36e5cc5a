package route

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/meshnode/meshnode/api"
)

// Upgrade is a route that takes a Q and then speaks another protocol on its connection.
type Upgrade[Q any] struct {
	Route    Route
	Protocol string // the value of the Upgrade header
}

func upgrade[Q any](pattern, protocol string) Upgrade[Q] {
	return Upgrade[Q]{Route{Pattern: pattern}, protocol}
}

// Accept takes over a request's connection, and confirms the protocol with the given header lines. The
// caller must read from in and close conn.
type Accept func(headers ...string) (conn net.Conn, in *bufio.Reader, err error)

// Handle serves the route with f. An error of f before it calls accept becomes an error response.
func (u Upgrade[Q]) Handle(mux *http.ServeMux, f func(r *http.Request, q Q, accept Accept) error) {
	u.Route.register(mux, func(w http.ResponseWriter, r *http.Request) {
		var q Q
		if !u.Route.accept(w, r, &q) {
			return
		}
		if !strings.EqualFold(r.Header.Get("Upgrade"), u.Protocol) {
			Fail(w, r, fmt.Errorf("%w: this route requires the header Upgrade: %s", api.ErrInput, u.Protocol))
			return
		}
		taken := false
		err := f(r, q, func(headers ...string) (net.Conn, *bufio.Reader, error) {
			conn, buf, err := http.NewResponseController(w).Hijack()
			if err != nil {
				return nil, nil, fmt.Errorf("taking over the connection: %w", err)
			}
			taken = true
			head := append([]string{"HTTP/1.1 101 Switching Protocols", "Connection: Upgrade", "Upgrade: " + u.Protocol}, headers...)
			if _, err := io.WriteString(conn, strings.Join(head, "\r\n")+"\r\n\r\n"); err != nil {
				_ = conn.Close()
				return nil, nil, err
			}
			return conn, buf.Reader, nil
		})
		if err != nil && !taken {
			Fail(w, r, err)
		}
	})
}

// Call calls the route and returns the connection, which lasts until ctx is done or it is closed.
func (u Upgrade[Q]) Call(ctx context.Context, conn Conn, q Q) (io.ReadWriteCloser, error) {
	request, err := u.Route.encode(&q)
	if err != nil {
		return nil, err
	}
	request.Upgrade = u.Protocol
	resp, err := send(ctx, conn, request)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusSwitchingProtocols {
		_ = resp.Body.Close()
		return nil, fmt.Errorf("%w: it answered %s to %s", ErrOldNode, resp.Status, u.Route.Pattern)
	}
	return resp.Body.(io.ReadWriteCloser), nil // as net/http promises for this status
}
