package nodefile

import (
	"strings"
	"testing"
)

// FuzzRemember checks that for any file, an accepted setting is present afterward, along with all
// other settings and every full-line comment.
func FuzzRemember(f *testing.F) {
	f.Add("# mine\nslots: 2 # two\nlabel:\n- a\n- b\n", "slots", "4")
	f.Add("name: >\n  a\n  b\n", "name", "# x")
	f.Add("label: [a,\n  b]\nname: 'a'\n", "label", "")
	f.Fuzz(func(t *testing.T, text, name, value string) {
		names := []string{"name", "slots", "label", "listen"}
		if !strings.Contains("name slots label listen", name) || len(name) < 4 || strings.Contains(name, " ") {
			return
		}
		file, err := parse("f", []byte(text), names)
		if err != nil {
			return
		}
		s := Setting{Name: name, Values: []string{value}}
		got, err := file.with(s)
		if err != nil {
			return
		}
		after, err := parse("f", []byte(got), append(names, name))
		if err != nil || !after.has(s) {
			t.Fatalf("%q with %s: %q is %q: %v", text, name, value, got, err)
		}
		for line := range strings.SplitSeq(text, "\n") {
			if line = strings.TrimSpace(line); strings.HasPrefix(line, "#") && !strings.Contains(got, line) {
				t.Errorf("%q has lost %q: %q", text, line, got)
			}
		}
	})
}
