package bundle

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/compat/parallel"
	"github.com/meshnode/meshnode/internal/core/data/bundlefile"
	"github.com/meshnode/meshnode/internal/core/task/shellcmd"
)

// enterProject creates files, changes to the directory "project" among them, and returns their root.
func enterProject(t *testing.T, names ...string) string {
	t.Helper()
	top := t.TempDir()
	for _, name := range append(names, "project/f") {
		name = filepath.Join(top, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(name), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(filepath.Join(top, "project"))
	return top
}

// pack packs one command for each list of arguments, and returns the last.
func pack(t *testing.T, r Rules, command, returns string, lists ...[]string) (e *shellcmd.Command, p *Packed, err error) {
	t.Helper()
	if r.Dir, err = os.Getwd(); err != nil {
		t.Fatal(err)
	}
	if returns != "" {
		pattern, err := ParsePattern(returns, parallel.Syntax{})
		if err != nil {
			t.Fatal(err)
		}
		r.Returns = []Pattern{pattern}
	}
	b, err := New(bundlefile.NewEncoder(io.Discard), &r, nil, func(text string) { t.Errorf("warning: %s", text) })
	if err != nil {
		t.Fatal(err)
	}
	for _, args := range lists {
		l, err := r.Layout(parallel.Job{Seq: 1, Args: args})
		if err != nil {
			return nil, nil, err
		}
		e = &shellcmd.Command{Command: command}
		if p, err = b.Pack(e, l, nil); err != nil {
			return nil, nil, err
		}
	}
	return e, p, nil
}

func TestNames(t *testing.T) {
	top := enterProject(t, "data/x", "project/out/old")
	for _, c := range []struct {
		mode                        Mode
		arg, command, returns, want string // want is the directory, the files and the returns
	}{
		{arg: "./f", returns: "out/{}", want: " [f out] [out/f]"},
		{arg: "f", returns: "out/new/{}", want: " [f out] [out/new/f]"},
		{arg: "f", returns: "out/{}", command: "mkdir out && work", want: " [f] [out/f]"},
		{arg: "f", returns: "out/{}", command: "mkdir -p out/a", want: " [f out] [out/f]"},
		{arg: "f", returns: "out/./{}.gz", want: " [f] [f.gz]"},
		{arg: "../data/x", returns: "{/}", want: "project [data/x] [project/x]"},
		{arg: "../project/f", want: "project [project/f] []"},
		{arg: "out/../f", want: " [f out] []"},
		{arg: top + "/project/f", want: " [f] []"},
		{arg: top + "/./data/x", returns: "{}.gz", want: " [data/x data] [data/x.gz]"},
		{arg: ".", mode: SendAll, want: "project [project project/f project/out project/out/old] []"},
	} {
		e, _, err := pack(t, Rules{Args: c.mode}, c.command, c.returns, []string{c.arg})
		if err != nil {
			t.Errorf("%+v: %v", c, err)
			continue
		}
		var names []string
		for _, f := range e.Files {
			names = append(names, f.Name)
		}
		if got := fmt.Sprintf("%s %s %s", e.Dir, names, e.Returns); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestTwoFilesWithOneName(t *testing.T) {
	top := enterProject(t, "f")
	for _, r := range []Rules{{}, {Base: []string{"f"}}, {Base: []string{"f"}, Sharer: &lister{}}} {
		if _, _, err := pack(t, r, "", "", []string{"f", top + "/./f"}); err == nil || !strings.Contains(err.Error(), "different files") {
			t.Errorf("%+v: %v", r, err)
		}
	}
}

func TestScatteredFilesAreStoredAgain(t *testing.T) {
	var names, all, odd []string
	for i := range 4 * maxPieces {
		name := fmt.Sprintf("%04d", i)
		if names, all = append(names, "project/"+name), append(all, name); i%2 == 1 {
			odd = append(odd, name)
		}
	}
	enterProject(t, names...)
	if _, p, err := pack(t, Rules{}, "", "", all, odd); err != nil || len(p.Pieces) > maxPieces {
		t.Errorf("%+v, %v", p, err)
	}
}

func TestIdentityIgnoresTimesAndOutputDirectories(t *testing.T) {
	top := enterProject(t)
	identity := func() string {
		_, p, err := pack(t, Rules{Identify: true}, "", "out/{}", []string{"f"})
		if err != nil {
			t.Fatal(err)
		}
		return p.Identity
	}
	before := identity()
	if err := os.Chtimes("f", time.Time{}, time.Unix(1, 0)); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir("out", 0o755); err != nil {
		t.Fatal(err)
	}
	if after := identity(); after != before {
		t.Errorf("the identity changed from %s to %s", before, after)
	}
	if err := os.WriteFile("f", bytes.Repeat([]byte("x"), len(top+"/project/f")), 0o644); err != nil {
		t.Fatal(err)
	}
	if identity() == before {
		t.Error("the identity does not depend on the file's content")
	}
}

func TestOnlyRequestedFilesAreReceived(t *testing.T) {
	enterProject(t)
	_, p, err := pack(t, Rules{}, "", "out", []string{"f"})
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range []shellcmd.File{{Name: "outside"}, {Name: "out/link", Link: "../outside"}} {
		if _, err := p.Destination(f); err == nil {
			t.Errorf("%+v was not requested, but accepted", f)
		}
	}
}
