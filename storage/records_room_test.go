package storage

import (
	"errors"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/base/disk"
)

// Records are refused while blocks still fit, because the next log of the database would take their space.
func TestRecordsLeaveRoomForLogs(t *testing.T) {
	s, err := Open(t.TempDir())
	ok(t, err)
	t.Cleanup(func() { ok(t, s.Close()) })
	for free, want := range map[int64]error{blockReserve + memTableBytes: ErrFull, 64 << 20: nil} {
		s.diskSpace.last.Store(&measuredSpace{disk.Space{Free: free, Files: roomyFiles}, time.Now().Add(time.Hour)})
		ok(t, s.Admits(t.Context(), 1<<20))
		if err := s.AdmitsRecords(t.Context(), 1<<20); !errors.Is(err, want) {
			t.Errorf("with %d bytes free: got %v, want %v", free, err, want)
		}
	}
}
