package rules

import (
	"go/ast"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var (
	fuzzCommand = regexp.MustCompile(`-fuzz[= ]'?\^?(Fuzz\w+)\$?'?.*?\s\./([\w/]+)`)
	goRun       = regexp.MustCompile(`\bgo (?:run|build)(?: -[\w=]+)* \./([\w/]+)`)
)

// TestCommandsInDocumentsExist checks that the programs and fuzz targets that documents and scripts
// name exist.
func TestCommandsInDocumentsExist(t *testing.T) {
	targets := map[string]bool{}
	for _, s := range sources(t) {
		for _, m := range regexp.MustCompile(`(?m)^func (Fuzz\w+)\(`).FindAllStringSubmatch(s.text, -1) {
			targets[s.dir()+" "+m[1]] = true
		}
	}
	for _, name := range append(files(t, ".md"), ".ci/run") {
		text := read(t, name)
		for _, m := range fuzzCommand.FindAllStringSubmatch(text, -1) {
			if dir := strings.TrimSuffix(m[2], "/"); !targets[dir+" "+m[1]] {
				t.Errorf("%s names the fuzz target %s of ./%s, which does not exist", name, m[1], dir)
			}
		}
		for _, m := range goRun.FindAllStringSubmatch(text, -1) {
			if !exists(t, m[1]) {
				t.Errorf("%s runs ./%s, which does not exist", name, m[1])
			}
		}
	}
}

// TestChecksRunTheDocumentedTests checks that CI runs the test command that the documents give.
func TestChecksRunTheDocumentedTests(t *testing.T) {
	for _, name := range []string{"README.md", "CONTRIBUTING.md", ".ci/run"} {
		if !strings.Contains(read(t, name), "go test ./...") {
			t.Errorf("%s does not name the test command, go test ./...", name)
		}
	}
}

func exists(t *testing.T, name string) bool {
	t.Helper()
	_, err := os.Stat(filepath.Join(root(t), filepath.FromSlash(name)))
	return err == nil
}

var goBlock = regexp.MustCompile("(?s)```go\n(.*?)```")

// TestDocsCompile checks that each Go block of the README, the manual and the reference
// appears in a file that is compiled with the tests. It ignores differences in white space.
func TestDocsCompile(t *testing.T) {
	plain := func(text string) string {
		lines := strings.Split(strings.TrimSpace(text), "\n")
		for i, line := range lines {
			lines[i] = strings.Join(strings.Fields(line), " ")
		}
		return "\n" + strings.Join(lines, "\n") + "\n"
	}
	var all []string
	for _, s := range sources(t) {
		all = append(all, plain(s.text))
	}
	found := 0
	for _, name := range files(t, ".md") {
		if dir := path.Dir(name); name != "README.md" && dir != "docs/manual" && dir != "docs/reference" {
			continue
		}
		for _, block := range goBlock.FindAllStringSubmatch(read(t, name), -1) {
			found++
			if !slices.ContainsFunc(all, func(text string) bool { return strings.Contains(text, plain(block[1])) }) {
				t.Errorf("%s: no Go file contains this block; add it to examples/embed/manual_test.go:\n%s", name, block[1])
			}
		}
	}
	if found < 3 {
		t.Errorf("found only %d Go blocks", found)
	}
}

var (
	route      = regexp.MustCompile(`^(GET|POST|PUT|DELETE) /\S*$`)
	documented = regexp.MustCompile("(?m)^\\| `((?:GET|POST|PUT|DELETE) /\\S*)`")
)

// TestRoutesAreDocumented checks that the HTTP API page lists exactly the routes that are
// served. Each route appears in the source as one string literal.
func TestRoutesAreDocumented(t *testing.T) {
	const page = "docs/reference/http-api.md"
	described := map[string]bool{} // true once the route is found in the source
	for _, m := range documented.FindAllStringSubmatch(read(t, page), -1) {
		described[m[1]] = m[1] == "GET /ipfs/{cid}/{path}" || m[1] == "GET /metrics" // these are not registered as patterns
	}
	served := 0
	for _, s := range sources(t) {
		if s.isTest() || s.sharedByTests() || !strings.HasPrefix(s.name, "internal/") {
			continue
		}
		ast.Inspect(s.ast, func(n ast.Node) bool {
			text, isText := n.(*ast.BasicLit)
			if !isText || text.Kind != token.STRING {
				return true
			}
			name, err := strconv.Unquote(text.Value)
			if err != nil || !route.MatchString(name) {
				return true
			}
			served++
			if _, known := described[name]; !known {
				t.Errorf("%s serves %s, which %s does not describe", s.at(n), name, page)
			}
			described[name] = true
			return true
		})
	}
	for name, found := range described {
		if !found {
			t.Errorf("%s describes %s, which nothing serves", page, name)
		}
	}
	if served < 60 {
		t.Errorf("only %d routes were found", served)
	}
}

// TestProtocolsAreDocumented checks that the protocol page names each protocol that nodes speak.
func TestProtocolsAreDocumented(t *testing.T) {
	const page = "docs/design/protocol.md"
	text := read(t, page)
	protocolID := regexp.MustCompile(`"(/meshnode/[\w/-]+/\d+)"`)
	found := 0
	for _, s := range sources(t) {
		if s.isTest() || strings.HasPrefix(s.name, "bench/") {
			continue
		}
		for _, m := range protocolID.FindAllStringSubmatch(s.text, -1) {
			found++
			if !strings.Contains(text, "`"+m[1]+"`") {
				t.Errorf("%s has the protocol %s, which %s does not describe", s.name, m[1], page)
			}
		}
	}
	if found < 18 {
		t.Errorf("only %d protocols were found", found)
	}
}
