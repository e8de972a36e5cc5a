package rules

import (
	"fmt"
	"go/ast"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
)

// binaries returns the dependencies of the program and of every test binary, including those of the
// e2e tests. A key is a directory, with the suffix .test for its tests.
var binaries = sync.OnceValues(func() (map[string][]string, error) {
	const format = `{{if eq .Name "main"}}{{.ImportPath}}={{join .Deps "="}}{{end}}`
	out, err := exec.Command("go", "list", "-test", "-tags", "e2e", "-f", format, module+"/...").Output()
	if err != nil {
		return nil, fmt.Errorf("listing the dependencies: %w", err)
	}
	all := map[string][]string{}
	for line := range strings.Lines(string(out)) {
		packages := strings.Split(strings.TrimSpace(line), "=")
		all[strings.TrimPrefix(packages[0], module+"/")] = packages[1:]
	}
	return all, nil
})

// watchImports reads the files on which the output of go list depends. Go's test cache does not see what a
// child process reads.
func watchImports(t *testing.T) {
	t.Helper()
	sources(t)
	read(t, "go.mod")
}

// TestOnlyUsedTransportsAreLinked checks that the program and the tests link only the transports that
// a node uses. libp2p.New would link all of them; see internal/core/net/tcphost.
func TestOnlyUsedTransportsAreLinked(t *testing.T) {
	watchImports(t)
	all, err := binaries()
	if err != nil {
		t.Fatal(err)
	}
	if n := len(all["cmd/meshnode"]); n < 100 {
		t.Fatalf("cmd/meshnode is made of %d packages", n)
	}
	for name, packages := range all {
		if i := slices.IndexFunc(packages, isUnusedTransport); i >= 0 {
			t.Errorf("%s links %s: make hosts with internal/core/net/tcphost, not with libp2p.New", name, packages[i])
		}
	}
}

// TestOnlyTheCommandLinksClients keeps the libraries for S3 and for registries out of programs that embed a node.
func TestOnlyTheCommandLinksClients(t *testing.T) {
	watchImports(t)
	all, err := binaries()
	if err != nil {
		t.Fatal(err)
	}
	for name, packages := range all {
		dir, _, _ := strings.Cut(name, " ") // a program that is compiled for its tests has their name behind it
		isCommand := under(strings.TrimSuffix(dir, ".test"), "cmd/meshnode", "internal/cli")
		for _, library := range []string{"github.com/minio/minio-go/v7", "github.com/google/go-containerregistry/pkg/name"} {
			if !isCommand && slices.Contains(packages, library) {
				t.Errorf("%s links %s", name, library)
			}
		}
	}
}

func isUnusedTransport(p string) bool {
	const transports = "github.com/libp2p/go-libp2p/p2p/transport"
	if under(p, transports) {
		return !under(p, transports+"/tcp", transports+"/tcpreuse")
	}
	return under(p, "github.com/quic-go", "github.com/pion", "github.com/gorilla/websocket", "github.com/libp2p/go-libp2p/config")
}

// heavyLibraries each add about a second to the link of a test binary.
var heavyLibraries = map[string]string{
	"pebble": "github.com/cockroachdb/pebble/v2",
	"host":   "github.com/libp2p/go-libp2p/p2p/host/basic",
}

// TestLightTestsStayLight checks that only the tests listed in testdata/heavy.txt link Pebble or
// libp2p's host.
func TestLightTestsStayLight(t *testing.T) {
	const list = "internal/testkit/rules/testdata/heavy.txt"
	watchImports(t)
	all, err := binaries()
	if err != nil {
		t.Fatal(err)
	}
	listed := map[string][]string{}
	for line := range strings.Lines(read(t, list)) {
		if fields := strings.Fields(line); len(fields) > 0 && fields[0] != "#" {
			listed[fields[0]] = fields[1:]
		}
	}
	for name, packages := range all {
		dir, isTest := strings.CutSuffix(name, ".test")
		if !isTest {
			continue
		}
		for library, path := range heavyLibraries {
			linked, allowed := slices.Contains(packages, path), slices.Contains(listed[dir], library)
			if linked && !allowed {
				t.Errorf("the tests of %s have begun to link %s: avoid the import, or add %q to %s", dir, path, library, list)
			}
			if allowed && !linked {
				t.Errorf("the tests of %s no longer link %s: remove %q from %s", dir, path, library, list)
			}
		}
		delete(listed, dir)
	}
	for dir := range listed {
		t.Errorf("%s lists %s, which has no tests", list, dir)
	}
}

