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
	for named, isRefused := range map[string]bool{"f": true, "*.json": true, "./credentials.json": false} {
		r := Rules{Dir: top + "/project", Base: []string{named}, Arguments: args}
		if _, err := r.baseWithArguments(); (err != nil) != isRefused {
			t.Errorf("with --file %s, a script's arguments have the error %v", named, err)
		}
		if _, err := r.Layout(parallel.Job{Args: args}); (err != nil) != isRefused {
			t.Errorf("with --file %s, a command's arguments have the error %v", named, err)
		}
	}
}
