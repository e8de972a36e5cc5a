package loopback

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestAddresses(t *testing.T) {
	t.Parallel()
	for _, addr := range []string{"127.0.0.1:0", "127.9.9.9:80", "[::1]:8080", "localhost:8080", "LOCALHOST:0", "[::ffff:127.0.0.1]:80"} {
		if err := CheckAddress(addr); err != nil {
			t.Error(err)
		}
	}
	for _, addr := range []string{
		"", ":8080", "8080", "0.0.0.0:8080", "[::]:8080", "192.0.2.7:80", "example.com:80", "127.0.0.1", "127.0.0.1:http", "127.0.0.1:70000", "127.0.0.1:-1",
	} {
		if _, err := Listen(addr); !errors.Is(err, ErrAddress) {
			t.Errorf("%q: %v", addr, err)
		}
	}
}

// startServer serves h with the given function until wait is called.
func startServer(t *testing.T, serve func(context.Context, net.Listener, http.Handler) error, h http.HandlerFunc) (addr string, stop, wait func()) {
	t.Helper()
	ln, err := Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- serve(ctx, ln, h) }()
	return ln.Addr().String(), cancel, func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}
}

func serving(ctx context.Context, ln net.Listener, h http.Handler) error {
	return Serve(ctx, ln, h, nil)
}

func reading(ctx context.Context, ln net.Listener, h http.Handler) error {
	return ServeReadOnly(ctx, ln, h, nil)
}

// sendRaw sends a raw request and returns the status line. The connection stays open.
func sendRaw(t *testing.T, addr, text string) string {
	t.Helper()
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	if _, err := io.WriteString(c, strings.ReplaceAll(text, "\n", "\r\n")); err != nil {
		t.Fatal(err)
	}
	status, err := bufio.NewReader(c).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(status)
}

// TestMissingBody announces a body but never sends it, to a handler that does not read it.
func TestMissingBody(t *testing.T) {
	t.Parallel()
	addr, _, wait := startServer(t, serving, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "here") })
	defer wait()
	if status := sendRaw(t, addr, "GET / HTTP/1.1\nHost: localhost\nContent-Length: 5\n\n"); status != "HTTP/1.1 200 OK" {
		t.Errorf("got %s", status)
	}
	if status := sendRaw(t, addr, "GET / HTTP/1.1\nHost: example.org\n\n"); status != "HTTP/1.1 403 Forbidden" {
		t.Errorf("another host: %s", status)
	}
}

// TestShutdown stops the server during a request. ServeReadOnly cancels the request at once, while
// Serve lets it finish.
func TestShutdown(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name  string
		serve func(context.Context, net.Listener, http.Handler) error
		ended bool // canceled by the server
	}{{"Serve", serving, false}, {"ServeOnly", reading, true}} {
		entered, done, how := make(chan struct{}), make(chan struct{}), make(chan bool, 1)
		addr, stop, wait := startServer(t, test.serve, func(_ http.ResponseWriter, r *http.Request) {
			close(entered)
			select {
			case <-r.Context().Done():
				how <- true
			case <-done:
				how <- false
			}
		})
		asked := make(chan struct{})
		go func() {
			defer close(asked)
			if resp, err := http.Get("http://" + addr); err == nil {
				_ = resp.Body.Close()
			}
			http.DefaultClient.CloseIdleConnections()
		}()
		<-entered
		stop()
		if !test.ended {
			close(done)
		}
		wait()
		if ended := <-how; ended != test.ended {
			t.Errorf("%s: request canceled: %v", test.name, ended)
		}
		<-asked
	}
}
