package resumable

import (
	"bytes"
	"errors"
	"io"
	"sync"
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

// BenchmarkSmallWrites reports how often the link is written when many goroutines each write a little.
func BenchmarkSmallWrites(b *testing.B) {
	const writers = 16
	writes := 0
	for b.Loop() {
		c := New()
		var link countingWriter
		var sending, writing sync.WaitGroup
		sending.Go(func() { _ = c.send(&link, &progress{}) }) // this link cannot fail
		for range writers {
			writing.Go(func() { _, _ = c.Write([]byte("request")) })
		}
		writing.Wait()
		_ = c.Close()
		sending.Wait()
		writes += link.writes
	}
	b.ReportMetric(float64(writes)/float64(b.N*writers), "writes/write")
}
