package storage

import (
	"context"
	"fmt"
	"io"
	"os"
	"syscall"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/protocol"
)

// smallFile is the size of the largest file that ImportSmall stores. For a larger one, the overhead of
// Import is negligible.
const smallFile = 64 << 10

// ImportSmall stores the small regular files among paths with few writes, and returns what Import
// would return for each. For any other path, including one that cannot be read, the result has no root.
// The caller passes those to Import, which also reports what is wrong with them.
//
// It keeps up to 4 KiB for each path in memory.
func (h *Hold) ImportSmall(ctx context.Context, paths []string) ([]Imported, error) {
	out := make([]Imported, len(paths))
	var blocks []Block
	for i, path := range paths {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		data, ok := readSmall(path)
		if !ok {
			continue
		}
		c := protocol.NewCID(protocol.CodecRaw, data) // a file of one chunk is its own leaf
		out[i] = Imported{Root: c, Bytes: int64(len(data)), Files: 1}
		h.protect(digestOf(c))
		if IsSmall(len(data)) {
			blocks = append(blocks, Block{c, data})
		} else if _, err := h.store.putVerified(ctx, c, data); err != nil {
			return nil, fmt.Errorf("importing %s: %w", path, err)
		}
	}
	if err := h.store.putSmall(ctx, blocks); err != nil {
		return nil, err
	}
	return out, nil
}

// readSmall returns the content of a small regular file.
func readSmall(path string) (data []byte, ok bool) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // opening a named pipe would block
	if err != nil {
		return nil, false
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size() > smallFile || !disk.HasTrueSize(path, info) {
		return nil, false
	}
	data = make([]byte, info.Size())
	_, err = io.ReadFull(f, data)
	return data, err == nil
}
