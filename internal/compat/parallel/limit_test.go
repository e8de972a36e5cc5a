package parallel

import (
	"bytes"
	"io"
	"strings"
	"testing"
)

// endless repeats a pattern and counts the bytes that were read.
type endless struct {
	pattern string
	n       int
}

func (e *endless) Read(p []byte) (int, error) {
	if e.n > MaxBlock/2 {
		return 0, io.ErrNoProgress
	}
	n := copy(p, bytes.Repeat([]byte(e.pattern), min(len(p), 1<<16)/len(e.pattern)+1))
	e.n += n
	return n, nil
}

func TestReadingStopsAtTheLimit(t *testing.T) {
	for _, c := range []struct {
		pattern, want string
		format        Format
		most          int
	}{
		{"a", "record 1 is longer", Format{End: '\n'}, 2 * MaxValue},
		{"a \n", "is longer", Format{End: '\n', Continue: true}, 2 * MaxValue},
		{"y\n", "more than 1048576 arguments", Format{End: '\n'}, 3 * MaxJobs},
	} {
		r := &endless{pattern: c.pattern}
		in := Input{Sources: []Source{{File: "-"}}, Format: c.format, Limit: Batch{Size: 1}.Limit()}
		_, err := in.Read(func(string) (io.ReadCloser, error) { return io.NopCloser(r), nil })
		if err == nil || !strings.Contains(err.Error(), c.want) || r.n > c.most {
			t.Errorf("%q: read %d bytes and got %v; want %q within %d", c.pattern, r.n, err, c.want, c.most)
		}
	}
	r := &endless{pattern: "a"}
	_, err := NewCutter(r, Blocks{Size: 1 << 20, End: "\n"}).Next()
	if err == nil || !strings.Contains(err.Error(), "--recend") || r.n > MaxRecord+1<<20 {
		t.Errorf("blocks: read %d bytes and got %v", r.n, err)
	}
}

func TestConcurrency(t *testing.T) {
	for text, want := range map[string]int{"": 8, "0": 8, "3": 3, "50%": 4, "1%": 1, "200%": 16, "+2": 10, "-1": 7, "-9": 1} {
		if c, err := ParseConcurrency(text); err != nil || c.Of(8) != want {
			t.Errorf("-j %q with 8 slots: %d, %v; want %d", text, c.Of(8), err, want)
		}
	}
	for _, text := range []string{"file", "0%", "1.5", "9999999"} {
		if _, err := ParseConcurrency(text); err == nil {
			t.Errorf("-j %q was accepted", text)
		}
	}
}
