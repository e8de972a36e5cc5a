package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

// pages match the Markdown files that are documentation for users.
var pages = []string{
	"README.md", "docs/manual/*.md", "docs/recipes/*.md", "docs/reference/*.md", "examples/*.md", "examples/*/*.md",
}

// implied are the names that the pages show without their owner, or that a program needs in order to do what a
// page describes.
var implied = []string{
	// docs/reference/embedding.md and files.md
	"Node.Drain", "Tree.Restore", "Tree.PlanRestore", "Tree.EmptyTrash", "Tree.RemovePermanently",
	"TreeFS.Open",
	// docs/manual/embedding.md, where cfg may also be a node.Config
	"Config.Resources",
	// docs/reference/secrets.md
	"Secrets.Set", "Secrets.List", "Secrets.Remove",
	// Several pages describe the fields of a JobSpec.
	"Node.Submit", "Node.Wait", "Node.Result",
}

// qualified matches names such as node.Config.Funcs, Node.Jobs and n.Invite.
var qualified = regexp.MustCompile(`\b(\w+)\.([A-Z]\w*)(?:\.([A-Z]\w*))?`)

// shownObjects returns the objects that the documentation names, and those that the examples use.
func shownObjects(m *module) (map[types.Object]bool, error) {
	s := sightings{module: m, shown: map[types.Object]bool{}}
	s.addText(strings.Join(implied, " "), types.Universe)
	for _, pattern := range pages {
		files, err := filepath.Glob(filepath.Join(m.root, pattern))
		if err != nil {
			return nil, err
		}
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				return nil, err
			}
			s.addText(string(text), types.Universe)
		}
	}

	for _, p := range m.packages {
		dir := m.dir(p.Types)
		var err error
		switch {
		case isInternal(dir):
		case within(dir, "examples"):
			s.addUses(p.Types, p.TypesInfo)
			err = s.addTestFiles(p, "manual_test.go") // it has the pages' other snippets
		case isDocumentation(dir):
			s.addText(strings.Join(docComments(p), "\n"), p.Types.Scope())
			err = s.addTestFiles(p, "example*_test.go")
		case dir == "node":
			err = s.addTestFiles(p, "example*_test.go") // the reference links to them
		}
		if err != nil {
			return nil, err
		}
	}
	return s.shown, nil
}

// docComments returns the comments that "go doc -all" prints.
func docComments(p *packages.Package) (texts []string) {
	for _, file := range p.Syntax {
		texts = append(texts, file.Doc.Text())
		for n := range ast.Preorder(file) {
			switch n := n.(type) {
			case *ast.FuncDecl:
				if n.Name.IsExported() {
					texts = append(texts, n.Doc.Text())
				}
			case *ast.GenDecl:
				if slices.ContainsFunc(n.Specs, declaresExported) {
					texts = append(texts, n.Doc.Text())
				}
			case *ast.Field:
				if slices.ContainsFunc(n.Names, (*ast.Ident).IsExported) {
					texts = append(texts, n.Doc.Text(), n.Comment.Text())
				}
			}
		}
	}
	return texts
}

func declaresExported(spec ast.Spec) bool {
	switch spec := spec.(type) {
	case *ast.TypeSpec:
		return spec.Name.IsExported()
	case *ast.ValueSpec:
		return slices.ContainsFunc(spec.Names, (*ast.Ident).IsExported)
	}
	return false
}

// sightings collects the objects that the documentation shows.
type sightings struct {
	module *module
	shown  map[types.Object]bool
}

// addText adds the qualified names in a text, except those that start with a name of the text's own scope.
func (s sightings) addText(text string, own *types.Scope) {
	for _, match := range qualified.FindAllStringSubmatch(text, -1) {
		if own.Lookup(match[1]) == nil {
			s.addName(match[1], match[2], match[3])
		}
	}
}

// addName adds a qualified name. Its first part is a package, a type, or n, which the pages use for a node.
func (s sightings) addName(first, second, third string) {
	if first == "n" {
		first = "Node"
	}
	for _, dir := range []string{"node", "api", "protocol", "scheduler", "storage"} {
		if first == dir {
			s.shown[s.module.lookup(dir+"."+second)] = true
			s.shown[s.module.lookup(dir+"."+second+"."+third)] = true
			continue
		}
		owner := definition(s.module.lookup(dir + "." + first))
		if owner == nil {
			continue
		}
		if obj := member(owner.Type(), second); obj != nil {
			s.shown[owner] = true
			s.shown[obj] = true
			return
		}
	}
}

// addUses adds what a package uses of other packages.
func (s sightings) addUses(user *types.Package, info *types.Info) {
	for _, obj := range info.Uses {
		if obj.Pkg() != user {
			s.shown[origin(obj)] = true
		}
	}
}

// addTestFiles adds what some test files of a package use. It checks those files alone, because loading the tests
// would compile them all. That leaves errors about names such as testing.T, which do not matter here.
func (s sightings) addTestFiles(p *packages.Package, pattern string) error {
	names, err := filepath.Glob(filepath.Join(p.Dir, pattern))
	if err != nil {
		return err
	}
	fset := token.NewFileSet()
	var files []*ast.File
	for _, name := range names {
		file, err := parser.ParseFile(fset, name, nil, 0)
		if err != nil {
			return err
		}
		files = append(files, file)
	}

	info := &types.Info{Uses: map[*ast.Ident]types.Object{}}
	config := types.Config{Importer: s.module, Error: func(error) {}}
	user, _ := config.Check(p.PkgPath+"_test", fset, files, info)
	s.addUses(user, info)
	return nil
}

// Import returns one of the module's packages, or one that they import.
func (m *module) Import(path string) (*types.Package, error) {
	for p := range packages.Postorder(m.packages) {
		if p.PkgPath == path && p.Types != nil {
			return p.Types, nil
		}
	}
	return nil, fmt.Errorf("the module does not use %s", path)
}
