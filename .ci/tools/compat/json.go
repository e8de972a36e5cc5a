package main

import (
	"cmp"
	"go/ast"
	"go/token"
	"go/types"
	"reflect"
	"slices"
	"strings"

	"golang.org/x/tools/go/types/typeutil"
)

// optional ends the line of a field that the encoder may omit.
const optional = " optional"

// jsonFacts lists the JSON fields of the named Go types, of each route and of each command. Fields
// are listed under the route or command, not under the Go type, so private types may be renamed.
func jsonFacts(m *module, goNames []string) facts {
	out := facts{}
	for _, name := range goNames {
		if t, ok := m.lookup(name).(*types.TypeName); ok && hasJSONTags(t.Type()) {
			out.value("type "+name+" $", t.Type(), "", nil)
		}
	}
	servers := m.under(serverDirs...)
	decls := index(servers)
	for _, r := range routes(servers) {
		out.route(r, decls)
	}
	decls = index(m.under(cliDirs...))
	for _, c := range decls {
		if commandName(c) == "meshnode" {
			out.command("command meshnode", c, decls)
		}
	}
	return out
}

// route adds what a route receives and sends.
func (f facts) route(r route, decls declarations) {
	decls.reach(func(c code) bool {
		f.documents(r.name(), c, decls)
		for n := range ast.Preorder(c.node) { // one kind of route may be built on another, with a fixed report
			if id, ok := n.(*ast.Ident); ok {
				if report := typeArguments(c.info.Instances[id].Type)["P"]; report != nil {
					f.value(r.name()+" report $", report, "", nil)
				}
			}
		}
		return true
	}, r.calls...)
	for _, t := range r.parameters {
		if hasJSONTags(t) {
			f.value(r.name()+" request $", t, optional, nil)
		}
	}
	for parameter, t := range r.types {
		switch parameter {
		case "Q":
			f.value(r.name()+" request $", t, optional, nil)
		case "P":
			f.value(r.name()+" report $", t, "", nil)
			f.value(r.name()+" output $", t, "", nil)
		case "A":
			f.value(r.name()+" output $", t, "", nil)
		}
	}
}

// commandName returns the name of the command that c constructs or declares, or "".
func commandName(c code) string {
	for n := range ast.Preorder(c.node) {
		fields := c.fields(n)
		if name, _, _ := strings.Cut(c.text(cmp.Or(fields["Use"], fields["use"])), " "); name != "" {
			return name
		}
	}
	return ""
}

// command adds what the command with the given constructor prints, and what its subcommands print.
func (f facts) command(path string, constructor code, decls declarations) {
	decls.reach(func(c code) bool {
		// A command may delegate to another of the same name, which is then no subcommand.
		if name := commandName(c); name != "" && !strings.HasSuffix(path, " "+name) {
			if name != "meshnode" {
				f.command(path+" "+name, c, decls)
			}
			return false
		}
		f.documents(path, c, decls)
		return true
	}, constructor)
}

// documents adds the values that c hands to a JSON encoder or decoder. It recognizes:
//
//   - arguments of type any, to encoding/json or to one of decls; &x is decoded into;
//   - values that a function returns as any;
//   - the type arguments of generic handlers, which are requests if the callback takes them by
//     value, and progress reports otherwise.
func (f facts) documents(root string, c code, decls declarations) {
	for n := range ast.Preorder(c.node) {
		switch n := n.(type) {
		case *ast.CallExpr:
			callee, ok := typeutil.Callee(c.info, n).(*types.Func)
			if !ok || callee.Pkg() == nil {
				continue
			}
			if _, ours := decls[callee.Origin()]; ours || callee.Pkg().Path() == "encoding/json" {
				f.arguments(root, c, n, callee.Signature())
			}
		case *ast.FuncLit:
			f.results(root, c, n.Body, c.info.TypeOf(n).(*types.Signature))
		case *ast.FuncDecl:
			f.results(root, c, n.Body, c.info.TypeOf(n.Name).(*types.Signature))
		}
	}
}

func (f facts) arguments(root string, c code, call *ast.CallExpr, sig *types.Signature) {
	for i, arg := range call.Args[:min(len(call.Args), sig.Params().Len())] {
		if !isAny(sig.Params().At(i).Type()) || member(c.info.TypeOf(arg), "Write") != nil {
			continue // not a document, or a stream
		}
		if address, ok := arg.(*ast.UnaryExpr); ok && address.Op == token.AND {
			if strings.HasPrefix(root, "route") {
				f.value(root+" request $", c.info.TypeOf(arg), optional, nil)
			}
		} else {
			f.expression(root+" output $", c, arg)
		}
	}
	name, ok := call.Fun.(*ast.Ident)
	if !ok || !strings.HasPrefix(root, "route") || !strings.Contains(sig.String(), "net/http.ResponseWriter") {
		return
	}
	for t := range c.info.Instances[name].TypeArgs.Types() {
		if sig.Results().Len() > 0 { // it returns a handler, which decodes the request
			f.value(root+" request $", t, optional, nil)
		} else {
			f.value(root+" report $", t, "", nil)
		}
	}
}

