package batch

import (
	"strings"
	"testing"
)

func TestSuggestedCommandKeepsItsWords(t *testing.T) {
	for options, want := range map[string]string{
		"submit --wait --project":             "meshnode submit --wait --project -- uv run 'a b'",
		"submit --file=https://u:secret@host": "meshnode submit OPTIONS -- uv run 'a b'",
	} {
		words := []string{"uv", "run", "a b"}
		if got := asCommand(append(strings.Fields(options), words...), words); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
