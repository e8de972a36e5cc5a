package window

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/protocol"
)

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// blocks is the Content of some files in memory.
type blocks struct {
	sync.Map
	opened []context.Context
	moved  int // the files that were opened earlier than this one find no blocks
}

func (b *blocks) Put(_ context.Context, c protocol.CID, data []byte) error {
	b.Store(c, bytes.Clone(data))
	return nil
}

func (b *blocks) Open(ctx context.Context, root protocol.CID) (*unixfs.File, error) {
	b.opened = append(b.opened, ctx)
	return unixfs.NewFile(ctx, getter{b, len(b.opened)}, root)
}

func (*blocks) Explain(_ protocol.CID, err error) error { return err }

func (b *blocks) add(t *testing.T, size int) (protocol.CID, []byte) {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	root, _, err := unixfs.Write(t.Context(), dag.AdderFor(b), bytes.NewReader(data))
	ok(t, err)
	return root, data
}

type getter struct {
	*blocks
	number int
}

func (g getter) Get(_ context.Context, c protocol.CID) ([]byte, error) {
	data, found := g.Load(c)
	if !found || g.number <= g.moved {
		return nil, dag.ErrNotFound
	}
	return data.([]byte), nil
}

func newWindow(t *testing.T, content Content) *Window {
	w, err := New(content)
	ok(t, err)
	t.Cleanup(w.Close)
	return w
}

func allocate(t *testing.T, w *Window) { ok(t, unix.Fallocate(int(w.File().Fd()), 0, 0, memorySize)) }

// ask sends a request for a file, with further fields.
func ask(t *testing.T, w *Window, root protocol.CID, fields string) (answer reply) {
	t.Helper()
	var out bytes.Buffer
	ok(t, w.Serve(t.Context(), strings.NewReader(fmt.Sprintf(`{"cid": %q, %s}`, root, fields)), &out))
	ok(t, json.Unmarshal(out.Bytes(), &answer))
	return answer
}

func TestSlotsGetWholeLeaves(t *testing.T) {
	content := &blocks{}
	root, data := content.add(t, 2*slotSize+5)
	w := newWindow(t, content)
	allocate(t, w)
	got := ask(t, w, root, `"offset": 1048577, "end": 9999999, "slots": [7, 2, 3]`)
	want := [][2]int64{{slotSize, 2 * slotSize}, {2 * slotSize, 2*slotSize + 5}}
	if got.Size != int64(len(data)) || !slices.Equal(got.Extents, want) {
		t.Fatalf("got %+v, want the extents %v", got, want)
	}
	if !bytes.Equal(slices.Concat(w.memory.bytes[7*slotSize:], w.memory.bytes[2*slotSize:][:5]), data[slotSize:]) {
		t.Error("the slots have the wrong content")
	}
	if got := ask(t, w, root, `"offset": 9999990, "end": 9999999, "slots": [0]`); got.Error != nil || got.Extents != nil {
		t.Errorf("got %+v beyond the end", got)
	}
}

func TestBadRequestsAreRefused(t *testing.T) {
	content := &blocks{}
	root, _ := content.add(t, 5)
	w := newWindow(t, content)
	refused := func(root protocol.CID, fields string) {
		t.Helper()
		if got := ask(t, w, root, fields); got.Error == nil || got.Error.Code != "bad_input" {
			t.Errorf("%s: got %+v, want bad_input", fields, got)
		}
	}
	refused(root, `"end": 1, "slots": [0]`) // the memory is not allocated
	allocate(t, w)
	refused("", `"end": 1, "slots": [0]`)
	for _, fields := range []string{`"slots": [8]`, `"slots": [-1]`, `"slots": [1, 1]`, `"offset": -1`, `"end": "x"`, `]`} {
		refused(root, fields)
	}
	if err := w.Serve(t.Context(), strings.NewReader(strings.Repeat(" ", 2*maxRequest)), &bytes.Buffer{}); err == nil {
		t.Error("an endless line was accepted")
	}
}

func TestFewFilesStayOpen(t *testing.T) {
	content := &blocks{}
	w := newWindow(t, content)
	allocate(t, w)
	for size := range 2 * maxFiles {
		root, _ := content.add(t, size)
		ask(t, w, root, `"end": 1, "slots": [0]`)
		ask(t, w, root, `"end": 1, "slots": [0]`)
	}
	if len(content.opened) != 2*maxFiles {
		t.Errorf("%d files were opened %d times", 2*maxFiles, len(content.opened))
	}
	for i, ctx := range content.opened {
		if closed := ctx.Err() != nil; closed != (i < maxFiles) {
			t.Errorf("file %d: closed = %t", i, closed)
		}
	}
}

func TestAFileIsOpenedAgainIfItsBlocksHaveMoved(t *testing.T) {
	content := &blocks{}
	root, _ := content.add(t, 2*slotSize)
	w := newWindow(t, content)
	allocate(t, w)
	ask(t, w, root, `"end": 1, "slots": [0]`)
	content.moved = 1
	if got := ask(t, w, root, `"offset": 1048576, "end": 1048577, "slots": [0]`); len(got.Extents) != 1 {
		t.Errorf("got %+v", got)
	}
}
