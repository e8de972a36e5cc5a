package rules

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

// TestAPI holds that programs written for an earlier release still compile: each
// line of testdata/api-N.txt is something that release N offered, as declarations
// writes it. A form that must give way gets a new name, and the old one stays
// beside it.
func TestAPI(t *testing.T) {
	lists, err := filepath.Glob("testdata/api-*.txt")
	if err != nil || len(lists) == 0 {
		t.Fatalf("no lists of what releases offered: %v", err)
	}
	now := map[string]bool{}
	for _, line := range declarations(t, "node", "protocol", "storage", "testnet") {
		now[line] = true
	}
	for _, name := range lists {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			if line = strings.TrimSpace(line); !now[line] {
				t.Errorf("%s: programs rely on this, which is gone or has changed: %s", name, line)
			}
		}
	}
}

// declarations are the exported names of packages, one a line: functions without
// the names of their parameters, fields with those that they have in JSON.
func declarations(t *testing.T, packages ...string) []string {
	t.Helper()
	var out []string
	for _, s := range sources(t) {
		for _, p := range packages {
			if s.dir() != p || s.isTest() || s.alone() {
				continue
			}
			for _, d := range s.ast.Decls {
				for _, line := range declared(d) {
					out = append(out, p+": "+line)
				}
			}
		}
	}
	return out
}

func declared(d ast.Decl) []string {
	switch d := d.(type) {
	case *ast.FuncDecl:
		name, receiver := d.Name.Name, ""
		if d.Recv != nil {
			receiver = types.ExprString(d.Recv.List[0].Type)
			name = "(" + receiver + ")." + name
		}
		if d.Name.IsExported() && (receiver == "" || ast.IsExported(strings.TrimPrefix(receiver, "*"))) {
			return []string{"func " + name + signature(d.Type)}
		}
	case *ast.GenDecl:
		var out []string
		for _, spec := range d.Specs {
			switch spec := spec.(type) {
			case *ast.TypeSpec:
				if spec.Name.IsExported() {
					out = append(out, typeLines(spec)...)
				}
			case *ast.ValueSpec:
				out = append(out, valueLines(d.Tok, spec)...)
			}
		}
		return out
	}
	return nil
}

// signature is a function's type without names: [T any](int, ...T) error.
func signature(f *ast.FuncType) string {
	out := ""
	if f.TypeParams != nil {
		var params []string
		for _, p := range f.TypeParams.List {
			for _, name := range p.Names {
				params = append(params, name.Name+" "+types.ExprString(p.Type))
			}
		}
		out = "[" + strings.Join(params, ", ") + "]"
	}
	out += "(" + strings.Join(typesOf(f.Params), ", ") + ")"
	switch results := typesOf(f.Results); len(results) {
	case 0:
		return out
	case 1:
		return out + " " + results[0]
	default:
		return out + " (" + strings.Join(results, ", ") + ")"
	}
}

func typesOf(list *ast.FieldList) []string {
	var out []string
	if list == nil {
		return nil
	}
	for _, f := range list.List {
		for range max(1, len(f.Names)) {
			out = append(out, types.ExprString(f.Type))
		}
	}
	return out
}

// typeLines has a line for each exported field of a struct, which may get more, and
// one for the whole of any other type.
func typeLines(spec *ast.TypeSpec) []string {
	name := "type " + spec.Name.Name
	switch t := spec.Type.(type) {
	case *ast.StructType:
		out := []string{name + " struct"}
		for _, f := range t.Fields.List {
			for _, field := range f.Names {
				if field.IsExported() {
					out = append(out, fmt.Sprintf("%s.%s %s%s", name, field.Name, types.ExprString(f.Type), inJSON(f.Tag)))
				}
			}
		}
		return out
	case *ast.InterfaceType:
		var methods []string
		for _, m := range t.Methods.List {
			if f, isMethod := m.Type.(*ast.FuncType); isMethod {
				methods = append(methods, m.Names[0].Name+signature(f))
			} else {
				methods = append(methods, types.ExprString(m.Type))
			}
		}
		return []string{name + " interface{" + strings.Join(methods, "; ") + "}"}
	case *ast.FuncType:
		return []string{name + " func" + signature(t)}
	}
	return []string{name + " " + types.ExprString(spec.Type)}
}

// inJSON is the name that a field's tag gives it there.
func inJSON(tag *ast.BasicLit) string {
	if tag == nil {
		return ""
	}
	name, _, _ := strings.Cut(reflect.StructTag(strings.Trim(tag.Value, "`")).Get("json"), ",")
	if name == "" {
		return ""
	}
	return " json:" + name
}

// valueLines are constants and variables. Those that are texts cross the API of the
// socket, so they keep their values.
func valueLines(tok token.Token, spec *ast.ValueSpec) []string {
	var out []string
	for i, name := range spec.Names {
		if !name.IsExported() {
			continue
		}
		line := tok.String() + " " + name.Name
		if i < len(spec.Values) {
			if text, isText := spec.Values[i].(*ast.BasicLit); isText && text.Kind == token.STRING {
				line += " = " + text.Value
			}
		}
		out = append(out, line)
	}
	return out
}
