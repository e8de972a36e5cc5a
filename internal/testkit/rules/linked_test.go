package rules

import (
	"go/ast"
	"go/types"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// TestOnlyUsedTransportsAreLinked checks that the program links only the transports that a node
// uses. libp2p.New would link all of them; see internal/net/tcphost.
func TestOnlyUsedTransportsAreLinked(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", module+"/cmd/meshnode").Output()
	if err != nil {
		t.Fatalf("listing what cmd/meshnode is made of: %v", err)
	}
	packages := strings.Fields(string(out))
	if len(packages) < 100 {
		t.Fatalf("cmd/meshnode is made of %d packages", len(packages))
	}
	for _, p := range packages {
		if under(p, "github.com/quic-go", "github.com/pion", "github.com/gorilla/websocket", "github.com/libp2p/go-libp2p/config") ||
			under(p, "github.com/libp2p/go-libp2p/p2p/transport") &&
				!under(p, "github.com/libp2p/go-libp2p/p2p/transport/tcp", "github.com/libp2p/go-libp2p/p2p/transport/tcpreuse") {
			t.Errorf("cmd/meshnode links %s: make hosts with internal/net/tcphost, not with libp2p.New", p)
		}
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
	if sel, ok := n.(*ast.SelectorExpr); ok && sel.Sel.IsExported() && types.ExprString(sel.X) == pkg {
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
		"api", "internal/lifetime", "internal/net/rpc", "internal/net/mesh/auth", "internal/data/lease",
		"internal/pool/calls", "internal/server/treefs", "internal/frontend/flow", "internal/cli/render",
	}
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
		for _, heavy := range []string{module + "/storage", module + "/internal/net/mesh"} {
			if slices.Contains(packages[1:], heavy) {
				t.Errorf("%s depends on %s, directly or not", packages[0], heavy)
			}
		}
	}
}
