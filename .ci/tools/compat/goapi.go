package main

import (
	"fmt"
	"go/types"
	"slices"
	"strings"
)

// public returns the packages that another module can import, by their directories.
func (m *module) public() map[string]*types.Package {
	out := map[string]*types.Package{}
	for _, p := range m.packages {
		if p.Name != "main" && !isInternal(p.PkgPath) {
			out[m.dir(p.Types)] = p.Types
		}
	}
	return out
}

// dir returns the directory of one of the module's packages.
func (m *module) dir(p *types.Package) string { return strings.TrimPrefix(p.Path(), m.path+"/") }

// owns reports whether an object is declared in the module.
func (m *module) owns(obj types.Object) bool {
	return obj.Pkg() != nil && within(obj.Pkg().Path(), m.path)
}

func isInternal(path string) bool { return slices.Contains(strings.Split(path, "/"), "internal") }

// lookup resolves a name such as "node/call.Define" or "node.Config.Dir". It returns nil for an unknown name.
func (m *module) lookup(name string) types.Object {
	parts := strings.Split(name, ".")
	pkg := m.public()[parts[0]]
	if pkg == nil || len(parts) < 2 {
		return nil
	}
	obj := pkg.Scope().Lookup(parts[1])
	if obj == nil || len(parts) == 2 {
		return obj
	}
	return member(obj.Type(), parts[2])
}

// member returns the field or method of t with the given name, or nil.
func member(t types.Type, name string) types.Object {
	obj, _, _ := types.LookupFieldOrMethod(t, true, nil, name)
	return obj
}

// definition returns the declaration of the named type that a type name stands for, or nil.
func definition(obj types.Object) *types.TypeName {
	if _, ok := obj.(*types.TypeName); !ok {
		return nil
	}
	named, ok := types.Unalias(obj.Type()).(*types.Named)
	if !ok {
		return nil
	}
	return named.Obj()
}

// goFacts describes each of the names that exists, in a line that starts with the name:
//
//	node.Config struct
//	node.Config.Dir field string
//	node.Start func(context.Context, node.Config) (*node.Node, error)
//
// A type is called by the first of the names that stands for it, wherever it is declared. The lines
// therefore stay the same when a type moves and leaves an alias.
func goFacts(m *module, names []string) facts {
	p := printer{module: m, names: map[*types.TypeName]string{}}
	for _, name := range slices.Backward(slices.Sorted(slices.Values(names))) {
		if t := definition(m.lookup(name)); t != nil && m.owns(t) {
			p.names[t] = name
		}
	}

	out := facts{}
	for _, name := range names {
		if obj := m.lookup(name); obj != nil {
			out.add("%s %s", name, p.object(name, obj))
		}
	}
	return out
}

// printer writes types without what a caller cannot depend on, such as the names of parameters.
type printer struct {
	module *module
	names  map[*types.TypeName]string
}

func (p printer) object(name string, obj types.Object) string {
	switch obj := obj.(type) {
	case *types.Const:
		return "const " + p.text(obj.Type())
	case *types.Var:
		if obj.IsField() {
			return "field " + p.text(obj.Type())
		}
		return "var " + p.text(obj.Type())
	case *types.TypeName:
		if t := definition(obj); t != nil && p.names[t] == name {
			return p.declaration(t.Type().(*types.Named))
		}
		return "= " + p.text(obj.Type())
	}
	return p.text(obj.Type())
}

// declaration describes a named type. The fields of a struct have their own lines, so that it may get more.
func (p printer) declaration(t *types.Named) string {
	text := "struct"
	if _, ok := t.Underlying().(*types.Struct); !ok {
		text = p.text(t.Underlying())
	}
	return strings.TrimSpace(p.typeParameters(t.TypeParams()) + " " + text)
}

func (p printer) text(t types.Type) string {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		return p.named(t)
	case *types.TypeParam:
		return fmt.Sprintf("T%d", t.Index())
	case *types.Pointer:
		return "*" + p.text(t.Elem())
	case *types.Slice:
		return "[]" + p.text(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), p.text(t.Elem()))
	case *types.Map:
		return fmt.Sprintf("map[%s]%s", p.text(t.Key()), p.text(t.Elem()))
	case *types.Chan:
		kinds := map[types.ChanDir]string{types.SendRecv: "chan ", types.SendOnly: "chan<- ", types.RecvOnly: "<-chan "}
		return kinds[t.Dir()] + p.text(t.Elem())
	case *types.Signature:
		return "func" + p.signature(t)
	case *types.Struct:
		var fields []string
		for field := range t.Fields() {
			fields = append(fields, field.Name()+" "+p.text(field.Type()))
		}
		return "struct{" + strings.Join(fields, "; ") + "}"
	case *types.Interface:
		return p.interfaceText(t)
	default:
		return t.String()
	}
}

func (p printer) named(t *types.Named) string {
	name, ok := p.names[t.Obj()]
	switch {
	case ok:
	case p.module.owns(t.Obj()):
		name = "(unnamed)" // a program cannot spell it, so its name may change
	case t.Obj().Pkg() == nil:
		name = t.Obj().Name()
	default:
		name = t.Obj().Pkg().Path() + "." + t.Obj().Name()
	}

	var arguments []string
	for argument := range t.TypeArgs().Types() {
		arguments = append(arguments, p.text(argument))
	}
	return name + bracketed(arguments)
}

// interfaceText lists the methods that a program must implement. No program can implement an interface with a
// private method, which may therefore get more methods.
func (p printer) interfaceText(t *types.Interface) string {
	if t.Empty() {
		return "any"
	}
	if !t.IsMethodSet() {
		return t.String()
	}
	var methods []string
	for method := range t.Methods() {
		if !method.Exported() {
			return "sealed interface"
		}
		methods = append(methods, method.Name()+p.signature(method.Signature()))
	}
	return "interface{" + strings.Join(methods, "; ") + "}"
}

func (p printer) signature(s *types.Signature) string {
	parameters := p.tuple(s.Params())
	if s.Variadic() {
		last := len(parameters) - 1
		parameters[last] = "..." + strings.TrimPrefix(parameters[last], "[]")
	}
	text := p.typeParameters(s.TypeParams()) + "(" + strings.Join(parameters, ", ") + ")"

	switch results := p.tuple(s.Results()); len(results) {
	case 0:
		return text
	case 1:
		return text + " " + results[0]
	default:
		return text + " (" + strings.Join(results, ", ") + ")"
	}
}

func (p printer) tuple(t *types.Tuple) (out []string) {
	for v := range t.Variables() {
		out = append(out, p.text(v.Type()))
	}
	return out
}

func (p printer) typeParameters(list *types.TypeParamList) string {
	var out []string
	for parameter := range list.TypeParams() {
		out = append(out, p.text(parameter)+" "+p.text(parameter.Constraint()))
	}
	return bracketed(out)
}

func bracketed(list []string) string {
	if len(list) == 0 {
		return ""
	}
	return "[" + strings.Join(list, ", ") + "]"
}
