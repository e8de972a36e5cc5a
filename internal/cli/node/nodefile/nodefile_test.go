package nodefile

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var known = []string{"name", "slots", "label", "listen"}

func TestParseErrors(t *testing.T) {
	for text, want := range map[string]string{
		"slots: 2\nlabels: gpu\n":     "f:2:1: unknown setting \"labels\"; did you mean label?",
		"name: a\nslots:\n":           "f:2:1: slots has no value",
		"slots: {of: 2}":              "f:1:8: slots must be a value or a flat list",
		"slots: 1\nname: b\nslots: 2": "f:3:1: slots is set twice",
		"- a":                         "f:1:1: expected lines such as",
		"\tname: a":                   "f:1: invalid YAML: a line must not",
		"name: [a":                    "f:1: invalid YAML: ",
		"label: [" + strings.Repeat("a, ", maxValues+1) + "]": "f:1:8: label has 257 values",
	} {
		wrong := new(Error)
		if _, err := parse("f", []byte(text), known); !errors.As(err, &wrong) || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%.40q: got %v, want %s", text, err, want)
		}
	}
}

// TestRememberPreservesText checks that saving a setting keeps the rest of the user's text.
func TestRememberPreservesText(t *testing.T) {
	for name, c := range map[string]struct {
		before string
		set    Setting
		after  string
	}{
		"new file":       {"", Setting{Name: "slots", Values: []string{"2"}}, heading + "slots: 2\n"},
		"same":           {"slots:   2 # two\n", Setting{Name: "slots", Values: []string{"2"}}, "slots:   2 # two\n"},
		"changed":        {"# mine\n\nslots: 2   # cores\nname: a\n", Setting{Name: "slots", Values: []string{"4"}}, "# mine\n\nslots: 4 # cores\nname: a\n"},
		"added":          {"# mine\nname: a", Setting{Name: "slots", Values: []string{"4"}}, "# mine\nname: a\nslots: 4\n"},
		"comments alone": {"# mine\n", Setting{Name: "slots", Values: []string{"4"}}, "# mine\nslots: 4\n"},
		"a list": {"label:\n  - gpu # the new one\n  - b\n\n# next\nname: a\n", Setting{Name: "label", List: true, Values: []string{"gpu", "zone=x"}},
			"# label:\n#   - gpu # the new one\n#   - b\nlabel: [gpu, zone=x]\n\n# next\nname: a\n"},
		"a last list": {"label:\n- gpu", Setting{Name: "label", List: true, Values: []string{"b"}}, "# label:\n# - gpu\nlabel: [b]\n"},
		"odd values":  {"slots: 1\n", Setting{Name: "name", Values: []string{"a: b # c"}}, "slots: 1\nname: 'a: b # c'\n"},
		"an empty":    {"slots: 1\n", Setting{Name: "name", Values: []string{""}}, "slots: 1\nname: \"\"\n"},
		"a quoted #":  {"name: \"a # b\" # c\n", Setting{Name: "name", Values: []string{"d"}}, "name: d # c\n"},
	} {
		path := filepath.Join(t.TempDir(), "f")
		if c.before != "" {
			if err := os.WriteFile(path, []byte(c.before), 0o640); err != nil {
				t.Fatal(err)
			}
		}
		f, err := Read(path, known)
		if err != nil {
			t.Fatal(err)
		}
		if err := f.Remember([]Setting{c.set}); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		got, err := os.ReadFile(path)
		if err != nil || string(got) != c.after {
			t.Errorf("%s: it holds\n%s\nnot\n%s(%v)", name, got, c.after, err)
		}
		again, err := Read(path, known)
		if err != nil || !slices.ContainsFunc(again.Settings, func(s Setting) bool { return s.Name == c.set.Name && slices.Equal(s.Values, c.set.Values) }) {
			t.Errorf("%s: it is read as %+v, %v", name, again, err)
		}
	}
}

// TestUnsupportedLayout checks that a file which cannot be edited in place is not changed.
func TestUnsupportedLayout(t *testing.T) {
	for _, text := range []string{"{name: a, slots: 2}\n", "name: a\n---\nname: b\n", "  name: a\n"} {
		path := filepath.Join(t.TempDir(), "f")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		f, err := Read(path, known)
		if err != nil {
			t.Fatal(err)
		}
		err = f.Remember([]Setting{{Name: "listen", List: true, Values: []string{"x"}}})
		if got, _ := os.ReadFile(path); !errors.Is(err, ErrLayout) || string(got) != text {
			t.Errorf("%q became %q: %v", text, got, err)
		}
	}
}
