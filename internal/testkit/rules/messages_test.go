package rules

import (
	"go/ast"
	"go/token"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// messageMatchers are the packages that recognize other packages' messages by their text.
var messageMatchers = []string{"internal/cli/ui/advice", "internal/cli/demo"}

// TestMatchedMessagesExist checks that every text that a package of messageMatchers looks for
// occurs in a string literal of another package. Rewording a message would otherwise silently
// disable a hint or a counter of the demo.
func TestMatchedMessagesExist(t *testing.T) {
	messages := []string{fs.ErrPermission.Error()} // from the operating system
	patterns := map[string][]messagePattern{}
	for _, s := range sources(t) {
		switch {
		case s.isTest(), strings.HasSuffix(s.dir(), "test"), strings.HasPrefix(s.dir(), "internal/testkit/"):
		case slices.Contains(messageMatchers, s.dir()):
			patterns[s.dir()] = append(patterns[s.dir()], messagePatterns(s)...)
		default:
			ast.Inspect(s.ast, func(n ast.Node) bool {
				if text, ok := stringLiteral(n); ok {
					messages = append(messages, strings.ReplaceAll(text, "%d", "0"))
				}
				_, isImport := n.(*ast.ImportSpec)
				return !isImport
			})
		}
	}
	for _, dir := range messageMatchers {
		if len(patterns[dir]) == 0 {
			t.Errorf("found no matched text in %s: update messagePatterns or messageMatchers", dir)
		}
		for _, p := range patterns[dir] {
			if !slices.ContainsFunc(messages, p.MatchString) {
				t.Errorf("%s: no message of another package matches %q", p.at, p.Regexp)
			}
		}
	}
}

// messagePattern is a text that the code looks for in a message.
type messagePattern struct {
	*regexp.Regexp
	at token.Position
}

// messagePatterns returns the cases of a switch on a log record's Message, the literal arguments of
// strings.Contains and regexp.MustCompile, and the first column of [][2]string tables.
func messagePatterns(s source) []messagePattern {
	var out []messagePattern
	add := func(n ast.Node, toRegexp func(string) string) {
		if text, ok := stringLiteral(n); ok {
			out = append(out, messagePattern{regexp.MustCompile(toRegexp(text)), s.at(n)})
		}
	}
	ast.Inspect(s.ast, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SwitchStmt:
			if tag, ok := n.Tag.(*ast.SelectorExpr); ok && tag.Sel.Name == "Message" {
				for _, clause := range n.Body.List {
					for _, value := range clause.(*ast.CaseClause).List {
						add(value, func(text string) string { return "^" + regexp.QuoteMeta(text) + "$" })
					}
				}
			}
		case *ast.CallExpr:
			switch exprText(n.Fun) {
			case "strings.Contains":
				add(n.Args[1], regexp.QuoteMeta)
			case "regexp.MustCompile":
				add(n.Args[0], func(text string) string { return text })
			}
		case *ast.CompositeLit:
			if n.Type != nil && exprText(n.Type) == "[][2]string" {
				for _, row := range n.Elts {
					if row, ok := row.(*ast.CompositeLit); ok {
						add(row.Elts[0], regexp.QuoteMeta)
					}
				}
			}
		}
		return true
	})
	return out
}

// stringLiteral returns the value of n if it is a string literal.
func stringLiteral(n ast.Node) (string, bool) {
	lit, ok := n.(*ast.BasicLit)
	if !ok || lit.Kind != token.STRING {
		return "", false
	}
	text, err := strconv.Unquote(lit.Value)
	return text, err == nil
}
