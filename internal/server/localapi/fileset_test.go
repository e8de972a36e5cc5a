package localapi

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/node"
	"github.com/meshnode/meshnode/protocol"
)

// fill adds two members to a new file set, and returns its name and its Close.
func fill(t *testing.T, c *Client) (input string, release func() error) {
	t.Helper()
	set, err := c.NewFileSet(t.Context(), nil)
	ok(t, err)
	for _, member := range []string{"one", "two"} {
		_, err = set.Add(strings.NewReader(member))
		ok(t, err)
	}
	input, err = set.Finish()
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
	equal(t, "the set", got.String(), "onetwo")
	ok(t, release())
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for err == nil {
		err = c.Cat(ctx, root, io.Discard)
	}
	if !errors.Is(err, node.ErrNotFound) {
		t.Errorf("reading a closed set: %v", err)
	}
}

func TestFileSetReportsProgress(t *testing.T) {
	_, c := pair(t)
	const size = 8 << 20
	var sent int64
	set, err := c.NewFileSet(t.Context(), func(done, _ int64) { sent = done })
	ok(t, err)
	defer set.Close()
	_, err = set.Add(io.LimitReader(endless{}, size))
	ok(t, err)
	if sent < size/2 {
		t.Errorf("%d of %d bytes were reported", sent, size)
	}
}

func TestFileSetOfEarlierReleaseIsAFile(t *testing.T) {
	input, release := fill(t, newClient("/home", firstReleaseNode{}))
	got, err := os.ReadFile(input)
	ok(t, err)
	equal(t, "the set", string(got), "onetwo")
	ok(t, release())
	if _, err := os.Stat(input); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the file of a closed set: %v", err)
	}
}

func TestFileSetReportsTheNodesError(t *testing.T) {
	n, c := pair(t)
	n.Fail("StoreFileSet", node.ErrInput)
	set, err := c.NewFileSet(t.Context(), nil)
	ok(t, err)
	defer set.Close()
	if _, err := set.Add(endless{}); !errors.Is(err, node.ErrInput) {
		t.Errorf("got %v", err)
	}
}

func TestFileSetCanceled(t *testing.T) {
	_, c := pair(t)
	ctx, cancel := context.WithCancel(t.Context())
	set, err := c.NewFileSet(ctx, nil)
	cancel()
	ok(t, err)
	defer set.Close()
	if _, err := set.Add(endless{}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
