package shellword

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

var quoted = map[string]string{
	"data/a-1_b+c.txt": "data/a-1_b+c.txt",
	"":                 "''",
	"~":                "'~'",
	"~/x":              "'~/x'",
	"*~a":              "'*~a'",
	"=ls":              "'=ls'",
	"a=~":              "'a=~'",
	"a!!":              "'a!!'",
	"#a":               "'#a'",
	"^a":               "'^a'",
	"[a]?":             "'[a]?'",
	"{a,b}":            "'{a,b}'",
	"$HOME `id`":       "'$HOME `id`'",
	`a\b;"c"`:          `'a\b;"c"'`,
	"it's":             `'it'\''s'`,
	"it's!x":           `'it'\''s!x'`,
	"größe":            "'größe'",
	"a\n1 '!":          `$'a\0121 \047\041'`,
	"\x1b\xff":         `$'\033\377'`,
}

func TestQuote(t *testing.T) {
	for text, want := range quoted {
		if got := Quote(text); got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestPathIsNoOption(t *testing.T) {
	for path, want := range map[string]string{"-rf": "./-rf", "-a b": "'./-a b'", "a-b": "a-b", "~": "'~'"} {
		if got := Path(path); got != want {
			t.Errorf("%q: got %s, want %s", path, got, want)
		}
	}
}

func TestShellsReadTheText(t *testing.T) {
	needs.Tools(t, "bash")
	shells := [][]string{{"bash", "--norc", "-H", "-o", "history"}}
	if _, err := exec.LookPath("zsh"); err == nil { // the table above holds for zsh even where it is missing
		shells = append(shells, []string{"zsh", "-f", "-o", "extendedglob", "-o", "magicequalsubst"})
	}

	var script, want strings.Builder
	for text := range quoted {
		script.WriteString("printf '<%s>' " + Quote(text) + "\n")
		want.WriteString("<" + text + ">")
	}
	for _, shell := range shells {
		cmd := exec.CommandContext(t.Context(), shell[0], shell[1:]...)
		cmd.Env = []string{"HOME=" + t.TempDir()}
		cmd.Stdin = strings.NewReader(script.String())
		if got, err := cmd.Output(); err != nil || string(got) != want.String() {
			t.Errorf("%s: got %q, %v; want %q", shell[0], got, err, want.String())
		}
	}
}
