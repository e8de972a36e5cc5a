package gitignore

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// kept returns the files at and below a directory that are not ignored, without the ignore files.
func kept(t *testing.T, dir string) (names []string) {
	t.Helper()
	var walk func(r *Rules, err error, below string)
	walk = func(r *Rules, err error, below string) {
		if err != nil {
			t.Fatal(err)
		}
		entries, _ := os.ReadDir(filepath.Join(dir, below))
		for _, e := range entries {
			switch {
			case strings.HasPrefix(e.Name(), ".git") || r.Ignores(e.Name(), e.IsDir()):
			case e.IsDir():
				inner, err := r.Enter(e.Name())
				walk(inner, err, path.Join(below, e.Name()))
			default:
				names = append(names, path.Join(below, e.Name()))
			}
		}
	}
	r, err := Open(dir)
	walk(r, err, ".")
	return names
}

func TestRulesAreThoseOfGit(t *testing.T) {
	needs.Tools(t, "git", "sh")
	top, _ := filepath.EvalSymlinks(t.TempDir())
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", "")
	run := func(text string) {
		t.Helper()
		cmd := exec.Command("sh", "-ec", text)
		cmd.Dir = top
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	want := func(situation, dir, names string) {
		t.Helper()
		got := kept(t, filepath.Join(top, dir))
		if slices.Sort(got); strings.Join(got, " ") != names {
			t.Errorf("%s, in %s: kept %q; want %s", situation, dir, got, names)
		}
	}
	run(`mkdir -p build src/build src/data data/raw docs/a/b out; ln -s src cache
		printf '%s\n' '# c' '*.log  ' '!keep.log' /build 'data/**' '!data/README' cache/ 'docs/**/*.pdf' '\#*' '{a,b}' 'v[[:digit:]]' out/ >.gitignore
		printf '/gen.go\r\n!debug.log\r\n' >src/.gitignore
		touch a x.log keep.log '#x' '{a,b}' v1 build/o src/build/o src/data/d data/README data/raw/r docs/p.pdf docs/a/b/p.pdf
		touch gen.go src/gen.go src/debug.log src/y.log out/o out/z.log`)
	const all = "a cache data/README gen.go keep.log src/build/o src/data/d src/debug.log"
	want("outside a repository", ".", all)
	run("git init -q")
	for _, situation := range []string{"with git", "without git"} {
		t.Run(situation, func(t *testing.T) {
			if situation == "without git" {
				t.Setenv("PATH", "")
			}
			want(situation, ".", all)
			want(situation, "src", "build/o data/d debug.log")
			want(situation, "out", "o z.log")
		})
	}
	run("git add -f x.log build/o; touch build/new; cd docs/a; git init -q; echo n >.gitignore; touch n in.log")
	want("with tracked files and an inner repository", ".",
		"a build/o cache data/README docs/a/b/p.pdf docs/a/in.log gen.go keep.log src/build/o src/data/d src/debug.log x.log")
	t.Setenv("PATH", "")
	if r, err := Open(filepath.Join(top, "src")); err != nil || !r.MissesTracked() {
		t.Errorf("without git, the rules claim to know the tracked files: %v", err)
	}
}

func TestNegationsAreThoseOfGit(t *testing.T) {
	needs.Tools(t, "git", "sh")
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", "")
	const create = `mkdir -p data a/a/b; touch x y data/README data/a.log a/x a/a/b/x; printf "$1" >.gitignore
		git init -q; git ls-files --others --exclude-standard --exclude=.gitignore; rm -rf .git`

	for _, lines := range []string{`data/**\n!data/README`, `*.log\n!data`, `*\n!*/\n!*.log`, `[!x]`, `**/a/b`} {
		dir, _ := filepath.EvalSymlinks(t.TempDir())
		cmd := exec.Command("sh", "-ec", create, "sh", lines)
		cmd.Dir = dir
		out, err := cmd.Output()
		if err != nil {
			t.Fatal(err)
		}
		if got, want := kept(t, dir), strings.Fields(string(out)); !slices.Equal(got, want) {
			t.Errorf("%s: kept %q; git keeps %q", lines, got, want)
		}
	}
}

func TestNamedFileAppliesOrIsRefused(t *testing.T) {
	dir := t.TempDir()
	for content, applies := range map[string]bool{
		"\ufeffé\r\n":                      true,
		"# caf\xe9\ré\r":                   true,
		"\xff\xfe\xe9\x00\r\x00\n\x00":     true,
		"\xfe\xff\x00\xe9":                 true,
		"\xe9\n":                           false,
		"a\x00\n\x00":                      false,
		"\xff\xfe\x00\x00\xe9\x00\x00\x00": false,
	} {
		if err := os.WriteFile(filepath.Join(dir, "list"), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if r, err := OpenNamed(dir, "list"); (err == nil) != applies || r.Ignores("é", false) != applies {
			t.Errorf("%q: want it to apply: %t; the error is %v", content, applies, err)
		}
	}
}
