package relocate

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRewriteFindsPathsAcrossWindows(t *testing.T) {
	move := &Move{From: "/old", To: "/newer"}
	for _, offset := range []int{0, window - 4, window - 1, window, window + 1, maxResident + window - 2} {
		text := func(prefix string) string { return strings.Repeat(strings.Repeat(" ", offset)+prefix, 2) }
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, []byte(text(move.From)), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := move.Rewrite(path, ""); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(path); err != nil || string(got) != text(move.To) {
			t.Errorf("text with the path at %d: wrong content (error %v)", offset, err)
		}

		binary := func(prefix string) string {
			return text(prefix+strings.Repeat("\x00", placeholder+1-len(prefix))) + "end"
		}
		var patched strings.Builder
		move.patch(&patched, []byte(binary(move.From)))
		if patched.String() != binary(move.To) {
			t.Errorf("binary with the path at %d: wrong content", offset)
		}
	}
}
