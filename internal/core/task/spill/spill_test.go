package spill

import (
	"bytes"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/iotest"
)

func TestBufferRoundTrip(t *testing.T) {
	for _, size := range []int{0, 1, pageSize - 1, pageSize, pageSize + 1, 2 * pageSize, 2*pageSize + 1} {
		data := make([]byte, size)
		_, _ = rand.NewChaCha8([32]byte{}).Read(data)
		o := New(t.TempDir(), 2*pageSize)
		for part := range slices.Chunk(data, 50_000) {
			if _, err := o.Write(part); err != nil {
				t.Fatal(err)
			}
		}
		r, err := o.Reader()
		if err == nil {
			err = iotest.TestReader(iotest.HalfReader(r), data)
		}
		if spilled := o.file != nil; err != nil || spilled != (size > 2*pageSize) {
			t.Errorf("%d bytes, spilled %v: %.200v", size, spilled, err)
		}
		o.Close()
	}
}

func TestWriteToResumesAfterRead(t *testing.T) {
	data := make([]byte, 2*pageSize+7)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	for _, read := range []int64{0, 1, pageSize, int64(len(data))} {
		var held pagedBuffer
		var got bytes.Buffer
		held.write(data)
		if _, err := io.CopyN(&got, &held, read); err != nil {
			t.Fatal(err)
		}
		if n, err := held.WriteTo(&got); err != nil || read+n != int64(len(data)) || !bytes.Equal(got.Bytes(), data) {
			t.Errorf("after %d bytes: %d more, %v", read, n, err)
		}
	}
}
