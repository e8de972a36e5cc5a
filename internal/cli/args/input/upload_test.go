package input

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/server/localapi"
	"github.com/meshnode/meshnode/internal/server/localapi/localtest"
	"github.com/meshnode/meshnode/protocol"
)

// connect serves h until the test ends, and returns a client of it.
func connect(t *testing.T, h http.Handler) *localapi.Client {
	t.Helper()
	dir := t.TempDir()
	s, err := localapi.Listen(dir, h, nil)
	ok(t, err)
	ran := make(chan error, 1)
	go func() { ran <- s.Run(context.Background()) }()
	c, err := localapi.Dial(dir)
	ok(t, err)
	t.Cleanup(func() { ok(t, errors.Join(c.Close(), s.Close(), <-ran)) })
	return c
}

func pair(t *testing.T) (*localtest.Node, *localapi.Client) {
	n := localtest.New("")
	return n, connect(t, n.Handler())
}

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// endless is an infinite stream.
type endless struct{}

func (endless) Read(b []byte) (int, error) { return len(b), nil }

func checkSet(t *testing.T, got string) {
	t.Helper()
	if got != "onetwo" {
		t.Errorf("the set is %q, want onetwo", got)
	}
}

// fill adds two members to a new bundle, and returns its name and its Close.
func fill(t *testing.T, c *localapi.Client) (input string, release func() error) {
	t.Helper()
	set := NewBundle(t.Context(), c, nil)
	for _, member := range []string{"one", "two"} {
		_, err := set.Add(strings.NewReader(member))
		ok(t, err)
	}
	input, err := set.Finish()
	ok(t, err)
	return input, set.Close
}

func TestFileSetIsKeptUntilClosed(t *testing.T) {
	_, c := pair(t)
	input, release := fill(t, c)
	root, err := protocol.ParseCID(input)
	ok(t, err)
	var got strings.Builder
	ok(t, c.Cat(t.Context(), root, &got))
	checkSet(t, got.String())
	ok(t, release())
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for err == nil {
		err = c.Cat(ctx, root, io.Discard)
	}
	if !errors.Is(err, api.ErrNotFound) {
		t.Errorf("reading a closed set: %v", err)
	}
}

func TestFileSetReportsProgress(t *testing.T) {
	_, c := pair(t)
	const size = 8 << 20
	var sent int64
	set := NewBundle(t.Context(), c, func(done, _ int64) { sent = done })
	defer set.Close()
	_, err := set.Add(io.LimitReader(endless{}, size))
	ok(t, err)
	if sent < size/2 {
		t.Errorf("%d of %d bytes were reported", sent, size)
	}
}

func TestFileSetReportsTheNodesError(t *testing.T) {
	n, c := pair(t)
	n.Fail("StoreBundle", api.ErrInput)
	set := NewBundle(t.Context(), c, nil)
	defer set.Close()
	if _, err := set.Add(endless{}); !errors.Is(err, api.ErrInput) {
		t.Errorf("got %v", err)
	}
}

func TestFileSetCanceled(t *testing.T) {
	_, c := pair(t)
	ctx, cancel := context.WithCancel(t.Context())
	set := NewBundle(ctx, c, nil)
	cancel()
	defer set.Close()
	if _, err := set.Add(endless{}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
