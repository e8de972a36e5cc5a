package budget

import (
	"testing"

	"pgregory.net/rapid"

	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
	"github.com/meshnode/meshnode/protocol"
)

func TestReserve(t *testing.T) {
	for capacity, want := range map[int64]int64{0: 0, 40 << 20: 10 << 20, 512 << 20: 32 << 20, 32 << 30: 1 << 30, 8 << 40: 4 << 30} {
		if got := (Balance{Used: capacity / 2, Free: capacity / 2}).Reserve(); got != want {
			t.Errorf("a store of %d bytes reserves %d, want %d", capacity, got, want)
		}
	}
}

// TestClassesAreOrdered also checks that background copies never make a store full.
func TestClassesAreOrdered(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b := Balance{Used: rapid.Int64Range(0, 1<<42).Draw(t, "used"), Free: rapid.Int64Range(0, 1<<42).Draw(t, "free")}
		above := b.Free
		for _, class := range []protocol.SpaceClass{protocol.SpaceLast, protocol.SpaceWrite, protocol.SpaceCopy, protocol.SpaceStandby, protocol.SpaceCache, 99} {
			if room := b.Room(class); room < 0 || room > above || room > b.Limit(class) {
				t.Fatalf("class %d has room for %d bytes and a limit of %d, and the class above room for %d", class, room, b.Limit(class), above)
			}
			above = b.Room(class)
		}
		copied := b.Limit(protocol.SpaceCopy)
		after := Balance{Used: b.Used + copied, Free: b.Free - copied}
		if !b.Full() && b.capacity() >= maxReserveShare && after.Full() {
			t.Fatalf("copies of %d bytes fill the store", copied)
		}
	})
}
