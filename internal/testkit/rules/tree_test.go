package rules

import (
	"go/ast"
	"go/parser"
	"go/printer"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// module is the import path of the module.
const module = "github.com/meshnode/meshnode"

// source is one Go file of the tree.
type source struct {
	name string // from the root, with slashes
	text string
	ast  *ast.File
	fset *token.FileSet
}

func (s source) dir() string  { return path.Dir(s.name) }
func (s source) isTest() bool { return strings.HasSuffix(s.name, "_test.go") }

// sharedByTests reports whether the file's package helps the tests of others.
func (s source) sharedByTests() bool { return forTests(s.dir()) }

// forTests reports whether a package is a test helper. Those are named x/xtest, like
// net/http/httptest.
func forTests(dir string) bool {
	name, helps := strings.CutSuffix(path.Base(dir), "test")
	return helps && name == path.Base(path.Dir(dir))
}

// at returns the position of a syntax node, for an error message.
func (s source) at(n ast.Node) token.Position {
	pos := s.fset.Position(n.Pos())
	pos.Filename = s.name
	return pos
}

// alone reports whether the file is a standalone program that a build constraint excludes from its
// directory's package.
func (s source) alone() bool {
	for line := range strings.SplitSeq(s.text, "\n") {
		if strings.HasPrefix(line, "package ") {
			return false
		}
		if strings.HasPrefix(line, "//go:build ignore") {
			return true
		}
	}
	return false
}

// imports returns the paths that the file imports.
func (s source) imports() []string {
	var out []string
	for _, spec := range s.ast.Imports {
		out = append(out, strings.Trim(spec.Path.Value, `"`))
	}
	return out
}

// root returns the root of the repository.
func root(t *testing.T) string {
	t.Helper()
	dir, err := filepath.Abs(filepath.Join("..", "..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(dir, "go.mod")); err != nil {
		t.Fatal(err)
	}
	return dir
}

// tracked returns the files that git tracks, so that a developer's scratch files are ignored. It
// returns nil without git or a repository, as in an unpacked archive; all files count then.
func tracked(t *testing.T) map[string]bool {
	t.Helper()
	top := root(t)
	if _, err := os.Stat(filepath.Join(top, ".git")); err != nil {
		return nil // git would consult an enclosing repository
	}
	_, _ = os.Stat(filepath.Join(top, ".git", "index")) // invalidates the test cache after git add
	out, err := exec.Command("git", "-C", top, "ls-files", "-z").Output()
	if err != nil || len(out) == 0 {
		t.Logf("git lists nothing (%v): all files count", err)
		return nil
	}
	known := map[string]bool{}
	for name := range strings.SplitSeq(string(out), "\x00") {
		known[name] = true
	}
	return known
}

// files returns the tracked files that have one of the extensions, relative to the root. It skips
// hidden directories, test data and other modules.
func files(t *testing.T, extensions ...string) []string {
	t.Helper()
	var out []string
	top, known := root(t), tracked(t)
	err := filepath.WalkDir(top, func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			if name != top && foreign(name, d.Name()) {
				return filepath.SkipDir
			}
			return nil
		}
		for _, ext := range extensions {
			if strings.HasSuffix(name, ext) {
				rel, err := filepath.Rel(top, name)
				if err != nil {
					return err
				}
				if rel = filepath.ToSlash(rel); known == nil || known[rel] {
					out = append(out, rel)
				}
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// foreign reports whether a directory is outside the module's packages.
func foreign(name, base string) bool {
	if strings.HasPrefix(base, ".") || strings.HasPrefix(base, "_") || base == "testdata" {
		return true
	}
	_, err := os.Stat(filepath.Join(name, "go.mod"))
	return err == nil
}

// read returns the contents of a file, given its name relative to the root.
func read(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(root(t), filepath.FromSlash(name)))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// parsed is the result of sources. The tests run one at a time, and do not change it.
var parsed []source

// sources parses every Go file. It reports and skips those that do not parse.
func sources(t *testing.T) []source {
	t.Helper()
	if parsed != nil {
		return slices.Clone(parsed)
	}
	var out []source
	for _, name := range files(t, ".go") {
		s := source{name: name, text: read(t, name), fset: token.NewFileSet()}
		var err error
		s.ast, err = parser.ParseFile(s.fset, name, s.text, parser.ParseComments)
		if err != nil {
			t.Errorf("%s does not parse: %v", name, err)
			continue
		}
		out = append(out, s)
	}
	if len(out) == 0 {
		t.Fatal("the tree has no Go files")
	}
	parsed = out
	return slices.Clone(out)
}

// exprText formats an expression. Package go/types could, but takes seconds to compile.
func exprText(x ast.Expr) string {
	var text strings.Builder
	_ = printer.Fprint(&text, token.NewFileSet(), x) // a Builder never fails
	return text.String()
}
