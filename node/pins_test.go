package node

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// TestPinsExpire checks that content is collected when its pin expires, and that a pin is never
// shortened.
func TestPinsExpire(t *testing.T) {
	n := startNode(t, nil, Config{})
	add := func(text string, keep time.Duration) Added {
		t.Helper()
		path := filepath.Join(t.TempDir(), text)
		must(t, os.WriteFile(path, []byte(text), 0o600))
		added, err := n.AddWith(t.Context(), path, PinOptions{Keep: keep}, nil)
		must(t, err)
		return added
	}
	short, longer, forever := add("for an hour", time.Hour), add("longer", time.Hour), add("forever", 0)
	if left := time.Until(short.Until); left < 59*time.Minute || left > 61*time.Minute {
		t.Errorf("it is kept for %v, not an hour", left)
	}
	again, err := n.PinWith(t.Context(), longer.CID, PinOptions{Copies: 1, Keep: 3 * time.Hour})
	must(t, err)
	if once := add("longer", time.Hour); !once.Until.Equal(again.Until) {
		t.Errorf("after a shorter add, the pin ends at %v, want %v", once.Until, again.Until)
	}
	if added := add("forever", time.Hour); !added.Until.IsZero() || !forever.Until.IsZero() {
		t.Errorf("after an add for an hour, a permanent pin ends at %v", added.Until)
	}

	here := func(c protocol.CID) bool {
		has, err := n.core.Store.Has(t.Context(), c)
		must(t, err)
		return has
	}
	for _, at := range []struct {
		after time.Duration
		kept  map[protocol.CID]bool
	}{
		{0, map[protocol.CID]bool{short.CID: true, longer.CID: true, forever.CID: true}},
		{2 * time.Hour, map[protocol.CID]bool{short.CID: false, longer.CID: true, forever.CID: true}},
		{4 * time.Hour, map[protocol.CID]bool{short.CID: false, longer.CID: false, forever.CID: true}},
	} {
		n.core.Clock.SetOffset(at.after)
		for range 2 { // a block that was read survives one collection
			n.EndLeases()
			_, err := n.Collect(t.Context(), CollectOptions{All: true})
			must(t, err)
		}
		for c, want := range at.kept {
			pins, err := n.Pins(t.Context(), c)
			must(t, err)
			if (len(pins) == 1) != want || here(c) != want {
				t.Errorf("after %v: %s has pins %+v, is here: %v; it should be kept: %v", at.after, c, pins, here(c), want)
			}
		}
	}
	if err := n.Unpin(t.Context(), short.CID); !errors.Is(err, ErrNotPinned) {
		t.Errorf("removing an expired pin: %v", err)
	}
	if _, err := n.PinWith(t.Context(), forever.CID, PinOptions{Copies: 1, Keep: -time.Hour}); !errors.Is(err, ErrInput) {
		t.Errorf("a negative duration: %v", err)
	}
}