func (f facts) results(root string, c code, body *ast.BlockStmt, sig *types.Signature) {
	if body == nil || sig.Results().Len() == 0 || !isAny(sig.Results().At(0).Type()) {
		return
	}
	ast.Inspect(body, func(n ast.Node) bool {
		if ret, ok := n.(*ast.ReturnStmt); ok && len(ret.Results) > 0 {
			f.expression(root+" output $", c, ret.Results[0])
		}
		_, nested := n.(*ast.FuncLit)
		return !nested
	})
}

// expression adds an encoded expression. The constant keys of a map literal count as fields.
func (f facts) expression(path string, c code, e ast.Expr) {
	t := c.info.TypeOf(e)
	if results, ok := t.(*types.Tuple); ok {
		t = results.At(0).Type()
	}
	if lit, ok := e.(*ast.CompositeLit); ok {
		if _, ok := t.Underlying().(*types.Map); ok {
			for _, element := range lit.Elts {
				kv := element.(*ast.KeyValueExpr)
				f.expression(path+"."+c.text(kv.Key), c, kv.Value)
			}
			return
		}
	}
	if !types.IsInterface(t) && t != types.Typ[types.UntypedNil] {
		f.value(path, t, "", nil)
	}
}

func isAny(t types.Type) bool {
	i, ok := types.Unalias(t).(*types.Interface)
	return ok && i.Empty()
}

func hasJSONTags(t types.Type) bool {
	s, ok := t.Underlying().(*types.Struct)
	for i := 0; ok && i < s.NumFields(); i++ {
		if reflect.StructTag(s.Tag(i)).Get("json") != "" {
			return true
		}
	}
	return false
}

// value adds the JSON form of t at path, and everything inside it. Parents are the enclosing
// types, at which a recursive type stops.
func (f facts) value(path string, t types.Type, suffix string, parents []types.Type) {
	if _, generic := t.(*types.TypeParam); generic || slices.Contains(parents, t) {
		return
	}
	parents = append(parents, t)
	if member(t, "MarshalText") != nil {
		f.add("%s string%s", path, suffix)
		return
	}
	// A struct with tags and a marshaler adjusts how some values are written, and keeps its fields.
	if member(t, "MarshalJSON") != nil && !hasJSONTags(t) {
		f.add("%s custom%s", path, suffix)
		return
	}
	switch u := t.Underlying().(type) {
	case *types.Pointer:
		f.value(path, u.Elem(), suffix, parents)
	case *types.Basic:
		f.add("%s %s%s", path, basicKind(u), suffix)
	case *types.Struct:
		f.add("%s object%s", path, suffix)
		f.structFields(path, u, parents)
	case *types.Map:
		f.add("%s object%s", path, suffix)
		f.value(path+".*", u.Elem(), "", parents)
	case container:
		if _, slice := u.(*types.Slice); slice && types.Identical(u.Elem().Underlying(), types.Typ[types.Byte]) {
			f.add("%s base64%s", path, suffix)
			return
		}
		f.add("%s array%s", path, suffix)
		f.value(path+"[]", u.Elem(), "", parents)
	default:
		f.add("%s any%s", path, suffix)
	}
}

func (f facts) structFields(path string, s *types.Struct, parents []types.Type) {
	for i := range s.NumFields() {
		field, tag := s.Field(i), reflect.StructTag(s.Tag(i)).Get("json")
		name, options, _ := strings.Cut(tag, ",")
		t := field.Type()
		if p, ok := t.(*types.Pointer); ok && field.Embedded() {
			t = p.Elem()
		}
		if inner, ok := t.Underlying().(*types.Struct); ok && field.Embedded() && name == "" {
			f.structFields(path, inner, parents)
			continue
		}
		if tag == "-" || !field.Exported() {
			continue
		}
		suffix := ""
		if strings.Contains(options, "omit") || strings.Contains(path, " request $") {
			suffix = optional
		}
		if strings.Contains(options, "string") {
			t = types.Typ[types.String]
		}
		f.value(path+"."+cmp.Or(name, field.Name()), t, suffix, parents)
	}
}

func basicKind(t *types.Basic) string {
	switch info := t.Info(); {
	case info&types.IsBoolean != 0:
		return "boolean"
	case info&types.IsInteger != 0:
		return "integer"
	case info&types.IsNumeric != 0:
		return "number"
	}
	return "string"
}

// container is a pointer, slice, array or channel type.
type container interface {
	types.Type
	Elem() types.Type
}
