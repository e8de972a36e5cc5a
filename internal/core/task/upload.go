package task

import (
	"context"
	"fmt"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// upload writes a new file to the store. A small file is buffered and becomes one block at the end.
// A larger one is written as a single partition, whose blocks are stored concurrently. Either has the
// CID that storage.Write would give it. The caller must call close.
type upload struct {
	ctx  context.Context // the task's context, stored because Write takes none
	put  *inlinePutter
	held []byte // buffered until it exceeds protocol.MaxInline

	file *storage.Partitions // nil while the file is small
	err  error               // sticky
}

func (u *upload) Write(p []byte) (int, error) {
	if u.file == nil && len(u.held)+len(p) <= protocol.MaxInline {
		u.held = append(u.held, p...)
		return len(p), nil
	}
	if u.file == nil {
		u.file = storage.NewPartitions(u.ctx, u.put, protocol.SumChunked)
		_, u.err = u.file.Write(u.held)
	}
	n := 0
	if u.err == nil {
		n, u.err = u.file.Write(p)
	}
	return n, wrapStoreError(u.err)
}

// result completes the file and returns its CID and size. It leaves a small file for the caller of
// Run to store; see Output.Block.
func (u *upload) result() (protocol.CID, int64, error) {
	if u.file == nil {
		return u.put.inline(u.held), int64(len(u.held)), nil
	}
	if u.err != nil {
		return "", 0, wrapStoreError(u.err)
	}
	u.file.End()
	doc, err := u.file.Finish()
	return doc.File, doc.Size(), wrapStoreError(err)
}

func wrapStoreError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("storing the output: %w", err)
}

// close cancels the writes of an unfinished upload and waits for them.
func (u *upload) close() {
	if u.file != nil {
		u.file.Close()
	}
}
