package storage

import (
	"context"
	"encoding/binary"

	"github.com/cockroachdb/pebble/v2"

	"github.com/meshnode/meshnode/protocol"
)

// The database has a record of each block file, with its size. The record tells a file that something else
// has deleted from a block that was never here. It is written after its file and deleted before it, both
// under the block's lock. Records need not survive a crash, because the recount that follows rebuilds them.
//
// Without records, the store would have to walk the kept DAGs after each miss, or list all files at every
// start. Both costs grow with the data.

func recordKey(c protocol.CID) []byte { return spaceKey(fileSpace, string(c)) }

// record notes a block file. If that fails, the store only fails to notice the file's deletion.
func (r *rawBlocks) record(c protocol.CID, size int64) {
	_ = r.meta.Set(recordKey(c), binary.AppendUvarint(nil, uint64(size)), pebble.NoSync)
}

func (r *rawBlocks) unrecord(c protocol.CID) error {
	if _, recorded := r.recordedSize(c); !recorded {
		return nil
	}
	return r.meta.Delete(recordKey(c), pebble.NoSync)
}

func (r *rawBlocks) clearRecords() error {
	return r.meta.DeleteRange([]byte{fileSpace}, []byte{fileSpace + 1}, pebble.NoSync)
}

// recordedSize returns the size that the file of a block had when it was written or counted.
func (r *rawBlocks) recordedSize(c protocol.CID) (size int, recorded bool) {
	value, err := r.meta.read(recordKey(c))
	if err != nil {
		return 0, false
	}
	n, _ := binary.Uvarint(value)
	return int(n), true
}

// eachRecorded calls fn with the CID of every block that should have a file.
func (r *rawBlocks) eachRecorded(ctx context.Context, fn func(c protocol.CID) error) error {
	return r.eachIn(ctx, fileSpace, fn)
}
