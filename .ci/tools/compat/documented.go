package main

import (
	"go/types"
	"maps"
	"slices"
	"strings"
)

// isDocumentation reports whether the "go doc" of the package in a directory is documentation for users.
func isDocumentation(dir string) bool { return dir == "testnet" || strings.HasPrefix(dir, "node/") }

// conventional are the methods that the standard library calls, so that no page needs to show them.
var conventional = []string{"Error", "Is", "String", "Unwrap"}

// documentedNames returns the Go names that a release promises to keep:
//
//   - all names of the packages whose "go doc" is documentation, with all members of their types;
//   - the names that the documentation shows;
//   - the types that those names mention, with their fields and constants, but only with the methods that
//     the documentation shows.
//
// The fields of node.Config include the hooks of tests, so they too must be shown.
func documentedNames(m *module) ([]string, error) {
	shown, err := shownObjects(m)
	if err != nil {
		return nil, err
	}
	c := closure{
		module:  m,
		shown:   shown,
		names:   map[string]bool{},
		visited: map[*types.TypeName]bool{},
	}
	for dir, pkg := range m.public() {
		for _, name := range pkg.Scope().Names() {
			obj := pkg.Scope().Lookup(name)
			if obj.Exported() && (isDocumentation(dir) || shown[obj]) {
				c.add(dir+"."+name, obj)
			}
		}
	}
	return slices.Sorted(maps.Keys(c.names)), nil
}

// closure collects names, and what a program needs in order to use them.
type closure struct {
	module  *module
	shown   map[types.Object]bool
	names   map[string]bool
	visited map[*types.TypeName]bool
}

func (c *closure) add(name string, obj types.Object) {
	c.names[name] = true
	c.mention(obj.Type())
}

// mention adds the module's types that occur in t.
func (c *closure) mention(t types.Type) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		for argument := range t.TypeArgs().Types() {
			c.mention(argument)
		}
		c.addType(t.Obj())
	case *types.Signature:
		c.mention(t.Params())
		c.mention(t.Results())
	case *types.Tuple:
		for v := range t.Variables() {
			c.mention(v.Type())
		}
	case *types.Map:
		c.mention(t.Key())
		c.mention(t.Elem())
	case container:
		c.mention(t.Elem())
	}
}

func (c *closure) addType(t *types.TypeName) {
	if c.visited[t] || !c.module.owns(t) {
		return
	}
	c.visited[t] = true
	names := c.publicNames(t)
	if len(names) == 0 {
		return
	}
	name := names[0]
	c.names[name] = true
	c.mention(t.Type().Underlying())

	isWhole := types.IsInterface(t.Type()) || slices.ContainsFunc(names, func(name string) bool {
		dir, _, _ := strings.Cut(name, ".")
		return isDocumentation(dir)
	})
	for _, obj := range members(t.Type()) {
		_, isField := obj.(*types.Var)
		isData := isField && c.module.lookup("node.Config") != types.Object(t)
		isUsed := c.shown[obj] || slices.Contains(conventional, obj.Name())
		if isWhole || isData || isUsed {
			c.add(name+"."+obj.Name(), obj)
		}
	}

	dir, _, _ := strings.Cut(name, ".")
	scope := c.module.public()[dir].Scope()
	for _, other := range scope.Names() {
		constant, ok := scope.Lookup(other).(*types.Const)
		if ok && constant.Exported() && types.Identical(constant.Type(), t.Type()) {
			c.names[dir+"."+other] = true
		}
	}
}

// publicNames returns the names by which a program can refer to a type. Its own name precedes the aliases.
func (c *closure) publicNames(t *types.TypeName) []string {
	var own, aliases []string
	for dir, pkg := range c.module.public() {
		for _, name := range pkg.Scope().Names() {
			switch obj := pkg.Scope().Lookup(name); {
			case !obj.Exported():
			case obj == t:
				own = append(own, dir+"."+name)
			case definition(obj) == t:
				aliases = append(aliases, dir+"."+name)
			}
		}
	}
	slices.Sort(aliases)
	return append(own, aliases...)
}

// members returns the exported fields and methods of a type, including the promoted ones.
func members(t types.Type) (all []types.Object) {
	for _, receiver := range []types.Type{t, types.NewPointer(t)} {
		for method := range types.NewMethodSet(receiver).Methods() {
			all = append(all, origin(method.Obj()))
		}
	}
	all = append(all, fields(t)...)
	return slices.DeleteFunc(all, func(obj types.Object) bool { return !obj.Exported() })
}

func fields(t types.Type) (all []types.Object) {
	if pointer, ok := t.(*types.Pointer); ok {
		t = pointer.Elem()
	}
	s, ok := t.Underlying().(*types.Struct)
	if !ok {
		return nil
	}
	for field := range s.Fields() {
		all = append(all, field)
		if field.Embedded() {
			all = append(all, fields(field.Type())...)
		}
	}
	return all
}
