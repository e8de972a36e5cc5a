package resumable

import (
	"bytes"
	"errors"
	"io"
	"testing"
)

// countingWriter counts the calls of Write.
type countingWriter struct {
	bytes.Buffer
	writes int
}

func (w *countingWriter) Write(p []byte) (int, error) {
	w.writes++
	return w.Buffer.Write(p)
}

func TestFramesShareWrites(t *testing.T) {
	// The last frames fall on every position around the end of the first batch.
	for size := maxBatch - 10*headerSize; size <= maxBatch; size++ {
		sent := bytes.Repeat([]byte("abcdefg"), size)[:size]
		sender, receiver := New(), New()
		var link countingWriter
		_, err := sender.Write(sent)
		if err = errors.Join(err, sender.Close(), sender.send(&link, &progress{}), receiver.receive(&link)); err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(receiver)
		if err != nil || !bytes.Equal(got, sent) || link.writes > 2 {
			t.Fatalf("sent %d bytes in %d writes, and got %d, %v", size, link.writes, len(got), err)
		}
	}
}
