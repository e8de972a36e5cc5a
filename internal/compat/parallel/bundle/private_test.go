package bundle

import (
	"io"
	"regexp"
	"slices"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/bundlefile"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

func TestPrivateEntriesAreSentWithAWarning(t *testing.T) {
	top := enterProject(t, "project/.env", "project/.env.example", "project/.git/HEAD", "project/.venv/pyvenv.cfg",
		"project/app/.env.local", "project/app/tools/conda-meta/history")
	quoted := regexp.MustCompile(`including "(.*)",`)
	for _, c := range []struct {
		path string
		want []string
	}{
		{".", []string{".env", ".git", ".venv", "app/.env.local", "app/tools"}},
		{"app", []string{"app/.env.local", "app/tools"}},
		{".venv", []string{".venv"}},
		{".env", nil},
		{".git", nil},
	} {
		for _, r := range []Rules{{Base: []string{c.path}, Sharer: &lister{}}, {Base: []string{c.path}}, {}} {
			var got []string
			r.Dir, r.Identify = top+"/project", true
			b, err := New(bundlefile.NewEncoder(io.Discard), &r, nil, func(text string) { got = append(got, quoted.FindStringSubmatch(text)[1]) })
			if err != nil {
				t.Fatal(err)
			}
			p, err := b.Pack(&shellcmd.Command{}, &Layout{Args: []Path{{c.path, c.path}}}, nil)
			if err != nil || !slices.Equal(got, c.want) {
				t.Fatalf("%s: warned about %q, %v; want %q", c.path, got, err, c.want)
			}
			if _, sent := p.Input("project/.env"); c.path == "." && !sent {
				t.Error(".env is not sent")
			}
		}
	}
}
