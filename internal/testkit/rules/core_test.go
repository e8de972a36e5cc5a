package rules

import (
	"flag"
	"go/ast"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite "+linkedFile)

const (
	linkedFile = "node/lite/linked.txt"
	// maxDepth limits the folders in the path of a package.
	maxDepth       = 5
	maxLiteMethods = 25
)

func TestInternalHasItsParts(t *testing.T) {
	parts := []string{"core", "feature", "compat", "frontend", "cli", "server", "base", "testkit"}
	for _, s := range sources(t) {
		folders := strings.Split(s.dir(), "/")
		if folders[0] == "internal" && !slices.Contains(parts, folders[1]) {
			t.Errorf("%s is in none of the parts %v; see docs/design/architecture.md", s.name, parts)
		}
		if len(folders) > maxDepth {
			t.Errorf("%s is more than %d folders deep", s.name, maxDepth)
		}
	}
}

// TestLiteLinksWhatItLists makes each new dependency of node/lite show in a review.
func TestLiteLinksWhatItLists(t *testing.T) {
	watchImports(t)
	const format = `{{with .Module}}{{if .Main}}{{$.ImportPath}}{{else}}{{.Path}}{{end}}{{end}}`
	list := exec.Command("go", "list", "-deps", "-f", format, module+"/node/lite")
	list.Env = append(os.Environ(), "GOOS=linux", "GOARCH=amd64", "CGO_ENABLED=0")
	out, err := list.Output()
	if err != nil {
		t.Fatalf("listing the dependencies: %v", err)
	}
	linked := strings.Fields(strings.ReplaceAll(string(out), module+"/", "./"))
	slices.Sort(linked)
	linked = slices.Compact(linked)

	forbidden := regexp.MustCompile(`^\./internal/(feature|compat|frontend|cli|server)/|parquet|wazero|fuse|landlock`)
	for _, name := range linked {
		if forbidden.MatchString(name) {
			t.Errorf("node/lite links %s", name)
		}
	}

	const header = "# The packages of this module and the other modules that a program on node/lite links, on linux/amd64.\n" +
		"# After a change: go test ./internal/testkit/rules -run TestLiteLinks -update\n"
	want := header + strings.Join(linked, "\n") + "\n"
	if *update {
		if err := os.WriteFile(filepath.Join(root(t), linkedFile), []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if read(t, linkedFile) != want {
		t.Errorf("%s is outdated; its second line says how to rewrite it", linkedFile)
	}
}

// TestLiteStaysSmall counts the methods of its types, of which one is an alias for that of package kv.
func TestLiteStaysSmall(t *testing.T) {
	methods := 0
	for _, s := range sources(t) {
		if s.isTest() || !under(s.dir(), "node/lite", "internal/core/data/kv") {
			continue
		}
		for _, decl := range s.ast.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok && f.Recv != nil && f.Name.IsExported() {
				methods++
			}
		}
	}
	if methods == 0 || methods > maxLiteMethods {
		t.Errorf("node/lite has %d methods; the limit is %d", methods, maxLiteMethods)
	}
}

// TestNoCodeComparesKinds checks that code asks for a job's traits. A table or a switch may still choose one
// implementation for each kind.
func TestNoCodeComparesKinds(t *testing.T) {
	comparison := regexp.MustCompile(`[!=]= protocol\.Kind(Dataflow|Commands|Script|Service|Schedule)\b`)
	for _, s := range sources(t) {
		if found := comparison.FindString(s.text); found != "" && !s.isTest() {
			t.Errorf("%s has %q: ask for one of protocol.Traits instead", s.name, found)
		}
	}
}
