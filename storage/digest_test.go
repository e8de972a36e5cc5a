package storage

import (
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

// TestNonsenseHasADigest: while a collection runs, one is made of whatever is asked for.
func TestNonsenseHasADigest(t *testing.T) {
	seen := map[digest]bool{}
	for _, c := range []protocol.CID{"", "x", "nonsense", "nonsense that is longer than a digest"} {
		if seen[digestOf(c)] {
			t.Errorf("%q has the digest of another", string(c))
		}
		seen[digestOf(c)] = true
		if c.Verify([]byte("data")) {
			t.Errorf("%q is taken for the name of a block", string(c))
		}
	}
}
