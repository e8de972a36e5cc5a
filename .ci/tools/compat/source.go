package main

import (
	"go/ast"
	"go/constant"
	"go/types"
	"slices"

	"golang.org/x/tools/go/packages"
)

// code is a piece of syntax with its type information.
type code struct {
	node ast.Node
	info *types.Info
}

// declarations indexes the functions, named closures and package-level variables of some packages.
type declarations map[types.Object]code

func index(pkgs []*packages.Package) declarations {
	all := declarations{}
	for c := range nodes(pkgs) {
		switch n := c.node.(type) {
		case *ast.FuncDecl:
			all[c.info.Defs[n.Name]] = c
		case *ast.ValueSpec:
			for _, name := range n.Names {
				if v, ok := c.info.Defs[name].(*types.Var); ok && v.Parent() == v.Pkg().Scope() {
					all[v] = c
				}
			}
		case *ast.AssignStmt:
			name, _ := n.Lhs[0].(*ast.Ident)
			if closure, ok := n.Rhs[0].(*ast.FuncLit); ok && c.info.Defs[name] != nil {
				all[c.info.Defs[name]] = code{closure, c.info}
			}
		}
	}
	return all
}

// reach calls visit for each start and for the declarations that it refers to, directly or not. It does
// not follow the references of code for which visit returns false.
func (d declarations) reach(visit func(code) bool, start ...code) {
	seen := map[ast.Node]bool{}
	for _, c := range start {
		seen[c.node] = true
	}
	for queue := slices.Clone(start); len(queue) > 0; queue = queue[1:] {
		c := queue[0]
		if !visit(c) {
			continue
		}
		for n := range ast.Preorder(c.node) {
			if id, ok := n.(*ast.Ident); ok {
				for _, next := range d.resolve(c.info.Uses[id]) {
					if !seen[next.node] {
						seen[next.node] = true
						queue = append(queue, next)
					}
				}
			}
		}
	}
}

// resolve returns the code that obj may stand for: its declaration, the implementations of a method of one of
// the indexed packages' interfaces, or all functions that a variable of a private function type can hold.
func (d declarations) resolve(obj types.Object) (all []code) {
	if c, ok := d[origin(obj)]; ok {
		return []code{c}
	}
	if method, ok := obj.(*types.Func); ok {
		return d.implementations(method)
	}
	v, ok := obj.(*types.Var)
	if !ok {
		return nil
	}
	if t, ok := v.Type().(*types.Named); ok && !t.Obj().Exported() {
		for f, c := range d {
			if f.Pkg() == t.Obj().Pkg() && types.Identical(f.Type(), t.Underlying()) {
				all = append(all, c)
			}
		}
	}
	return all
}

// implementations returns the methods that a call through an interface may reach. It leaves out the interfaces of
// other packages, such as io.Writer, which would connect nearly everything.
func (d declarations) implementations(method *types.Func) (all []code) {
	receiver := method.Signature().Recv()
	if receiver == nil || !types.IsInterface(receiver.Type()) {
		return nil
	}
	wanted := receiver.Type().Underlying().(*types.Interface)
	isIndexed := false
	for obj, c := range d {
		if obj.Pkg() == method.Pkg() {
			isIndexed = true
		}
		f, ok := obj.(*types.Func)
		if !ok || f.Name() != method.Name() || f.Signature().Recv() == nil {
			continue
		}
		if t := f.Signature().Recv().Type(); types.Implements(t, wanted) || types.Implements(types.NewPointer(t), wanted) {
			all = append(all, c)
		}
	}
	if !isIndexed {
		return nil
	}
	return all
}

func origin(obj types.Object) types.Object {
	if f, ok := obj.(*types.Func); ok {
		return f.Origin()
	}
	return obj
}

// text returns the value of a constant string expression, or "".
func (c code) text(e ast.Expr) string {
	if v := c.info.Types[e].Value; v != nil && v.Kind() == constant.String {
		return constant.StringVal(v)
	}
	return ""
}

// fields returns the elements of a struct literal by field name, or nil if n is anything else.
func (c code) fields(n ast.Node) map[string]ast.Expr {
	lit, ok := n.(*ast.CompositeLit)
	if !ok {
		return nil
	}
	s, ok := c.info.TypeOf(lit).Underlying().(*types.Struct)
	if !ok {
		return nil
	}
	out := map[string]ast.Expr{}
	for i, e := range lit.Elts {
		if kv, ok := e.(*ast.KeyValueExpr); ok {
			out[kv.Key.(*ast.Ident).Name] = kv.Value
		} else {
			out[s.Field(i).Name()] = e
		}
	}
	return out
}
