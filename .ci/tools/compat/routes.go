package main

import (
	"go/ast"
	"go/types"
	"iter"
	"reflect"
	"regexp"
	"strings"

	"golang.org/x/tools/go/packages"
)

var (
	methodAndPath = regexp.MustCompile(`^[A-Z]+ /\S*$`)
	wildcard      = regexp.MustCompile(`\{\w+`)
)

// route is a route and the code that serves it.
type route struct {
	pattern string
	calls   []code // the calls that declare it and give it a handler

	// A route of a table has a generic type. These are its type arguments by the names of their
	// parameters: Q is the request, P a report, and A the answer.
	types map[string]types.Type
}

// name returns the pattern without the names of its wildcards, which clients never see.
func (r route) name() string { return "route " + wildcard.ReplaceAllString(r.pattern, "{") }

// routes returns the routes of some packages. A route is the constant first argument of a call, not
// counting a ServeMux: either "METHOD /path", or any pattern that is passed to a Handle method. If the call
// initializes a package-level variable, the route is a row of a table, and exists only if a call registers
// the variable.
func routes(pkgs []*packages.Package) []route {
	rows, handlers := map[ast.Expr]types.Object{}, map[types.Object][]code{}
	for c := range nodes(pkgs) {
		switch n := c.node.(type) {
		case *ast.ValueSpec:
			if v := c.info.Defs[n.Names[0]]; len(n.Values) == 1 && v.Parent() == v.Pkg().Scope() {
				rows[n.Values[0]] = v
			}
		case *ast.CallExpr:
			for _, e := range registered(c, n) {
				if name, ok := e.(*ast.SelectorExpr); ok {
					row := c.info.Uses[name.Sel]
					handlers[row] = append(handlers[row], c)
				}
			}
		}
	}
	var all []route
	for c := range nodes(pkgs) {
		call, ok := c.node.(*ast.CallExpr)
		if !ok {
			continue
		}
		args := call.Args
		if takesMux(c, call) {
			args = args[1:]
		}
		if len(args) == 0 {
			continue
		}
		pattern, row := c.text(args[0]), rows[call]
		switch {
		case !methodAndPath.MatchString(pattern) && (handled(call) == nil || !strings.HasPrefix(pattern, "/")):
		case row == nil && len(args) == 2:
			all = append(all, route{pattern: pattern, calls: []code{c}})
		case row != nil && len(handlers[row]) > 0:
			all = append(all, route{pattern, handlers[row], typeArguments(row.Type())})
		}
	}
	return all
}

// nodes yields all syntax of some packages.
func nodes(pkgs []*packages.Package) iter.Seq[code] {
	return func(yield func(code) bool) {
		for _, p := range pkgs {
			for _, file := range p.Syntax {
				for n := range ast.Preorder(file) {
					if !yield(code{n, p.TypesInfo}) {
						return
					}
				}
			}
		}
	}
}

// handled returns the receiver of a call to a method such as Handle or HandleFunc, or nil.
func handled(call *ast.CallExpr) ast.Expr {
	if method, ok := call.Fun.(*ast.SelectorExpr); ok && strings.HasPrefix(method.Sel.Name, "Handle") {
		return method.X
	}
	return nil
}

// registered returns what a call may register as a route: the receiver of a Handle method, or the
// arguments that follow a ServeMux.
func registered(c code, call *ast.CallExpr) []ast.Expr {
	if receiver := handled(call); receiver != nil {
		return []ast.Expr{receiver}
	}
	if takesMux(c, call) {
		return call.Args[1:]
	}
	return nil
}

// takesMux reports whether the first argument of a call is a ServeMux.
func takesMux(c code, call *ast.CallExpr) bool {
	return len(call.Args) > 0 && types.TypeString(c.info.TypeOf(call.Args[0]), nil) == "*net/http.ServeMux"
}

func typeArguments(t types.Type) map[string]types.Type {
	out := map[string]types.Type{}
	if named, ok := t.(*types.Named); ok {
		for i := range named.TypeArgs().Len() {
			out[named.TypeParams().At(i).Obj().Name()] = named.TypeArgs().At(i)
		}
	}
	return out
}

// parameters yields the fields of the request that travel in the query, by name.
func (r route) parameters(yield func(string, types.Type) bool) {
	if r.types["Q"] == nil {
		return
	}
	s, ok := r.types["Q"].Underlying().(*types.Struct)
	for i := 0; ok && i < s.NumFields(); i++ {
		name := reflect.StructTag(s.Tag(i)).Get("url")
		if name != "" && !strings.Contains(r.pattern, "{"+name+"}") && !yield(name, s.Field(i).Type()) {
			return
		}
	}
}
