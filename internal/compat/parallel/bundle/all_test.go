package bundle

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/bundlefile"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
	"github.com/meshnode/meshnode/internal/frontend/project"
)

func writeFiles(t *testing.T, mode os.FileMode, files map[string]string) {
	t.Helper()
	for name, text := range files {
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), mode)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestModesOfAProject(t *testing.T) {
	top := enterProject(t, "project/data/a", "project/data/.netrc", "project/logs/a", "project/src/a.tmp", "project/src/b.tmp",
		"project/.git/logs/HEAD", "project/.git/hooks/push", "project/__pycache__/a", "sets/a", "home/R/a")
	t.Setenv("HOME", top+"/home")
	writeFiles(t, 0o644, map[string]string{
		".gitignore": "data\nmine\nlinked\n__pycache__\n", project.IgnoreFile: "logs\n*.tmp\n", "src/" + project.IgnoreFile: "!b.tmp\n",
	})
	writeFiles(t, 0o600, map[string]string{"mine": "1", "source": "1"})
	if err := os.Symlink("../sets", "linked"); err != nil {
		t.Fatal(err)
	}
	const common = ".gitignore .meshnodeignore f source src/.meshnodeignore src/b.tmp"
	for _, c := range []struct {
		all               bool
		named, sent, left string
	}{
		{false, "", "",
			"[{excluded [logs src/a.tmp] 0} {history [.git] 0} {home [R] 0} {ignored [data] 0} {outside [linked] 0} {owner-only [mine] 0}]"},
		{true, "", ".git/logs/HEAD data/a",
			"[{credentials [data/.netrc] 0} {excluded [logs src/a.tmp] 0} {home [R] 0} {outside [linked] 0} {owner-only [mine] 0}]"},
		{false, ".git linked mine logs ../home/R", ".git/logs/HEAD linked/a mine logs/a ../home/R/a",
			"[{excluded [src/a.tmp] 0} {ignored [data] 0}]"},
	} {
		r := Rules{Dir: top + "/project", Project: true, ProjectAll: c.all, SamePaths: true, Base: strings.Fields(c.named), DryRun: true}
		warnings := ""
		b, err := New(bundlefile.NewEncoder(io.Discard), &r, nil, func(text string) { warnings += text })
		if err != nil {
			t.Fatal(err)
		}
		var sent []string
		for _, f := range b.SharedFiles() {
			sent = append(sent, f.Name)
		}
		slices.Sort(sent)
		if want := slices.Sorted(strings.FieldsSeq(common + " " + c.sent)); !slices.Equal(sent, want) {
			t.Errorf("sent %q, want %q", sent, want)
		}
		if got := fmt.Sprint(b.LeftOut()); got != c.left {
			t.Errorf("left out %s, want %s", got, c.left)
		}
		if strings.Contains(warnings, "--file linked") != (c.named == "") {
			t.Errorf("%+v: the warnings are %q", c, warnings)
		}
	}
}

func TestPlainProjectLeavesOutCopiesOfCredentials(t *testing.T) {
	enterProject(t)
	writeFiles(t, 0o644, map[string]string{".env-prod": "A=1"})
	own, _, note := packProject(t, Rules{})
	if slices.Contains(own, "project/.env-prod") || !strings.Contains(note, ".env-prod") {
		t.Errorf("sent %q with %q", own, note)
	}
}

func TestCredentialsInANamedDirectory(t *testing.T) {
	enterProject(t, "cache/model", "cache/token")
	writeFiles(t, 0o600, map[string]string{"../cache/session": "PASSWORD=made-up"})
	for _, all := range []bool{false, true} {
		own, warnings, note := packProject(t, Rules{Base: []string{"../cache"}, ProjectAll: all})
		namesBoth := strings.Contains(note, "cache/token") && strings.Contains(note, "cache/session")
		if !slices.Equal(own[:3], []string{"cache", "cache/model", "project"}) || !namesBoth || warnings != "" {
			t.Errorf("all=%t: sent %q with %q and %q", all, own, warnings, note)
		}
	}
}

// memory is a bundlefile.Adder that concatenates the members.
type memory struct{ strings.Builder }

func (m *memory) Add(r io.Reader) (api.Piece, error) {
	at := int64(m.Len())
	size, err := io.Copy(m, r)
	return api.Piece{at, size}, err
}

func TestGitIsSanitizedWithoutAFileSet(t *testing.T) {
	top := enterProject(t, "project/.git/modules/lib/a/objects/x")
	const url = "https://me:SECRET@host/a"
	writeFiles(t, 0o644, map[string]string{".git/modules/lib/a/config": "[remote.o]\nurl = " + url, ".git/config.bak": url})
	var stored memory
	r := Rules{Dir: top + "/project", Project: true, ProjectAll: true}
	b, err := New(&stored, &r, nil, nil)
	if err == nil {
		_, err = b.Pack(&shellcmd.Command{}, &Layout{}, nil)
	}
	if got := stored.String(); err != nil || strings.Contains(got, "SECRET") || !strings.Contains(got, "https://host/a") {
		t.Errorf("stored %q, %v", got, err)
	}
}
