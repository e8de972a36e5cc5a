package envcache

import (
	"testing"

	"github.com/meshnode/meshnode/internal/feature/environments/envspec"
)

// TestDigestIsTheSameInEveryBuild guards the cache of a node that is rebuilt with another release of Go. The digest is
// that of a JSON text.
func TestDigestIsTheSameInEveryBuild(t *testing.T) {
	const want = "528d66b956e66842f66c443fee47ca2f9ac8de5122a5b550a1ec5512465704ed"
	virtual := &envspec.Virtual{Name: "<é&\u2028\ufffd>", Probe: envspec.Probe{Version: "3.12"}}
	r := VirtualRecipe(virtual, envspec.Answer{Executable: "/usr/bin/python3", Sites: []string{"/opt/\U0001FAE9"}})
	if got := r.digest(0); got != want {
		t.Errorf("the digest is %s, want %s", got, want)
	}
}
