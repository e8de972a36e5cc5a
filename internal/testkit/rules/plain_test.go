package rules

import (
	"go/ast"
	"go/token"
	"slices"
	"testing"
)

// TestIfHeadersHideNothing checks that the statement in an if header yields something that its condition tests.
// A reader skips any other.
func TestIfHeadersHideNothing(t *testing.T) {
	for _, s := range sources(t) {
		if s.isTest() {
			continue
		}
		for n := range ast.Preorder(s.ast) {
			if header, ok := n.(*ast.IfStmt); ok && hidesEffect(header) {
				t.Errorf("%s: the condition does not use the statement before it, which needs a line of its own", s.at(n))
			}
		}
	}
}

func hidesEffect(header *ast.IfStmt) bool {
	var targets []ast.Expr
	switch s := header.Init.(type) {
	case nil:
		return false
	case *ast.AssignStmt:
		if s.Tok == token.DEFINE {
			return false
		}
		targets = s.Lhs
	case *ast.IncDecStmt:
		targets = []ast.Expr{s.X}
	}

	for n := range ast.Preorder(header.Cond) {
		tested, ok := n.(ast.Expr)
		if ok && slices.ContainsFunc(targets, func(x ast.Expr) bool { return exprText(x) == exprText(tested) }) {
			return false
		}
	}
	return true
}
