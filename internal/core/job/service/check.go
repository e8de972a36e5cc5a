package service

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/meshnode/meshnode/scheduler"
)

// maxResponse bounds what is read of the response to a check.
const maxResponse = 1 << 20

// ErrNotListening is the error of dialing a replica that has not opened its port.
var ErrNotListening = errors.New("the task does not listen on that port")

var errNoAnswer = fmt.Errorf("no answer within %v", scheduler.CheckTimeout)

// dialFunc connects to a replica's port.
type dialFunc func(context.Context) (net.Conn, error)

// ValidPath reports whether a path, which may have a query, can be sent as it is in an HTTP check.
func ValidPath(path string) bool {
	u, err := url.ParseRequestURI(path)
	isUnchanged := err == nil && u.RequestURI() == path
	return isUnchanged && strings.HasPrefix(path, "/") && !strings.Contains(path, " ")
}

// check checks a replica once. With a path, a GET request must get a status from 200 to 399. Without one, the
// port must accept a connection.
func check(ctx context.Context, dial dialFunc, path string) error {
	ctx, cancel := context.WithTimeout(ctx, scheduler.CheckTimeout)
	defer cancel()
	err := exchange(ctx, dial, path)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return errNoAnswer
	}
	return err
}

func exchange(ctx context.Context, dial dialFunc, path string) error {
	conn, err := dial(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	if path == "" {
		return nil
	}
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	status, err := get(conn, path)
	if err != nil {
		return fmt.Errorf("GET %s failed: %w", path, err)
	}
	if status < http.StatusOK || status >= http.StatusBadRequest {
		return fmt.Errorf("GET %s returned the status %d", path, status)
	}
	return nil
}

// get sends a request, and returns the status of the response.
func get(conn net.Conn, path string) (int, error) {
	u, err := url.ParseRequestURI(path)
	if err != nil {
		return 0, err
	}
	request := &http.Request{
		Method: http.MethodGet, URL: u, Host: "localhost", Close: true, Header: http.Header{"User-Agent": {"meshnode-check"}},
	}
	if err := request.Write(conn); err != nil {
		return 0, err
	}
	response, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxResponse)), request)
	if err != nil { // its text may quote a secret, and every member can read a job's status
		return 0, errors.New("the replica sent no HTTP response")
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, response.Body) // or the server would log a broken connection; only the status counts
	return response.StatusCode, nil
}
