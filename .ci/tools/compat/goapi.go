package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"go/token"
	"go/types"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/gcexportdata"
)

// public returns the packages that another module can import.
func (m *module) public() []*types.Package {
	var out []*types.Package
	for _, p := range m.packages {
		if p.Name != "main" && !isInternal(p.PkgPath) {
			out = append(out, p.Types)
		}
	}
	slices.SortFunc(out, func(a, b *types.Package) int { return strings.Compare(a.Path(), b.Path()) })
	return out
}

func isInternal(path string) bool { return slices.Contains(strings.Split(path, "/"), "internal") }

// exportAPI returns the packages' compressed export data. The empty file set leaves out source
// positions, which would name directories of the machine that wrote the data.
func exportAPI(pkgs []*types.Package) ([]byte, error) {
	var buf bytes.Buffer
	w := gzip.NewWriter(&buf)
	if err := gcexportdata.WriteBundle(w, token.NewFileSet(), pkgs); err != nil {
		return nil, err
	}
	err := w.Close()
	return buf.Bytes(), err
}

// compareAPI returns the incompatible changes between two versions of a module's public packages,
// given as export data.
//
// apidiff compares one package at a time, and identifies a type of any other package by its name
// and import path alone. It would reject a type that moved behind an alias, and would not look
// inside a type of an internal package. So compareAPI gives all packages of the module the same
// import path, which makes moves invisible to apidiff. It then pairs each moved or internal type
// with its successor, and runs apidiff on that pair.
func compareAPI(modulePath string, releasedData, currentData []byte) (facts, error) {
	c := comparison{
		module:     modulePath,
		dirs:       map[*types.Package]string{},
		successors: map[*types.Named]*types.Named{},
		findings:   facts{},
	}
	released, err := c.load(releasedData)
	if err != nil {
		return nil, fmt.Errorf("reading the baseline's %s: %w", goFile, err)
	}
	current, err := c.load(currentData)
	if err != nil {
		return nil, fmt.Errorf("reading the current API: %w", err)
	}
	for _, old := range released {
		i := slices.IndexFunc(current, func(p *types.Package) bool { return c.dirs[p] == c.dirs[old] })
		if i < 0 {
			c.findings.add("go %s: package removed", c.dirs[old])
			continue
		}
		c.diff(c.dirs[old], old, current[i])
		for _, name := range old.Scope().Names() {
			if token.IsExported(name) {
				c.pairObjects(old.Scope().Lookup(name), current[i].Scope().Lookup(name))
			}
		}
	}
	return c.findings, nil
}

type comparison struct {
	module     string
	dirs       map[*types.Package]string // where each package of the module really is
	successors map[*types.Named]*types.Named
	findings   facts
}

// load imports export data, giving every package of the module the module's own path.
func (c *comparison) load(data []byte) ([]*types.Package, error) {
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	mentioned := map[string]*types.Package{}
	pkgs, err := gcexportdata.ReadBundle(r, token.NewFileSet(), mentioned)
	if err != nil {
		return nil, err
	}
	if len(pkgs) == 0 {
		return nil, errors.New("no packages")
	}
	for path, p := range mentioned {
		if dir, ok := strings.CutPrefix(path, c.module+"/"); ok {
			c.dirs[p] = dir
			setPath(p, c.module)
		}
	}
	return pkgs, nil
}

// setPath changes a package's import path in place, so that its objects still point to it.
func setPath(p *types.Package, path string) {
	scope := p.Scope()
	*p = *types.NewPackage(path, p.Name())
	for _, name := range scope.Names() {
		p.Scope().Insert(scope.Lookup(name))
	}
}

func (c *comparison) diff(dir string, old, cur *types.Package) {
	for _, change := range apidiff.Changes(old, cur).Changes {
		if !change.Compatible {
			c.findings.add("go %s: %s", dir, strings.ReplaceAll(change.Message, c.module+".", ""))
		}
	}
}

func (c *comparison) pairObjects(old, cur types.Object) {
	if cur != nil {
		c.pair(old.Type(), cur.Type())
	}
}

