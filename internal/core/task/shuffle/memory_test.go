package shuffle

import (
	"bytes"
	"io"
	"math/rand/v2"
	"testing"
)

func TestMemoryFile(t *testing.T) {
	for _, size := range []int{0, 1, maxChunk, 2*maxChunk + 7, maxChunk + 1} { // later files reuse memory
		want := make([]byte, size)
		_, _ = rand.NewChaCha8([32]byte{byte(size)}).Read(want)
		f, cut := NewMemoryFile(int64(size)), size/3
		if _, err := f.WriteAt(want[cut:], int64(cut)); err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteAt(want[:cut], 0); err != nil {
			t.Fatal(err)
		}
		if n, err := f.WriteAt([]byte("x"), int64(size)); n != 0 || err == nil {
			t.Errorf("size %d: a write past the end returned %d, %v", size, n, err)
		}
		got := make([]byte, size+1)
		if n, err := f.ReadAt(got, 0); err != io.EOF || !bytes.Equal(got[:n], want) {
			t.Errorf("size %d: read %d other bytes, %v", size, n, err)
		}
		f.Close()
		if n, _ := f.ReadAt(got, 0); n != 0 {
			t.Errorf("size %d: read %d bytes after Close", size, n)
		}
	}
}
