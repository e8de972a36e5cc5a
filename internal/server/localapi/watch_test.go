package localapi

import (
	"errors"
	"io"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
)

// hung returns a client for a suspended node: the kernel accepts connections, but nothing responds.
func hung(t *testing.T) *Client {
	dir := t.TempDir()
	ln, _, err := bind(dir)
	ok(t, err)
	t.Cleanup(func() { _ = ln.Close() })
	c := dial(t, dir)
	c.timeout, c.probeInterval = 50*time.Millisecond, 10*time.Millisecond
	return c
}

// TestHungNodeTimesOut checks that calls without a deadline fail and identify the process.
func TestHungNodeTimesOut(t *testing.T) {
	c := hung(t)
	for name, call := range map[string]func() error{
		"status": func() error { _, err := c.Status(t.Context()); return err },
		"jobs":   func() error { _, err := c.Jobs(t.Context()); return err },
		"doctor": func() error { _, err := c.Checkup(t.Context()); return err },
		"cat":    func() error { return c.Cat(t.Context(), api.JobStatus{}.Job, io.Discard) },
		"add":    func() error { _, err := c.Add(t.Context(), t.TempDir(), nil); return err },
		"submit": func() error { _, err := c.Submit(t.Context(), api.JobSpec{}, nil); return err },
	} {
		var silent *SilentError
		if err := call(); !errors.As(err, &silent) || !errors.Is(err, ErrGone) {
			t.Errorf("%s: %v", name, err)
		} else if silent.PID != 0 && silent.PID != os.Getpid() {
			t.Errorf("%s: it names process %d, not %d", name, silent.PID, os.Getpid())
		}
	}
}

// TestCheckupMayBeSlow checks that only a probe can call a node hung while it tries a GPU's driver.
func TestCheckupMayBeSlow(t *testing.T) {
	dir := t.TempDir()
	ln, _, err := bind(dir)
	ok(t, err)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `[{"check": "GPU driver"}]`)
	})}
	go func() { _ = server.Serve(ln) }()
	t.Cleanup(func() { _ = server.Close() })

	c := dial(t, dir)
	c.timeout = time.Nanosecond // every response takes longer
	c.probeInterval = time.Hour
	if found, err := c.Checkup(t.Context()); err != nil || len(found) != 1 {
		t.Errorf("got %v, %v", found, err)
	}
}

// TestNodeHangsMidResponse checks that a call also fails after its response has started.
func TestNodeHangsMidResponse(t *testing.T) {
	dir := t.TempDir()
	ln, _, err := bind(dir)
	ok(t, err)
	t.Cleanup(func() { _ = ln.Close() })
	go func() {
		_, _ = ln.Accept() // the connection made by dial
		if c, err := ln.Accept(); err == nil {
			_, _ = c.Read(make([]byte, 1<<10)) // the client rejects a response that precedes its request
			_, _ = c.Write([]byte("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n"))
			<-t.Context().Done()
			_ = c.Close()
		}
	}()
	c := dial(t, dir)
	c.isSupported.Store(true) // this node answers only one request
	c.timeout, c.probeInterval = 50*time.Millisecond, 10*time.Millisecond
	var silent *SilentError
	if err := c.Cat(t.Context(), api.JobStatus{}.Job, io.Discard); !errors.As(err, &silent) {
		t.Errorf("got %v", err)
	}
}
