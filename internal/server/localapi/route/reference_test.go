package route

import (
	"errors"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/printer"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var updateReference = flag.Bool("update-reference", false, "regenerate the tables of routes in the reference")

const referencePage = "../../../../docs/reference/http-api.md"

// generated matches a table of routes, which is named after its first route.
var generated = regexp.MustCompile(`(?s)(<!-- begin generated routes from (\w+) -->\n).*?(<!-- end generated routes -->)`)

// responses describes the result of each constructor.
var responses = map[string]string{
	"call": "JSON", "action": "`{}`", "transfer": "Stream", "watch": "Stream", "feed": "Stream", "raw": "Bytes", "upgrade": "Upgrade",
}

// tables renders each group of routes in the source as a Markdown table.
func tables(t *testing.T) map[string]string {
	names, _ := filepath.Glob("routes_*.go")
	all := map[string]string{}
	for _, name := range names {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			if group, ok := decl.(*ast.GenDecl); ok && group.Tok == token.VAR && group.Lparen.IsValid() {
				table := "| Route | Response | Description |\n|---|---|---|\n"
				for _, spec := range group.Specs {
					table += row(t, spec.(*ast.ValueSpec))
				}
				all[group.Specs[0].(*ast.ValueSpec).Names[0].Name] = table
			}
		}
	}
	return all
}

// row renders a route. Its description is its comment, without its name.
func row(t *testing.T, spec *ast.ValueSpec) string {
	name, made := spec.Names[0].Name, spec.Values[0].(*ast.CallExpr)
	text, ok := strings.CutPrefix(strings.Join(strings.Fields(spec.Doc.Text()), " "), name+" ")
	if !ok {
		t.Fatalf("the comment of %s must start with its name", name)
	}
	pattern := strings.ReplaceAll(made.Args[0].(*ast.BasicLit).Value, `"`, "`")
	if slices.ContainsFunc(made.Args, func(e ast.Expr) bool { return exprText(e) == "watched" }) {
		pattern += " *"
	}
	constructor, _, _ := strings.Cut(exprText(made.Fun), "[")
	return fmt.Sprintf("| %s | %s | %s |\n", pattern, responses[constructor], strings.ToUpper(text[:1])+text[1:])
}

func TestReferenceIsCurrent(t *testing.T) {
	page, err := os.ReadFile(referencePage)
	if err != nil {
		t.Fatal(err)
	}
	left := tables(t)
	want := generated.ReplaceAllStringFunc(string(page), func(section string) string {
		parts := generated.FindStringSubmatch(section)
		table, ok := left[parts[2]]
		if !ok {
			t.Errorf("no group of routes starts with %s", parts[2])
		}
		delete(left, parts[2])
		return parts[1] + "\n" + table + "\n" + parts[3]
	})
	for first := range left {
		t.Errorf("the reference has no place for the routes from %s", first)
	}
	if *updateReference {
		err = os.WriteFile(referencePage, []byte(want), 0o644)
	} else if want != string(page) {
		err = errors.New("the reference is out of date; run: go test ./internal/server/localapi/route -update-reference")
	}
	if err != nil {
		t.Error(err)
	}
}

// exprText formats an expression. Package go/types could, but takes seconds to compile.
func exprText(x ast.Expr) string {
	var text strings.Builder
	_ = printer.Fprint(&text, token.NewFileSet(), x) // a Builder never fails
	return text.String()
}
