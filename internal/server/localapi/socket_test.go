package localapi

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
)

func TestLongDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), strings.Repeat("d", 150), strings.Repeat("e", 150))
	n := fake(t)
	s := serve(t, n, dir)
	st, err := dial(t, dir).Status(t.Context())
	ok(t, err)
	equal(t, "status", st, n.State)
	ok(t, s.Close())
	if _, err := os.Lstat(filepath.Join(dir, socketName)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the socket after Close: %v", err)
	}
}

func TestModes(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "home")
	serve(t, fake(t), dir)
	for path, want := range map[string]os.FileMode{dir: 0o700, filepath.Join(dir, socketName): 0o600} {
		info, err := os.Lstat(path)
		ok(t, err)
		equal(t, path, info.Mode().Perm(), want)
	}
}

func TestDialWithoutNode(t *testing.T) {
	dir := t.TempDir()
	var none *NotRunningError
	if _, err := Dial(dir); !errors.As(err, &none) || none.Dir != dir {
		t.Errorf("an empty directory: got %v", err)
	}
	if _, err := Dial(filepath.Join(dir, "none")); !errors.As(err, &none) {
		t.Errorf("no directory: got %v", err)
	}
	leaveStaleSocket(t, dir)
	if _, err := Dial(dir); !errors.As(err, &none) {
		t.Errorf("a dead socket: got %v", err)
	}
}

// leaveStaleSocket leaves a socket in dir, as a killed node does.
func leaveStaleSocket(t *testing.T, dir string) {
	t.Helper()
	ln, _, err := bind(dir)
	ok(t, err)
	ok(t, ln.Close())
	_, err = os.Lstat(filepath.Join(dir, socketName))
	ok(t, err)
}

func TestStaleSocketIsReplaced(t *testing.T) {
	dir := t.TempDir()
	leaveStaleSocket(t, dir)
	serve(t, fake(t), dir)
	_, err := dial(t, dir).Status(t.Context())
	ok(t, err)
}

func TestLiveSocketIsKept(t *testing.T) {
	dir := t.TempDir()
	serve(t, fake(t), dir)
	if _, err := Listen(dir, nil, nil); !errors.Is(err, api.ErrInUse) {
		t.Errorf("got %v", err)
	}
	_, err := dial(t, dir).Status(t.Context())
	ok(t, err)
}

func TestFileAtSocketPath(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, socketName)
	ok(t, os.WriteFile(path, []byte("precious"), 0o600))
	if _, err := Listen(dir, nil, nil); err == nil || !strings.Contains(err.Error(), "not a socket") {
		t.Errorf("got %v", err)
	}
	data, err := os.ReadFile(path)
	ok(t, err)
	equal(t, "the file", string(data), "precious")
}

func TestCloseWithoutRun(t *testing.T) {
	dir := t.TempDir()
	s, err := Listen(dir, nil, nil)
	ok(t, err)
	ok(t, errors.Join(s.Close(), s.Close()))
	ok(t, s.Run(t.Context()))
	again, err := Listen(dir, nil, nil)
	ok(t, err)
	ok(t, again.Close())
}

func TestRunEndsWithItsContext(t *testing.T) {
	s, err := Listen(t.TempDir(), nil, nil)
	ok(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	ok(t, s.Run(ctx))
	ok(t, s.Close())
}

func TestTrust(t *testing.T) {
	for _, c := range []struct {
		uid, own int
		want     bool
	}{{1000, 1000, true}, {0, 1000, true}, {1000, 0, true}, {1001, 1000, false}} {
		equal(t, "trusted", trusted(c.uid, c.own), c.want)
	}
}

func TestOtherUserIsRejected(t *testing.T) {
	dir := t.TempDir()
	s, err := Listen(dir, nil, nil)
	ok(t, err)
	s.ln.check = func(c *net.UnixConn) error {
		uid, _, err := peerCredentials(c)
		if err != nil || uid != os.Getuid() {
			t.Errorf("the kernel says user %d, %v", uid, err)
		}
		return ErrForbidden
	}
	ran := make(chan error, 1)
	go func() { ran <- s.Run(context.Background()) }()
	t.Cleanup(func() { ok(t, errors.Join(s.Close(), <-ran)) })
	if _, err := dial(t, dir).Status(t.Context()); !errors.Is(err, ErrGone) {
		t.Errorf("got %v", err)
	}
}

func TestConnectionsAreBounded(t *testing.T) {
	dir := t.TempDir()
	s := serve(t, fake(t), dir)
	for range maxConns {
		conn, err := connect(t.Context(), dir)
		ok(t, err)
		t.Cleanup(func() { _ = conn.Close() })
	}
	c := dial(t, dir) // accepted after all the others, and closed immediately
	if _, err := c.Status(t.Context()); !errors.Is(err, ErrGone) {
		t.Errorf("got %v", err)
	}
	equal(t, "open", s.ln.open.Load(), maxConns)
}

func TestWindowsHaveTheirOwnLimit(t *testing.T) {
	l := &guardedListener{}
	for i := range maxWindows + 1 {
		l.open.Add(1)
		err := CountAsWindow(withConn(t.Context(), &countedConn{listener: l, count: &l.open}))
		equal(t, "refused", err != nil, i == maxWindows)
	}
	equal(t, "open", l.open.Load(), 1)
	equal(t, "windows", l.windows.Load(), maxWindows)
}

func TestNodeDiesMidResponse(t *testing.T) {
	dir := t.TempDir()
	ln, _, err := bind(dir)
	ok(t, err)
	t.Cleanup(func() { _ = ln.Close() })
	go func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			_, _ = c.Write([]byte("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n"))
			_ = c.Close()
		}
	}()
	var got strings.Builder
	if _, err := dial(t, dir).Result(t.Context(), api.JobStatus{}.Job, &got); !errors.Is(err, ErrGone) {
		t.Errorf("got %v after %q", err, got.String())
	}
}

// TestListenAlso checks that another socket has its own handler, and ends with the server.
func TestListenAlso(t *testing.T) {
	s, other, dir := serve(t, fake(t), t.TempDir()), fake(t), t.TempDir()
	other.State.Name = "other"
	_, err := s.ListenAlso(dir, other.Handler())
	ok(t, err)
	c := dial(t, dir)
	st, err := c.Status(t.Context())
	ok(t, err)
	equal(t, "the name", st.Name, "other")
	ok(t, s.Close())
	if !c.WaitGone(t.Context()) {
		t.Error("the other socket outlives the server")
	}
	if late, err := s.ListenAlso(dir, other.Handler()); late != nil || err != nil {
		t.Errorf("after Close: got %v, %v", late, err)
	}
}
