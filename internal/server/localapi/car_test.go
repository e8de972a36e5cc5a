package localapi

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

// addFile adds a file with the given content to the node.
func addFile(t *testing.T, c *Client, text string) protocol.CID {
	t.Helper()
	path := filepath.Join(t.TempDir(), "in")
	ok(t, os.WriteFile(path, []byte(text), 0o600))
	a, err := c.Add(t.Context(), path, nil)
	ok(t, err)
	return a.CID
}

func TestCARs(t *testing.T) {
	_, from := pair(t)
	n, to := pair(t)
	c := addFile(t, from, "some text")
	var file bytes.Buffer
	ok(t, route.ExportCAR.Call(t.Context(), from, c, &file))
	size := int64(file.Len())
	for _, said := range []int64{size, 0} {
		var done, total int64
		got, err := importCAR(t.Context(), to, bytes.NewReader(file.Bytes()), said, func(d, all int64) { done, total = d, all })
		ok(t, err)
		equal(t, "imported", got, api.ImportedCAR{Roots: []protocol.CID{c}, Blocks: 1, Bytes: size, Copies: 1})
		equal(t, "progress", [2]int64{done, total}, [2]int64{size, said})
	}
	var out bytes.Buffer
	ok(t, to.Cat(t.Context(), c, &out))
	equal(t, "imported content", out.String(), "some text")

	if err := route.ExportCAR.Call(t.Context(), to, absent(), &out); !errors.Is(err, api.ErrNotFound) {
		t.Errorf("got %v", err)
	}
	n.Fail("ExportCAR", api.ErrNotFound)
	if err := route.ExportCAR.Call(t.Context(), to, c, &out); !errors.Is(err, api.ErrNotFound) {
		t.Errorf("got %v", err)
	}
}

func absent() protocol.CID { return protocol.NewCID(protocol.CodecRaw, []byte("absent")) }

// endless is an infinite stream that is not a CAR file.
type endless struct{}

func (endless) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}

func TestBadCARs(t *testing.T) {
	_, c := pair(t)
	for name, r := range map[string]io.Reader{"text": strings.NewReader("hello"), "nothing": strings.NewReader(""), "no end": endless{}} {
		_, err := importCAR(t.Context(), c, r, 0, nil)
		if !errors.Is(err, api.ErrInput) || !strings.Contains(err.Error(), "not a CAR file") {
			t.Errorf("%s: got %v", name, err)
		}
	}
	broken := errors.New("the pipe is broken")
	if _, err := importCAR(t.Context(), c, io.MultiReader(strings.NewReader("\x3a"), iotest.ErrReader(broken)), 0, nil); !errors.Is(err, broken) {
		t.Errorf("got %v", err)
	}
}

func TestImportCARCanceled(t *testing.T) {
	n, c := pair(t)
	n.Hangs["ImportCAR"] = true
	ctx, cancel := context.WithCancel(t.Context())
	go func() { <-n.Entered; cancel() }()
	if _, err := importCAR(ctx, c, strings.NewReader("x"), 1, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func importCAR(ctx context.Context, c *Client, r io.Reader, size int64, report api.Progress) (api.ImportedCAR, error) {
	return route.ImportCAR.Call(ctx, c, route.Content{Body: r, Size: size}, report)
}
