package bundle

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/bundlefile"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/project"
)

// packProject packs one command of a project. It returns the command's own files, the warnings, and the note
// with what was left out.
func packProject(t *testing.T, r Rules, args ...Path) (own []string, warnings, note string) {
	t.Helper()
	r.Dir, r.Project, r.SamePaths = project.Physical("."), true, true
	b, err := New(bundlefile.NewEncoder(io.Discard), &r, nil, func(text string) { warnings += text + "\n" })
	if err != nil {
		t.Fatal(err)
	}
	e := &shellcmd.Command{}
	if _, err := b.Pack(e, &Layout{Args: args}, nil); err != nil {
		t.Fatal(err)
	}
	for _, f := range e.Files {
		own = append(own, f.Name)
	}
	return own, warnings, b.ProjectNote() + fmt.Sprint(b.LeftOut())
}

func TestLinksIntoTheProject(t *testing.T) {
	top := enterProject(t, "project/.env", "project/app/x", "project/big/a", "project/big/b", "vault/key", "data/x")
	if err := os.WriteFile(".gitignore", []byte("big\nkeys\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, target := range map[string]string{
		"app/absolute": top + "/project/.env", "app/around": "../../project/.env", "app/chained": "absolute",
		"keys": "../vault", "app/key": "../keys/key", "app/plain": top + "/project/f", "../data/back": "../project/big/a",
	} {
		if err := os.Symlink(target, name); err != nil {
			t.Fatal(err)
		}
	}
	links := []string{"project/app/absolute>../.env", "project/app/around>../.env", "project/app/chained>../.env",
		"project/app/key>../keys/key", "project/app/plain>../f"}
	t.Setenv("HOME", t.TempDir())
	const usual = "[{credentials [.env] 0} {ignored [big] 0} {outside [keys] 0}]"
	for _, c := range []struct{ base, sent, note string }{
		{"f", "project/f", usual},
		{"app", "project/app/x", usual},
		{"app/plain", "project/f", usual},
		{"../data", "data/back>../project/big/a", usual},
		{"app/chained", "project/.env", "also sending .env, as named[{ignored [big] 0} {outside [keys] 0}]"},
		{"big/a", "project/big/a", "also sending big/a, as named" + usual},
	} {
		set := &lister{}
		_, warnings, note := packProject(t, Rules{Base: []string{c.base}, Sharer: set})
		for _, want := range append(links, c.sent) {
			if !slices.Contains(set.names, want) {
				t.Errorf("%s: %q lacks %s", c.base, set.names, want)
			}
		}
		warnings, namesLink := strings.CutSuffix(warnings, `"keys" is a link to a directory, and is not followed; `+
			"to send that directory, add --file keys\n")
		if !namesLink {
			t.Errorf("%s: the warnings %q lack the ignored link", c.base, warnings)
		}
		hasSecrets := c.sent == "project/.env"
		if !strings.HasSuffix(note, c.note) || slices.Contains(set.names, "project/.env") != hasSecrets || warnings != "" {
			t.Errorf("%s: sent %q with %q and %q", c.base, set.names, note, warnings)
		}
	}
	for _, arg := range []string{".env", "app/absolute"} {
		own, warnings, note := packProject(t, Rules{Sharer: &lister{}}, Path{arg, arg})
		if !slices.Equal(own, []string{"project/.env"}) || strings.Contains(note, "[.env]") || !strings.Contains(note, "also sending .env") {
			t.Errorf("the argument %s: sent %q with %q and %q", arg, own, note, warnings)
		}
	}
	own, warnings, _ := packProject(t, Rules{})
	want := []string{"project", "project/.gitignore", "project/app", "project/app/plain", "project/app/x", "project/f"}
	if !slices.Equal(own, want) || strings.Count(warnings, "left out") != 4 || !strings.Contains(warnings, "a copy of f") {
		t.Errorf("without a file set: sent %q with %q", own, warnings)
	}
}

func TestNewlineInTheProjectsPathIsReported(t *testing.T) {
	enterProject(t, "project/a\nb/f")
	t.Chdir("a\nb")
	if _, warnings, _ := packProject(t, Rules{}); strings.Count(warnings, "temporary directory") != 1 {
		t.Errorf("got the warnings %q", warnings)
	}
}
