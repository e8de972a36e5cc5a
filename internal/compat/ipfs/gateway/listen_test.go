package gateway

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"testing"
)

func TestAddresses(t *testing.T) {
	for _, addr := range []string{"127.0.0.1:0", "127.0.0.1:8080", "127.9.9.9:80", "[::1]:8080", "localhost:8080", "[::ffff:127.0.0.1]:80"} {
		ok(t, CheckAddress(addr))
	}
	for _, addr := range []string{
		"", ":8080", "8080", "0.0.0.0:8080", "[::]:8080", "192.0.2.7:8080", "example.com:80", "127.0.0.1",
		"127.0.0.1:http", "127.0.0.1:70000", "127.0.0.1:-1", "/ip4/127.0.0.1/tcp/8080",
	} {
		if err := CheckAddress(addr); !errors.Is(err, ErrAddress) {
			t.Errorf("%q: %v", addr, err)
		}
		if ln, err := Listen(addr); err == nil {
			_ = ln.Close()
			t.Errorf("Listen(%q) succeeded", addr)
		}
	}
}

// serveAt serves s on a free port until the test ends.
func serveAt(t *testing.T, s Source) string {
	t.Helper()
	ln, err := Listen("127.0.0.1:0")
	ok(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- Serve(ctx, ln, New(s, nil), nil) }()
	t.Cleanup(func() {
		cancel()
		http.DefaultClient.CloseIdleConnections()
		ok(t, <-ended)
	})
	return ln.Addr().String()
}

func TestServeOverTCP(t *testing.T) {
	s, _, root := site(t)
	addr := serveAt(t, s)
	_, port, err := net.SplitHostPort(addr)
	ok(t, err)
	for host, want := range map[string]int{
		"": 200, "localhost": 200, "LOCALHOST:" + port: 200, "[::1]:" + port: 200, "127.0.0.1:1": 200,
		"example.com": 403, "example.com:" + port: 403, "192.0.2.7:" + port: 403, "localhost.example.com": 403, "127.0.0.1.example.com:" + port: 403, "[": 403,
	} {
		r, err := http.NewRequestWithContext(t.Context(), "GET", "http://"+addr+"/ipfs/"+root.String()+"/large.bin", nil)
		ok(t, err)
		r.Host = host
		resp, err := http.DefaultClient.Do(r)
		ok(t, err)
		b, err := io.ReadAll(resp.Body)
		ok(t, err)
		ok(t, resp.Body.Close())
		equal(t, "status for "+host, resp.StatusCode, want)
		equal(t, "content for "+host, string(b) == large, want == 200)
	}
}

// TestTruncatedCARIsAnError checks that a client notices a CAR file that lacks a block.
func TestTruncatedCARIsAnError(t *testing.T) {
	s, _, root := site(t)
	delete(s.blocks, s.cid(t, root, "page/x.css"))
	resp, err := http.Get("http://" + serveAt(t, s) + "/ipfs/" + root.String() + "?format=car")
	if err == nil {
		_, err = io.ReadAll(resp.Body)
		_ = resp.Body.Close()
	}
	if err == nil {
		t.Error("the truncated response was read without an error")
	}
}

// TestShutdownCancelsRequests stops the server while a request waits for a block.
func TestShutdownCancelsRequests(t *testing.T) {
	s, _, root := site(t)
	s.enter, s.hold = make(chan struct{}, 1), make(chan struct{})
	ln, err := Listen("127.0.0.1:0")
	ok(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	ended, asked := make(chan error, 1), make(chan struct{})
	go func() { ended <- Serve(ctx, ln, New(s, nil), nil) }()
	go func() {
		defer close(asked)
		if resp, err := http.Get("http://" + ln.Addr().String() + "/ipfs/" + root.String()); err == nil {
			_ = resp.Body.Close()
		}
	}()
	<-s.enter
	cancel()
	ok(t, <-ended)
	<-asked
	http.DefaultClient.CloseIdleConnections()
	if _, err := net.Dial("tcp", ln.Addr().String()); err == nil {
		t.Error("the port is still open")
	}
}
