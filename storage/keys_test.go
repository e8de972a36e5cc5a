package storage

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestSeatChangesWhenWritesMayBeLost(t *testing.T) {
	dir := t.TempDir()
	row := protocol.Row{Name: protocol.EntryName{Space: protocol.SpaceValues, Key: "k\x00ey"}, Signed: protocol.Signed{Body: []byte("v")}}
	seatNow := func() uint64 {
		s, err := Open(dir)
		ok(t, err)
		defer s.Close()
		seat, err := s.Keys().Seat()
		ok(t, err)
		ok(t, s.Keys().Write([]byte("state"), []protocol.Row{row}))
		ok(t, s.Keys().Scan(protocol.EntryName{}, func(got protocol.Row) bool {
			if got.Name != row.Name || !got.Equal(row) {
				t.Errorf("the scan finds %+v", got)
			}
			return true
		}))
		return seat
	}
	last := seatNow()
	if seatNow() != last {
		t.Error("a restart changes the seat")
	}

	for name, damage := range map[string]func() error{
		"a rebuild":       func() error { _, err := Rebuild(dir); return err },
		"a lost database": func() error { return os.RemoveAll(filepath.Join(dir, metaDir)) },
	} {
		ok(t, damage())
		if seat := seatNow(); seat == last {
			t.Errorf("the seat outlasts %s", name)
		} else {
			last = seat
		}
	}
}
