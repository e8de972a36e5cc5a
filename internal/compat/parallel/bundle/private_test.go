package bundle

import (
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/compat/parallel"
	"github.com/meshnode/meshnode/internal/core/data/bundlefile"
)

func TestCredentialsAreSentOnlyIfNamed(t *testing.T) {
	top := enterProject(t, "project/.env", "project/.env.example", "project/.git/HEAD", "project/.git/hooks/push",
		"project/.venv/pyvenv.cfg", "project/app/credentials.json", "project/app/rows.json")
	quoted := regexp.MustCompile(`^"(.*?)"`)
	for _, c := range []struct{ named, sent, warned string }{
		{".", ".env.example .git/HEAD .venv/pyvenv.cfg app/rows.json f", ".env .venv app/credentials.json"},
		{"app", "app/rows.json", "app/credentials.json"},
		{"app/*.json", "app/rows.json", "app/credentials.json"},
		{"app app/credentials.json", "app/credentials.json app/rows.json", ""},
		{".env", ".env", ""},
	} {
		var sent, warned []string
		r := Rules{Dir: top + "/project", Base: strings.Fields(c.named), DryRun: true}
		warn := func(text string) { warned = append(warned, quoted.FindStringSubmatch(text)[1]) }
		b, err := New(bundlefile.NewEncoder(io.Discard), &r, nil, warn)
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range b.SharedFiles() {
			sent = append(sent, f.Name)
		}
		if !slices.Equal(sent, strings.Fields(c.sent)) || !slices.Equal(warned, strings.Fields(c.warned)) {
			t.Errorf("%s: sent %q, and warned about %q", c.named, sent, warned)
		}
	}
}

func TestArgumentsDoNotNameCredentials(t *testing.T) {
	top := enterProject(t, "project/credentials.json", "project/rows.json")
	args := []string{"credentials.json", "rows.json"}
	for named, want := range map[string]string{"f": "rows.json", "*.json": "rows.json", "./credentials.json": "credentials.json rows.json"} {
		r := Rules{Dir: top + "/project", Base: []string{named}, Arguments: args}
		if base, _ := r.baseWithArguments(); strings.Join(base[1:], " ") != want {
			t.Errorf("with --file %s, every command gets %q", named, base)
		}

		l, err := r.Layout(parallel.Job{Args: args})
		if err != nil {
			t.Fatal(err)
		}
		var sent []string
		for _, p := range l.Args {
			sent = append(sent, p.Local)
		}
		if strings.Join(sent, " ") != want || len(sent)+len(l.withheld) != len(args) {
			t.Errorf("with --file %s, one command gets %q, and not %v", named, sent, l.withheld)
		}
	}
}
