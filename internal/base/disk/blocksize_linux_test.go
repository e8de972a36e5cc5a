package disk

import (
	"syscall"
	"testing"
)

func TestBlockSizeIsTheFragmentSize(t *testing.T) {
	for _, st := range []syscall.Statfs_t{{Bsize: 4096, Frsize: 4096}, {Bsize: 1 << 20, Frsize: 4096}, {Bsize: 4096}} {
		if got := blockSize(&st); got != 4096 {
			t.Errorf("Bsize %d, Frsize %d: got %d, want 4096", st.Bsize, st.Frsize, got)
		}
	}
}
