package node

import (
	"go/ast"
	"go/parser"
	"go/printer"
	"go/token"
	"path/filepath"
	"strings"
	"testing"
)

// TestAliasesLinkToTheirTypes checks that go doc, which shows no fields for an alias, says where they are.
func TestAliasesLinkToTheirTypes(t *testing.T) {
	paths, _ := filepath.Glob("*.go") // the pattern is valid
	aliases := 0
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		ast.PreorderStack(file, nil, func(n ast.Node, above []ast.Node) bool {
			spec, ok := n.(*ast.TypeSpec)
			if !ok || !spec.Assign.IsValid() || !spec.Name.IsExported() {
				return true
			}
			aliases++
			comment := spec.Doc.Text() + above[len(above)-1].(*ast.GenDecl).Doc.Text()
			if link := "[" + exprText(spec.Type) + "]"; !strings.Contains(comment, link) {
				t.Errorf("%s: the comment of %s lacks the link %s", path, spec.Name, link)
			}
			return true
		})
	}
	if aliases == 0 {
		t.Error("found no aliases")
	}
}

// exprText formats an expression. Package go/types could, but takes seconds to compile.
func exprText(x ast.Expr) string {
	var text strings.Builder
	_ = printer.Fprint(&text, token.NewFileSet(), x) // a Builder never fails
	return text.String()
}
