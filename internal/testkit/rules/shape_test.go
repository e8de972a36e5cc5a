package rules

import (
	"go/ast"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestOnePackageCommentPerPackage(t *testing.T) {
	comments, seen := map[string][]string{}, map[string]bool{}
	for _, s := range sources(t) {
		if s.isTest() || s.alone() {
			continue
		}
		id := s.dir() + " (package " + s.ast.Name.Name + ")"
		seen[id] = true
		if s.ast.Doc != nil {
			comments[id] = append(comments[id], s.name)
		}
	}
	for id := range seen {
		if n := len(comments[id]); n != 1 {
			t.Errorf("%s has %d package comments %v: it needs exactly one", id, n, comments[id])
		}
	}
}

// A file that grows past these limits covers more than one concept.
const (
	maxLines     = 500
	maxTestLines = 800
)

func TestFilesStaySmall(t *testing.T) {
	for _, s := range sources(t) {
		limit := maxLines
		if s.isTest() {
			limit = maxTestLines
		}
		if n := strings.Count(s.text, "\n"); n > limit && !ast.IsGenerated(s.ast) {
			t.Errorf("%s has %d lines, at most %d: split it by concept", s.name, n, limit)
		}
	}
}

// A type that grows past this limit has more than one job.
const maxMethods = 80

// TestTypesStaySmall counts the methods of each type, except those that only forward to another call
// or return a field.
func TestTypesStaySmall(t *testing.T) {
	methods := map[string]int{}
	for _, s := range sources(t) {
		for _, decl := range s.ast.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok && f.Recv != nil && !s.isTest() && !forwards(f) {
				methods[s.dir()+"."+strings.TrimPrefix(exprText(f.Recv.List[0].Type), "*")]++
			}
		}
	}
	for name, n := range methods {
		if n > maxMethods {
			t.Errorf("%s has %d methods that do more than forward; the limit is %d", name, n, maxMethods)
		}
	}
}

// forwards reports whether a function's body is one return statement or call, without a closure.
func forwards(f *ast.FuncDecl) bool {
	if len(f.Body.List) != 1 {
		return false
	}
	switch f.Body.List[0].(type) {
	case *ast.ReturnStmt, *ast.ExprStmt:
	default:
		return false
	}
	for n := range ast.Preorder(f.Body) {
		if _, closure := n.(*ast.FuncLit); closure {
			return false
		}
	}
	return true
}

// TestNoSilentSkips checks that tests skip only through package needs, which fails instead when
// MESHNODE_TEST_EVERYTHING is set.
func TestNoSilentSkips(t *testing.T) {
	skip := regexp.MustCompile(`\b[tbf]\.Skip(f|Now)?\(`)
	for _, s := range sources(t) {
		if (s.isTest() || s.sharedByTests()) && skip.MatchString(s.text) {
			t.Errorf("%s skips a test directly; use package needs", s.name)
		}
	}
}

func TestPackagesSayWhatTheyDo(t *testing.T) {
	vague := []string{"util", "utils", "common", "types", "helper", "helpers", "manager", "misc", "base"}
	for _, s := range sources(t) {
		name := strings.TrimSuffix(s.ast.Name.Name, "_test")
		for _, n := range []string{name, path.Base(s.dir())} {
			if slices.Contains(vague, n) {
				t.Errorf("%s: the name %s does not describe a package", s.name, n)
			}
		}
	}
}

var (
	// machinePath matches an absolute path that exists only on one developer's machine.
	machinePath = regexp.MustCompile(`(^|[^\w.~/-])/(home|root|Users|work)/\w`)
	openEnd     = regexp.MustCompile(`\b(TO` + `DO|FIX` + `ME)\b`)
)

func TestNothingIsLeftOpen(t *testing.T) {
	for _, name := range files(t, ".go", ".md") {
		for i, line := range strings.Split(read(t, name), "\n") {
			if strings.HasSuffix(name, ".go") && openEnd.MatchString(line) {
				t.Errorf("%s:%d has a to-do note: %s", name, i+1, strings.TrimSpace(line))
			}
			if strings.Contains(line, "/") && machinePath.MatchString(line) { // the first test saves time
				t.Errorf("%s:%d names a path of one machine: %s", name, i+1, strings.TrimSpace(line))
			}
		}
	}
}

// TestEndToEndTestsAreTagged checks that files named e2e_*_test.go stay out of the default tests. It
// also checks that no file excludes the tag, because the linters run only with it.
func TestEndToEndTestsAreTagged(t *testing.T) {
	for _, s := range sources(t) {
		first, _, _ := strings.Cut(s.text, "\n")
		tagged := strings.HasPrefix(first, "//go:build e2e") // as .ci/steps finds them
		switch {
		case !tagged && strings.HasPrefix(path.Base(s.name), "e2e_"):
			t.Errorf("%s must start with //go:build e2e", s.name)
		case !tagged && strings.HasPrefix(first, "//go:build") && strings.Contains(first, "e2e"):
			t.Errorf("%s: a build constraint that names e2e must start with it", s.name)
		}
	}
}
