package flagvalue

import (
	"testing"

	"pgregory.net/rapid"

	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
)

func TestSizeRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b := rapid.Int64Range(1, 1<<62).Draw(t, "size")
		var again int64
		if err := Size(&again).Set(Size(&b).String()); err != nil || again != b {
			t.Errorf("%d became %d, %v", b, again, err)
		}
	})
}
