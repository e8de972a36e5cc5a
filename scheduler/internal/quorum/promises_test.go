package quorum

import (
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// TestFreedPromises checks that freeing a promise restores the earlier ones, of which only a
// limited number are kept individually.
func TestFreedPromises(t *testing.T) {
	t.Parallel()
	now, name := time.Unix(1_800_000_000, 0), protocol.EntryName{Space: protocol.SpaceValues, Key: "k"}
	ballot := func(i int) protocol.Stamp { return protocol.Stamp{At: int64(i), By: "a"} }
	p := NewPromises()
	last := maxBallots + 2
	for i := 1; i <= last; i++ {
		if got := p.Promise(now, name, ballot(i), protocol.Stamp{}); got != ballot(i) {
			t.Fatalf("promising %d: %v", i, got)
		}
	}
	p.Free(name, ballot(last-1))
	if got := p.Held(now, name); got != ballot(last) {
		t.Errorf("after freeing a lower ballot, the promise is %v", got)
	}
	for i := last; i > 0; i-- {
		p.Free(name, ballot(i))
	}
	if got := p.Held(now, name); got != ballot(3) {
		t.Errorf("after freeing all, the promise is %v, want the third, which stands for the evicted ones", got)
	}
	if got := p.Held(now.Add(promiseTTL), name); !got.IsZero() {
		t.Errorf("after expiry, the promise is %v", got)
	}
	p.Promise(now.Add(promiseTTL), name, ballot(last), protocol.Stamp{})
	p.Free(name, ballot(last))
	if len(p.by) != 0 {
		t.Errorf("with none left it remembers %v", p.by)
	}
}
