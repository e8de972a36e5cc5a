package redact

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
)

func TestString(t *testing.T) {
	for _, c := range []struct {
		name, text, want string
		values           []string
	}{
		{"no values", "plain", "plain", nil},
		{"each occurrence", "a hunter2 b hunter2", "a *** b ***", []string{"hunter2"}},
		{"overlapping values", "<abcdef>", "<***>", []string{"abcd", "cdef"}},
		{"one value inside another", "token-long token", "*** ***", []string{"token", "token-long"}},
		{"only a prefix", "a hunt", "a hunt", []string{"hunter2"}},
		{"trimmed by the shell", "key=hunter2;", "key=***;", []string{"hunter2\n"}},
		{"indented lines", "> {\n> first-line\n> second-line\n", "> {\n> ***\n> ***\n", []string{"{\nfirst-line\nsecond-line\n}"}},
	} {
		if got := String(c.text, c.values); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestOrdinaryOutputIsNotDelayed(t *testing.T) {
	var out strings.Builder
	if _, err := NewWriter(&out, []string{"hunter2"}).Write([]byte("50% done\nhun")); err != nil || out.String() != "50% done\n" {
		t.Fatalf("wrote %q, %v", out.String(), err)
	}
}

// TestAnyChunks compares the Writer with a simple model, wherever the writes are divided.
func TestAnyChunks(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		values := rapid.SliceOfN(rapid.StringMatching(`[ab]{1,5}`), 1, 3).Draw(t, "values")
		chunks := rapid.SliceOf(rapid.StringMatching(`[abc]{0,6}`)).Draw(t, "chunks")
		var got, want strings.Builder
		w := NewWriter(&got, values)
		for _, c := range chunks {
			if n, err := w.Write([]byte(c)); n != len(c) || err != nil {
				t.Fatalf("Write returned %d, %v", n, err)
			}
		}
		if err := w.Flush(); err != nil {
			t.Fatal(err)
		}
		text := strings.Join(chunks, "")
		hidden := make([]bool, len(text))
		for i := range text {
			for _, v := range values {
				for j := 0; strings.HasPrefix(text[i:], v) && j < len(v); j++ {
					hidden[i+j] = true
				}
			}
			if !hidden[i] {
				want.WriteByte(text[i])
			} else if i == 0 || !hidden[i-1] {
				want.WriteString(Mark)
			}
		}
		if got.String() != want.String() {
			t.Fatalf("got %q, want %q", got.String(), want.String())
		}
	})
}