// TestTypesComeFromAPI checks that no internal package imports node only for names that api declares.
// Node links the database and the network, which adds seconds to the link of every importer's tests.
func TestTypesComeFromAPI(t *testing.T) {
	all := sources(t)
	inAPI := map[string]bool{}
	for _, s := range all {
		if s.dir() == "node" && !s.isTest() {
			for _, name := range s.reexported("api") {
				inAPI[name] = true
			}
		}
	}
	if !inAPI["JobSpec"] || !inAPI["ErrInput"] {
		t.Fatalf("node re-exports only %v from api", inAPI)
	}
	needsNode := map[string]bool{} // has a key for each package that imports node
	for _, s := range all {
		if !under(s.dir(), "internal") || s.isTest() || !slices.Contains(s.imports(), module+"/node") {
			continue
		}
		own := false
		ast.Inspect(s.ast, func(n ast.Node) bool {
			name := selected(n, "node")
			own = own || name != "" && !inAPI[name]
			return true
		})
		needsNode[s.dir()] = needsNode[s.dir()] || own
	}
	for dir, needed := range needsNode {
		if !needed {
			t.Errorf("%s uses only names that node re-exports: import api instead", dir)
		}
	}
}

// selected returns Name if n is the expression pkg.Name, and "" otherwise.
func selected(n ast.Node, pkg string) string {
	if sel, ok := n.(*ast.SelectorExpr); ok && sel.Sel.IsExported() && exprText(sel.X) == pkg {
		return sel.Sel.Name
	}
	return ""
}

// reexported returns the names that the file declares as Name = pkg.Name.
func (s source) reexported(pkg string) []string {
	var out []string
	ast.Inspect(s.ast, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.TypeSpec:
			if n.Name.Name == selected(n.Type, pkg) {
				out = append(out, n.Name.Name)
			}
		case *ast.ValueSpec:
			if len(n.Values) == 1 && n.Names[0].Name == selected(n.Values[0], pkg) {
				out = append(out, n.Names[0].Name)
			}
		}
		return true
	})
	return out
}

// TestLightPackagesStayLight checks packages that many others import. If one of them linked the
// database or the DHT, so would the tests of all its importers.
func TestLightPackagesStayLight(t *testing.T) {
	light := []string{
		"api", "internal/base/lifetime", "internal/core/net/rpc", "internal/core/net/mesh/auth", "internal/core/data/lease",
		"internal/core/pool/calls", "internal/feature/tree/treefs", "internal/frontend/flow", "internal/frontend/pipeline",
		"internal/cli/ui/render",
	}
	watchImports(t)
	list := exec.Command("go", "list", "-f", `{{.ImportPath}} {{join .Deps " "}}`)
	for _, dir := range light {
		list.Args = append(list.Args, module+"/"+dir)
	}
	out, err := list.Output()
	if err != nil {
		t.Fatalf("listing the dependencies: %v", err)
	}
	for line := range strings.Lines(string(out)) {
		packages := strings.Fields(line)
		forbidden := []string{module + "/storage", module + "/internal/core/net/mesh", heavyLibraries["pebble"]}
		if packages[0] != module+"/internal/core/net/mesh/auth" { // it is a part of the host's handshake
			forbidden = append(forbidden, heavyLibraries["host"])
		}
		for _, heavy := range forbidden {
			if slices.Contains(packages[1:], heavy) {
				t.Errorf("%s depends on %s, directly or not", packages[0], heavy)
			}
		}
	}
}