// pair walks two versions of a type in step and compares the named types that it reaches. It stops
// where their shapes differ, because apidiff reports that.
func (c *comparison) pair(old, cur types.Type) {
	cur = types.Unalias(cur)
	switch old := types.Unalias(old).(type) {
	case *types.Named:
		if cur, ok := cur.(*types.Named); ok {
			for i := range min(old.TypeArgs().Len(), cur.TypeArgs().Len()) {
				c.pair(old.TypeArgs().At(i), cur.TypeArgs().At(i))
			}
			c.pairNamed(old.Origin(), cur.Origin())
		}
	case *types.Signature:
		if cur, ok := cur.(*types.Signature); ok {
			c.pairTuples(old.Params(), cur.Params())
			c.pairTuples(old.Results(), cur.Results())
		}
	case *types.Struct:
		for field := range old.Fields() {
			if field.Exported() || field.Embedded() {
				c.pairObjects(field, member(cur, field.Name()))
			}
		}
	case *types.Map:
		if cur, ok := cur.(*types.Map); ok {
			c.pair(old.Key(), cur.Key())
			c.pair(old.Elem(), cur.Elem())
		}
	case container:
		if cur, ok := cur.(container); ok {
			c.pair(old.Elem(), cur.Elem())
		}
	}
}

// container is a pointer, slice, array or channel type.
type container interface {
	types.Type
	Elem() types.Type
}

func (c *comparison) pairTuples(old, cur *types.Tuple) {
	for i := range min(old.Len(), cur.Len()) {
		c.pairObjects(old.At(i), cur.At(i))
	}
}

func (c *comparison) pairNamed(old, cur *types.Named) {
	name, from, to := old.Obj().Name(), c.dirs[old.Obj().Pkg()], c.dirs[cur.Obj().Pkg()]
	if from == "" || to == "" {
		return // outside the module
	}
	if name != cur.Obj().Name() && from != to {
		return // a different type, which apidiff reports
	}
	if first, seen := c.successors[old]; seen {
		if first != cur {
			c.findings.add("go %s: %s: split into two distinct types", from, name)
		}
		return
	}
	c.successors[old] = cur
	if from != to || isInternal(from) {
		c.diff(from, isolate(old, name), isolate(cur, name))
	}
	c.pair(old.Underlying(), cur.Underlying())
	for _, receiver := range []types.Type{old, types.NewPointer(old)} {
		for method := range types.NewMethodSet(receiver).Methods() {
			if method.Obj().Exported() {
				c.pairObjects(method.Obj(), member(cur, method.Obj().Name()))
			}
		}
	}
}

// member returns the field or method of t with the given name, or nil.
func member(t types.Type, name string) types.Object {
	if s, ok := t.(*types.Struct); ok {
		for field := range s.Fields() {
			if field.Name() == name {
				return field
			}
		}
	}
	obj, _, _ := types.LookupFieldOrMethod(t, true, nil, name)
	return obj
}

// isolate returns a package that declares only a copy of t, with its methods.
func isolate(t *types.Named, name string) *types.Package {
	pkg := types.NewPackage(t.Obj().Pkg().Path(), t.Obj().Pkg().Name())
	if !token.IsExported(name) {
		name = "X" + name // apidiff skips unexported names, but callers can reach this type
	}
	clone := types.NewNamed(types.NewTypeName(token.NoPos, pkg, name, nil), t.Underlying(), nil)
	for method := range t.Methods() {
		sig := method.Signature()
		var receiver types.Type = clone
		if _, ok := sig.Recv().Type().(*types.Pointer); ok {
			receiver = types.NewPointer(clone)
		}
		recv := types.NewParam(token.NoPos, pkg, "", receiver)
		sig = types.NewSignatureType(recv, nil, nil, sig.Params(), sig.Results(), sig.Variadic())
		clone.AddMethod(types.NewFunc(token.NoPos, pkg, method.Name(), sig))
	}
	pkg.Scope().Insert(clone.Obj())
	return pkg
}
