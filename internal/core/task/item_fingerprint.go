package task

import (
	"bytes"
	"io"
	"regexp"

	"github.com/cespare/xxhash/v2"

	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/protocol"
)

// fingerprinter hashes the parts of a task's output that count in a conflict.
type fingerprinter interface {
	io.Writer
	Sum() protocol.Fingerprint
}

// newFingerprinter returns nil for a job whose results have no times, so that their CIDs serve.
func newFingerprinter(m *protocol.Manifest) fingerprinter {
	switch {
	case m.Items > 0 && !m.RunsCommands():
		return &itemFingerprinter{sum: xxhash.New()}
	case m.Traits().Commands:
		return shellcmd.NewFingerprinter()
	}
	return nil
}

// The records of a Python job's files end with stamps, which differ between runs; see python/meshnode/_jobs/written.py.
// The second record is that of a file outside the task's directory, with its inode and its time:
//
//	{"file":"a","offset":0,"data":"YQ==","modified_ns":1700000000000000000,"executable":false}
//	{"lost":"/b","left":["/b",1234,1700000000000000000]}
var (
	fileRecord = regexp.MustCompile(`^\{"(file|lost)":`)
	fileStamp  = regexp.MustCompile(`"modified_ns":-?\d+|,\d+,-?\d+\]\}\n`)
)

// recordEdge is how many bytes at either end of a record suffice for these patterns. A record can be very large.
const recordEdge = 128

// itemFingerprinter hashes the records of a job with items, without the stamps of its files.
type itemFingerprinter struct {
	sum  *xxhash.Digest
	head []byte // the start of the current record
	tail []byte // its end so far, which is not hashed yet
}

// Write never fails, and neither do the writes to the hash.
func (f *itemFingerprinter) Write(p []byte) (int, error) {
	for piece := range bytes.Lines(p) {
		f.head = append(f.head, piece[:min(len(piece), recordEdge-len(f.head))]...)
		f.tail = append(f.tail, piece...)
		if excess := len(f.tail) - recordEdge; excess > 0 {
			_, _ = f.sum.Write(f.tail[:excess])
			f.tail = append(f.tail[:0], f.tail[excess:]...)
		}
		if piece[len(piece)-1] == '\n' {
			f.endRecord()
		}
	}
	return len(p), nil
}

func (f *itemFingerprinter) endRecord() {
	tail := f.tail
	if fileRecord.Match(f.head) {
		tail = fileStamp.ReplaceAll(tail, nil)
	}
	_, _ = f.sum.Write(tail)
	f.head = f.head[:0]
	f.tail = f.tail[:0]
}

// Sum returns the fingerprint, after the last Write.
func (f *itemFingerprinter) Sum() protocol.Fingerprint {
	f.endRecord()
	return protocol.Fingerprint(f.sum.Sum64())
}
