package crash

import (
	"os"
	"slices"
	"sync"

	"github.com/meshnode/meshnode/protocol"
)

// rowSize is the size of a row: a byte with the length of an encoded Run, or 0 in a free row, and then that Run.
const rowSize = 256

// table is the file of the running work. It has as many rows as have ever been in use at once. It is never synced,
// because the kernel keeps what a crashed process has written.
type table struct {
	file *os.File

	mu   sync.Mutex
	rows int64
	free []int64
}

// add writes a row, and returns the function that frees it. A run goes on without its row if the disk fails.
func (t *table) add(r Run) (remove func()) {
	encoded := protocol.Encode(r)
	if len(encoded) >= rowSize {
		return func() {}
	}

	row := t.takeRow()
	_, _ = t.file.WriteAt(slices.Concat([]byte{byte(len(encoded))}, encoded), row*rowSize)
	return func() {
		_, _ = t.file.WriteAt([]byte{0}, row*rowSize)
		t.mu.Lock()
		defer t.mu.Unlock()
		t.free = append(t.free, row)
	}
}

func (t *table) takeRow() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.free) == 0 {
		t.rows++
		return t.rows - 1
	}
	row := t.free[len(t.free)-1]
	t.free = t.free[:len(t.free)-1]
	return row
}

// decodeRows returns the runs in a table. A damaged row counts as work that belongs to no job.
func decodeRows(table []byte) (runs []Run) {
	for row := range slices.Chunk(table, rowSize) {
		if row[0] == 0 {
			continue
		}
		var r Run
		if end := 1 + int(row[0]); end > len(row) || protocol.Decode(row[1:end], &r) != nil {
			r = Run{}
		}
		runs = append(runs, r)
	}
	return runs
}
