package ops

import (
	"io"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"
)

// warningsOf runs one task for each split, and returns the warnings for the summed counters.
func warningsOf(t *testing.T, name, args string, splits ...string) string {
	t.Helper()
	var log strings.Builder
	for _, split := range splits {
		if err := Run(t.Context(), name, []byte(args), task(split), io.Discard, &log); err != nil {
			t.Fatal(err)
		}
	}
	return strings.Join(Warnings(name, []byte(args), func(group, counter string) (total int64) {
		for _, line := range linesOf(log.String()) {
			if amount, ok := strings.CutPrefix(line, "reporter:counter:"+group+","+counter+","); ok {
				n, _ := strconv.ParseInt(amount, 10, 64)
				total += n
			}
		}
		return total
	}), "\n")
}

func TestWarnsOfMissingJSONField(t *testing.T) {
	const args = `{"fields": ["id", "user.name"]}`
	const without, with, null = `{"id": 1}`, `{"user": {"name": "x"}}`, `{"user": {"name": null}}`
	for _, c := range []struct {
		splits []string
		want   string
	}{
		{[]string{without, "", without}, `no JSON record has the field "user.name": check its spelling and case`},
		{[]string{without, with}, ""},
		{[]string{without + "\n" + null}, ""},
		{[]string{"", "\n"}, ""},
	} {
		if got := warningsOf(t, "json", args, c.splits...); got != c.want {
			t.Errorf("splits %q: got %q, want %q", c.splits, got, c.want)
		}
	}
}

func TestWarnsOfQuotedSeparator(t *testing.T) {
	for line, want := range map[string]bool{
		`1,"Lee, Ann",3`: true, `"a,b"`: true, `1,"say ""x"", then",3`: true,
		`"a","b"`: false, `5" nail,6" nail`: false, `"",x,""`: false, `"say ""x""",3`: false, `a,b`: false,
	} {
		for name, args := range map[string]string{"keys": `{"options": ["-t,", "-k2"]}`, "joinkeys": `{"field": 1, "separator": ","}`} {
			if got := warningsOf(t, name, args, "x,y\n", line); strings.Contains(got, "separator ','") != want {
				t.Errorf("%s of %s: got warning %q", name, line, got)
			}
		}
	}
	for _, args := range []string{`{"options": ["-t,"]}`, `{"options": ["-t", " ", "-k2"]}`} {
		if got := warningsOf(t, "keys", args, `"a, b"`); got != "" {
			t.Errorf("%s: unexpected warning %q", args, got)
		}
	}
}

func TestNewlines(t *testing.T) {
	for in, want := range map[string]string{"a\r\nb\r\n": "a\nb\n", "a\rb": "a\nb\n", "a\r\r\n\n": "a\n\n\n", "a\r": "a\n"} {
		for _, r := range []io.Reader{strings.NewReader(in), iotest.OneByteReader(strings.NewReader(in))} {
			if got := run(t, "newlines", nil, Task{Streams: []io.Reader{r}}); got != want {
				t.Errorf("%q: got %q, want %q", in, got, want)
			}
		}
	}
}
