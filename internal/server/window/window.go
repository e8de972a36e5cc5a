// Package window lets a local process read content through shared memory. The protocol is in
// docs/reference/fsspec.md.
//
// The node reads each block into a slot of that memory and verifies it there. Only the node can write to
// the memory, and only while the reader waits for a reply, so the reader gets exactly the verified bytes.
// A descriptor of the block's file would save no copy, because the node must read the block to verify it,
// and the file could change afterwards.
// A task could also reopen that file for writing, unless it came from a read-only mount, which not every
// node can make.
//
// Concurrency: a Window belongs to one goroutine.
package window

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/internal/server/localapi/route"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// slotSize holds one leaf of an imported file.
	slotSize = unixfs.ChunkSize
	// slots is enough for a batch of new leaves and those of the row group before it.
	slots = 8
	// memorySize is the size of a window's shared memory.
	memorySize = slots * slotSize
	// maxFiles limits the files that a window keeps open, which saves it from locating their blocks again.
	maxFiles = 4
	// maxRequest limits the line of a request.
	maxRequest = 1 << 10
)

// request asks for the range from Offset to End. The reader expects to go on to Until.
type request struct {
	CID    protocol.CID `json:"cid"`
	Offset int64        `json:"offset"`
	End    int64        `json:"end"`
	Until  int64        `json:"until"`
	Slots  []int        `json:"slots"` // those that the node may overwrite
}

// reply has the start and the end of the range in each of the first slots of a request.
type reply struct {
	Size    int64            `json:"size"`
	Extents [][2]int64       `json:"extents,omitempty"`
	Error   *route.ErrorBody `json:"error,omitempty"`
}

// Content gives a Window its files.
type Content interface {
	// Open opens the file under root. Its reads use ctx.
	Open(ctx context.Context, root protocol.CID) (*unixfs.File, error)
	// Explain returns the error that a user should see for a failure to open or read that file.
	Explain(root protocol.CID, err error) error
}

// Window is the node's side of one reader's shared memory.
type Window struct {
	content Content
	memory  *memory
	files   []openFile // most recently used first
}

type openFile struct {
	*unixfs.File
	root  protocol.CID
	close context.CancelFunc // ends its read-ahead
}

// New creates a window. It fails on a system that cannot seal memory. The caller must call Close.
func New(content Content) (*Window, error) {
	m, err := newMemory()
	if err != nil {
		return nil, fmt.Errorf("creating shared memory: %w", err)
	}
	return &Window{content: content, memory: m}, nil
}

// File returns the descriptor of the memory, which may be sent to any process.
func (w *Window) File() *os.File { return w.memory.file }

// Close releases the node's part of the window. The reader's mapping keeps its content.
func (w *Window) Close() {
	w.keepFiles(0)
	w.memory.close()
}

// Serve answers requests until in ends or ctx is done. A reader that finds the connection closed asks again
// elsewhere, so neither needs a reply.
func (w *Window) Serve(ctx context.Context, in io.Reader, out io.Writer) error {
	lines, replies := bufio.NewScanner(in), json.NewEncoder(out)
	lines.Buffer(nil, maxRequest)
	for lines.Scan() {
		answer, err := w.answer(ctx, lines.Bytes())
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			answer.Error, _ = route.EncodeError(ctx, err)
		}
		if err := replies.Encode(answer); err != nil {
			return err
		}
	}
	return lines.Err()
}

func (w *Window) answer(ctx context.Context, line []byte) (reply, error) {
	q, err := decode(line)
	if err == nil {
		err = w.memory.checkAllocated()
	}
	if err != nil {
		return reply{}, fmt.Errorf("%w: %w", api.ErrInput, err)
	}
	if i := slices.IndexFunc(w.files, func(f openFile) bool { return f.root == q.CID }); i >= 0 {
		f := w.files[i]
		w.files = slices.Delete(w.files, i, i+1)
		if answer, err := w.use(f, q); err == nil {
			return answer, nil
		}
		// The blocks may have moved since the file was opened.
	}
	ctx, cancel := context.WithCancel(ctx)
	f, err := w.content.Open(ctx, q.CID)
	if err != nil {
		cancel()
		return reply{}, w.content.Explain(q.CID, err)
	}
	answer, err := w.use(openFile{f, q.CID, cancel}, q)
	return answer, w.content.Explain(q.CID, err)
}

func decode(line []byte) (q request, err error) {
	if err := json.Unmarshal(line, &q); err != nil {
		return q, err
	}
	if q.Offset < 0 {
		return q, fmt.Errorf("the offset %d is negative", q.Offset)
	}
	var named [slots]bool
	for _, slot := range q.Slots {
		if slot < 0 || slot >= slots || named[slot] {
			return q, fmt.Errorf("the slots must be distinct numbers from 0 to %d", slots-1)
		}
		named[slot] = true
	}
	return q, q.CID.Check()
}

// use answers a request from a file that is not in w.files. It keeps the file open, unless that fails.
func (w *Window) use(f openFile, q request) (reply, error) {
	extents, err := w.fill(f.File, q)
	if err != nil {
		f.close()
		return reply{}, err
	}
	w.keepFiles(maxFiles - 1)
	w.files = slices.Insert(w.files, 0, f)
	return reply{Size: f.Size(), Extents: extents}, nil
}

// fill reads consecutive leaves into the slots of q. Remote ones beyond the range are fetched meanwhile.
func (w *Window) fill(f *unixfs.File, q request) (extents [][2]int64, err error) {
	f.ReadAheadUntil(max(q.End, q.Until))
	at := q.Offset
	for _, slot := range q.Slots {
		start, n, err := f.ReadLeaves(w.memory.bytes[slot*slotSize:][:slotSize], at, q.End)
		if n == 0 {
			return extents, err
		}
		at = start + int64(n)
		extents = append(extents, [2]int64{start, at})
	}
	return extents, nil
}

// keepFiles closes all but the n most recently used files.
func (w *Window) keepFiles(n int) {
	n = min(n, len(w.files))
	for _, f := range w.files[n:] {
		f.close()
	}
	w.files = slices.Delete(w.files, n, len(w.files))
}
