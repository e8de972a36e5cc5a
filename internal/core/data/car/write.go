package car

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
)

// ErrCAR is wrapped by errors about the content of a CAR file.
var ErrCAR = errors.New("not a CAR file that meshnode can read")

const (
	// bufferSize is the size of the read and write buffers.
	bufferSize = 64 << 10
	// maxPending limits the links waiting to be followed. Real DAGs have far fewer along any path.
	maxPending = 1 << 22
)

// WriteCAR writes the DAG under root to w as a CARv1 file with one root. See storage.WriteCAR for
// details.
func WriteCAR(ctx context.Context, w io.Writer, g dag.Getter, root protocol.CID, above ...protocol.CID) error {
	out := newCARWriter(ctx, w, g)
	above = slices.DeleteFunc(slices.Clone(above), func(c protocol.CID) bool { return c == root })
	if err := out.file(root, above, []protocol.CID{root}); err != nil {
		return fmt.Errorf("writing the DAG under %s as a CAR file: %w", dag.Describe(root), err)
	}
	return nil
}

// WriteCARBlocks writes a CAR file with one root and only the given blocks, each once.
func WriteCARBlocks(ctx context.Context, w io.Writer, g dag.Getter, root protocol.CID, blocks []protocol.CID) error {
	out := newCARWriter(ctx, w, g)
	if err := out.file(root, blocks, nil); err != nil {
		return fmt.Errorf("writing blocks of %s as a CAR file: %w", dag.Describe(root), err)
	}
	return nil
}

type carWriter struct {
	ctx     context.Context // of one call to Write
	get     dag.Getter
	w       *bufio.Writer
	seen    map[protocol.CID]bool
	pending int // links waiting to be followed
}

func newCARWriter(ctx context.Context, w io.Writer, g dag.Getter) *carWriter {
	return &carWriter{ctx: ctx, get: g, w: bufio.NewWriterSize(w, bufferSize), seen: map[protocol.CID]bool{}}
}

// file writes the header, then the single blocks, then the complete DAGs.
func (out *carWriter) file(root protocol.CID, alone, whole []protocol.CID) error {
	header, err := encodeHeader(root)
	if err != nil {
		return err
	}
	if err := out.frame(header, nil); err != nil {
		return err
	}
	for _, c := range alone {
		if out.seen[c] {
			continue
		}
		if _, err := out.block(c); err != nil {
			return err
		}
	}
	for _, c := range whole {
		if err := out.dag(c, 0); err != nil {
			return err
		}
	}
	return out.w.Flush()
}

// frame writes a and b, prefixed by their total length.
func (out *carWriter) frame(a, b []byte) error {
	if _, err := out.w.Write(binary.AppendUvarint(nil, uint64(len(a)+len(b)))); err != nil {
		return err
	}
	if _, err := out.w.Write(a); err != nil {
		return err
	}
	_, err := out.w.Write(b)
	return err
}

// block writes one block.
func (out *carWriter) block(c protocol.CID) (links []protocol.CID, err error) {
	if err := out.ctx.Err(); err != nil {
		return nil, err
	}
	data, err := out.get.Get(out.ctx, c)
	if err != nil {
		return nil, err
	}
	if err := out.frame([]byte(c), data); err != nil {
		return nil, err
	}
	out.seen[c] = true
	return dag.Links(c, data)
}

// dag writes c and its descendants.
func (out *carWriter) dag(c protocol.CID, depth int) error {
	if out.seen[c] {
		return nil
	}
	if depth > dag.MaxNesting {
		return dag.Malformed("a DAG nested deeper than %d", dag.MaxNesting)
	}
	links, err := out.block(c)
	if err != nil {
		return err
	}
	if out.pending += len(links); out.pending > maxPending {
		return dag.Malformed("more than %d links pending on the path to one block", maxPending)
	}
	for _, l := range links {
		if err := out.dag(l, depth+1); err != nil {
			return err
		}
	}
	out.pending -= len(links)
	return nil
}
