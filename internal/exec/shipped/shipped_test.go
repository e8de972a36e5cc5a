package shipped

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"

	"go.uber.org/goleak"

	"github.com/meshnode/meshnode/internal/exec/subprocess"
	"github.com/meshnode/meshnode/protocol"
)

func TestMain(m *testing.M) {
	subprocess.ServeIfChild()
	ServeIfWorker(handle)
	goleak.VerifyTestMain(m)
}

func handle(ctx context.Context, c *Call) error {
	switch c.Func {
	case "pid":
		_, err := fmt.Fprint(c.Out, os.Getpid())
		return err
	case "first": // leaves a chunk in flight
		_, err := io.CopyN(c.Out, c.Streams[0], 1)
		return err
	case "die": // while both sides write
		_, _ = io.CopyN(c.Out, c.Streams[0], 3*chunkSize)
		os.Exit(3)
	}
	side, err := c.Beside(ctx, 0)
	if err == nil {
		_, err = io.Copy(c.Out, io.MultiReader(c.Streams[1], side, c.Streams[0]))
	}
	return err
}

// caller returns a function that calls the functions of an executable, and returns their output.
func caller(t *testing.T, path string) func(name string, streams ...io.Reader) (string, error) {
	pool := NewPool(subprocess.Config{Dir: t.TempDir()}, 1)
	t.Cleanup(func() {
		if err := pool.Close(); err != nil {
			t.Error(err)
		}
	})
	e := Executable{Path: path, Confine: func(*subprocess.Run) (func(), error) { return func() {}, nil }}
	beside := func(context.Context, int) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader("side")), nil }
	return func(name string, streams ...io.Reader) (string, error) {
		var out strings.Builder
		err := pool.Call(t.Context(), e, &Call{Func: name, Streams: streams, Beside: beside, Out: &out, Log: io.Discard})
		return out.String(), err
	}
}

func TestCalls(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	call := caller(t, self)
	long := strings.Repeat("0123456", chunkSize)
	for _, size := range []int{0, 1, chunkSize, chunkSize + 1, len(long)} {
		if got, err := call("first", strings.NewReader(long)); err != nil || got != "0" {
			t.Fatalf("the first byte is %q, %v", got, err)
		}
		if got, err := call("copy", strings.NewReader(long[:size]), strings.NewReader("second")); err != nil || got != "secondside"+long[:size] {
			t.Fatalf("a copy of %d bytes has %d, %v", size, len(got), err)
		}
	}
	if _, err := call("copy", iotest.ErrReader(io.ErrUnexpectedEOF), strings.NewReader("")); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a truncated input gave %v", err)
	}
	var failed *subprocess.Error
	if _, err := call("die", strings.NewReader(long)); !errors.As(err, &failed) || failed.Code != 3 {
		t.Errorf("an exit gave %v", err)
	}

	text, _ := call("pid")
	pid, err := strconv.Atoi(text)
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if next, err := call("pid"); err != nil || next == text {
		t.Errorf("after the idle worker %s was killed, the call gave %q, %v", text, next, err)
	}
}

func TestExecutableDoesNotStart(t *testing.T) {
	for script, want := range map[string]string{
		"echo 'no libc' >&2; exit 127":          "no libc",
		"echo 'panic: in init'; echo x; exit 2": "panic: in init",
		"exit 0":                                "exit status 0",
		`printf 'h\0\0\0\0\0\0\0\1x' >&4`:       "incompatible release",
	} {
		path := filepath.Join(t.TempDir(), `a "$name"`)
		if err := os.WriteFile(path, []byte("#!/bin/sh\n"+script), 0o700); err != nil {
			t.Fatal(err)
		}
		_, err := caller(t, path)("pid")
		var failed *subprocess.Error
		if !errors.As(err, &failed) || failed.Kind != protocol.FailHost || failed.Code != protocol.Unavailable {
			t.Fatalf("%s: got %v", script, err)
		}
		if why, _ := WhyUnavailable(failed.Text); !strings.Contains(why, want) {
			t.Errorf("%s: the reason is %q", script, why)
		}
	}
}

func TestLogEndsAtAnyBoundary(t *testing.T) {
	const printed = "a\x00mesh\x00"
	for cut := range len(printed + endOfLog) {
		var got bytes.Buffer
		l := newLogRouter()
		l.attach(&got)
		_, _ = io.WriteString(l, (printed + endOfLog)[:cut])
		_, _ = io.WriteString(l, (printed + endOfLog)[cut:])
		l.finish([]byte("own\n"))
		_, _ = io.WriteString(l, "late")
		if len(l.ended) != 1 || got.String() != printed+"\nown\n" {
			t.Errorf("cut at %d: %d ends, and the log %q", cut, len(l.ended), &got)
		}
	}
}
