//go:build e2e

package ops

import (
	"io"
	"strings"
	"testing"
)

// TestEndlessQuote checks that an unclosed quote fails the task instead of exhausting memory.
func TestEndlessQuote(t *testing.T) {
	_, err := try("csv", nil, Task{Streams: []io.Reader{io.MultiReader(strings.NewReader("a\n\""), &endless{text: "some text\n"})}})
	if err == nil || !strings.Contains(err.Error(), "quote") {
		t.Errorf("%v", err)
	}
}
