package main

import (
	"go/ast"
	"go/types"
	"strings"
)

// The directories that hold the HTTP servers and the command line, now or in the release.
var (
	serverDirs = []string{"internal/server", "internal/compat/ipfs/gateway", "internal/compat/webdav", "internal/local", "internal/page"}
	cliDirs    = []string{"cmd/meshnode", "internal/cli", "internal/frontend"}
)

// httpFacts lists the routes with their query parameters, and the error codes with their statuses
// and the Go errors that they stand for.
func httpFacts(m *module) facts {
	out := facts{}
	servers := m.under(serverDirs...)
	decls := index(servers)
	for _, r := range routes(servers) {
		out.add("%s", r.name())
		for name := range r.parameters {
			out.add("%s ?%s", r.name(), name)
		}
		decls.reach(func(c code) bool {
			for _, name := range queryParameters(c) {
				out.add("%s ?%s", r.name(), name)
			}
			return true
		}, r.calls...)
	}
	for c := range nodes(servers) {
		f := c.fields(c.node)
		if sentinel, ok := f["sentinel"].(*ast.SelectorExpr); ok {
			f["sentinel"] = sentinel.Sel // the error may move to another package
		}
		if name := c.text(f["code"]); name != "" && f["status"] != nil && f["sentinel"] != nil {
			out.add("error %s %v %s", name, c.info.Types[f["status"]].Value, types.ExprString(f["sentinel"]))
		}
	}
	for _, p := range servers {
		if name, ok := p.Types.Scope().Lookup("codeInternal").(*types.Const); ok {
			out.add("error %s by default", strings.Trim(name.Val().String(), `"`))
		}
	}
	// The gateway port compares this path itself instead of using a ServeMux.
	for _, p := range m.under(append(cliDirs, serverDirs...)...) {
		if path, ok := p.Types.Scope().Lookup("metricsPath").(*types.Const); ok {
			out.add("route GET %s", strings.Trim(path.Val().String(), `"`))
		}
	}
	return out
}

// queryParameters returns the constant names that c looks up in a url.Values.
func queryParameters(c code) []string {
	var names []string
	for n := range ast.Preorder(c.node) {
		call, ok := n.(*ast.CallExpr)
		if !ok || len(call.Args) != 1 || c.text(call.Args[0]) == "" {
			continue
		}
		if method, ok := call.Fun.(*ast.SelectorExpr); ok && types.TypeString(c.info.TypeOf(method.X), nil) == "net/url.Values" {
			names = append(names, c.text(call.Args[0]))
		}
	}
	return names
}
