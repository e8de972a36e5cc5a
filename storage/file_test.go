package storage

import (
	"errors"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
)

// TestPartitionsOnAFullDisk checks that the writer returns the store's error.
func TestPartitionsOnAFullDisk(t *testing.T) {
	s := open(t, t.TempDir())
	s.SetQuota(ChunkSize + ChunkSize/2)
	w := NewPartitions(t.Context(), s, protocol.SumBlake3)
	defer w.Close()
	var err error
	for i := 0; err == nil && i < 100; i++ {
		_, err = w.Write(dagtest.Noise(uint64(i), ChunkSize))
	}
	if !errors.Is(err, ErrFull) {
		t.Fatalf("got %v", err)
	}
}
