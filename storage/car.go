package storage

import (
	"context"
	"io"

	"github.com/meshnode/meshnode/internal/core/data/car"
	"github.com/meshnode/meshnode/protocol"
)

// ErrCAR is wrapped by errors about the content of a CAR file.
var ErrCAR = car.ErrCAR

// WriteCAR writes the DAG under root to w as a CARv1 file with one root. Each block appears once,
// depth-first, with parents before children and children in link order, so the same DAG always
// produces the same bytes. The blocks in above are written first. They are the path down to root,
// for a reader that knows only the top of that path.
//
// WriteCAR keeps one block and the CIDs already written in memory. Output is buffered, so nothing
// is written to w if the root is not found.
func WriteCAR(ctx context.Context, w io.Writer, g Getter, root protocol.CID, above ...protocol.CID) error {
	return car.WriteCAR(ctx, w, g, root, above...)
}

// ReadCAR stores all blocks of a CARv1 or CARv2 file and returns its roots, whether or not their
// blocks were in the file. It returns ErrCAR or the error from p, with the byte offset in the file.
// Blocks stored before an error remain. The index of a CARv2 file is not read. Files that use CIDv0
// are refused with an error that explains how to export them as CIDv1.
//
// If report is not nil, it is called with the number of bytes read so far. Memory use is bounded by
// the size of one block.
func ReadCAR(ctx context.Context, p Putter, r io.Reader, report func(bytes int64)) ([]protocol.CID, error) {
	return car.ReadCAR(ctx, p, r, report)
}
