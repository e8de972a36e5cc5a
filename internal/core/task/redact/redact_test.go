package redact

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/internal/base/termtext"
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
		{"highlighted by grep", "\x1b[01;31m\x1b[Khunt\x1b[m\x1b[Ker2!", "\x1b[01;31m\x1b[K***\x1b[m\x1b[K***!", []string{"hunter2"}},
		{"a colored prefix", "hun\x1b[1mted\x1b[", "hun\x1b[1mted\x1b[", []string{"hunter2"}},
		{"after a broken color code", "\x1b[1marker", "\x1b[***", []string{"1marker"}},
		{"wrapped", "key: hunt\ner2!", "key: ***\n***!", []string{"hunter2"}},
		{"wrapped twice, with CRLF", "hunt\r\n\ter\r\n  2\r\n", "***\r\n\t***\r\n  ***\r\n", []string{"hunter2"}},
		{"wrapped in a box", "│ 'hunte  │ │\n│ │ r2' │", "│ '***  │ │\n│ │ ***' │", []string{"hunter2"}},
		{"wrapped in colors", "hunt \x1b[31m|\x1b[m\n\x1b[31m|\x1b[m er2", "*** \x1b[31m|\x1b[m\n\x1b[31m|\x1b[m ***", []string{"hunter2"}},
		{"wrapped at its own space", "correct\n  horse", "***\n  ***", []string{"correct horse"}},
		{"wrapped at its own bar", "| left| |\n| |right |", "| *** |\n| |*** |", []string{"left||right"}},
		{"wrapped after its own margin", "## ##\nhunter2", "## ##\n***", []string{"#hunter2"}},
		{"wrapped after a short start", "hun\nter2", "hun\n***", []string{"hunter2"}},
		{"one of its lines wrapped", "first\n-line", "***\n***", []string{"first-line\nsecond-line"}},
		{"a wrapped prefix", "hunt\n  ed\n", "hunt\n  ed\n", []string{"hunter2"}},
		{"apart on one line", "hunt er2", "hunt er2", []string{"hunter2"}},
		{"wrapped around blank lines", "hunt\n\n │\n\ner2", "***\n\n │\n\n***", []string{"hunter2"}},
		{"apart by many blank lines", "hunt\n\n\n\n\ner2", "hunt\n\n\n\n\ner2", []string{"hunter2"}},
		{"wrapped by pytest", "E   hunt\nE   \nE     er2", "E   ***\nE   \nE     ***", []string{"hunter2"}},
		{"wrapped before its own E", "HUNT\nER2 HUNT\nE   ER2", "***\n*** ***\nE   ***", []string{"HUNTER2"}},
		{"wrapped before its last E", "| SESAM |\n| E     |", "| *** |\n| ***     |", []string{"SESAME"}},
		{"too short to be wrapped", "1\n2\n3\n4\n", "1\n2\n3\n4\n", []string{"1234"}},
		{"indented lines", "> {\n> first-line\n> second-line\n", "> {\n> ***\n> ***\n", []string{"{\nfirst-line\nsecond-line\n}"}},
	} {
		if got := String(c.text, c.values); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestOrdinaryOutputIsNotDelayed(t *testing.T) {
	for _, c := range []struct{ written, held string }{
		{"50% done\n", "hun"},
		{"one epoch\n", ""},
		{"│ a shotgun, or a hun │\r\n", ""},
		{"the ", "hunt\n"},
		{"the hunt\nis over\n", ""},
		{"one epoch\n\nE", ""},
		{"the hunt\n\nEnd", ""},
		{"the hunt\n\n\n\n\n", ""},
		{"hunt\n" + strings.Repeat(" ", maxMarginBytes), ""},
	} {
		var out strings.Builder
		w := NewWriter(&out, []string{"hunter2"})
		_, err := w.Write([]byte(c.written + c.held))
		if err != nil || out.String() != c.written || w.Holding() != (c.held != "") {
			t.Errorf("%.40q: wrote %.40q, %v", c, out.String(), err)
		}
	}
}

// TestProgressBarIsNotRescanned covers a value that starts with a character of a margin.
func TestProgressBarIsNotRescanned(t *testing.T) {
	w := NewWriter(new(strings.Builder), []string{"#hunter2"})
	for range 1000 {
		if _, err := w.Write([]byte("#")); err != nil || len(w.held) > 1 {
			t.Fatalf("kept %d bytes, %v", len(w.held), err)
		}
	}
}

func TestWrappingDoesNotRevealAValue(t *testing.T) {
	const value = "0123456789abcdefghij"
	breaks := rapid.SampledFrom([]string{"\n", "\r\n", "\n    ", "  │\n│ ", " \x1b[31m┃\x1b[m\n\x1b[31m┃\x1b[m ", " \\\n> ", "\n\n", "\nE     "})
	rapid.Check(t, func(t *rapid.T) {
		first := rapid.IntRange(maxShownStart+1, len(value)-1).Draw(t, "first")
		text, want := "<"+value[:first], "<"+Mark
		for piece := range slices.Chunk([]byte(value[first:]), rapid.IntRange(1, len(value)).Draw(t, "width")) {
			between := breaks.Draw(t, "break")
			text += between + string(piece)
			want += between + Mark
		}
		if got := inChunks(t, text+">", []string{value}); got != want+">" {
			t.Fatalf("%q became %q", text, got)
		}
	})
}

func TestWrappedOutputInAnyChunks(t *testing.T) {
	pieces := []string{"a", "a", "aa", "aaa", "b", "ab", " ", "|", "\n", "\n", "│", "\xe2", "\x1b[m", "\x1b", "E", "\nE   "}
	rapid.Check(t, func(t *rapid.T) {
		values := rapid.SliceOfN(rapid.StringMatching(`[a|]a[ab |E][aE]a[abE][a| ]?`), 1, 3).Draw(t, "values")
		text := strings.Join(rapid.SliceOfN(rapid.SampledFrom(pieces), 20, 200).Draw(t, "text"), "")
		if got, want := inChunks(t, text, values), String(text, values); got != want {
			t.Fatalf("got %q in chunks, and %q at once", got, want)
		}
	})
}

// inChunks redacts a text in writes of a random size.
func inChunks(t *rapid.T, text string, values []string) string {
	var got strings.Builder
	w := NewWriter(&got, values)
	for chunk := range slices.Chunk([]byte(text), rapid.IntRange(1, 7).Draw(t, "size")) {
		if _, err := w.Write(chunk); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
	return got.String()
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

func TestColoredOutputInAnyChunks(t *testing.T) {
	pieces := []string{"a", "m", "1", "\x1b", "[", "\x1b[1m", "\x1b[K"}
	rapid.Check(t, func(t *rapid.T) {
		values := rapid.SliceOfN(rapid.StringMatching(`[am1]{1,4}`), 1, 3).Draw(t, "values")
		text := strings.Join(rapid.SliceOfN(rapid.SampledFrom(pieces), 10, 60).Draw(t, "text"), "")
		got := inChunks(t, text, values)
		if want := String(text, values); got != want {
			t.Fatalf("got %q in chunks, and %q at once", got, want)
		}
		for _, v := range values {
			if strings.Contains(got, v) {
				t.Fatalf("%q has the value %q", got, v)
			}
		}
	})
}

func TestColorsDoNotRevealAValue(t *testing.T) {
	const value = "hunter2"
	codes := rapid.SampledFrom([]string{"", "\x1b[m", "\x1b[38;2;255;0;0m", "\x1b[01;31m\x1b[K"})
	rapid.Check(t, func(t *rapid.T) {
		var text strings.Builder
		for _, r := range "<" + value + ">" {
			text.WriteString(codes.Draw(t, "code") + string(r))
		}
		shown := termtext.LastLine(String(text.String(), []string{value}))
		if strings.ReplaceAll(shown, Mark, "") != "<>" {
			t.Fatalf("%q is shown as %q", text.String(), shown)
		}
	})
}

func TestEndlessColorsAreNotHeldBack(t *testing.T) {
	text := "hunt" + strings.Repeat("\x1b[m", maxColorBytes)
	var out strings.Builder
	if _, err := NewWriter(&out, []string{"hunter2"}).Write([]byte(text)); err != nil || out.String() != text {
		t.Fatalf("wrote %d of %d bytes, %v", out.Len(), len(text), err)
	}
}
