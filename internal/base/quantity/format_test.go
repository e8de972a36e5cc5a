package quantity

import (
	"testing"

	"pgregory.net/rapid"
)

func TestExactBytesRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.Int64Range(1, 1<<52).Draw(t, "size")
		if rapid.Bool().Draw(t, "even") {
			n = n >> 30 << 20
		}
		if again, err := Bytes(ExactBytes(max(n, 1))); err != nil || again != max(n, 1) {
			t.Errorf("%d became %q, %d, %v", n, ExactBytes(max(n, 1)), again, err)
		}
	})
}
