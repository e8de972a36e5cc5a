package shelltext

import (
	"slices"

	"mvdan.cc/sh/v3/syntax"
)

// bashOnly lists bash syntax that a POSIX sh accepts with a different meaning, so that a command
// can go wrong and still exit with status 0.
var bashOnly = []struct {
	name    string
	matches func(syntax.Node) bool
}{
	{"&>", redirectsBothStreams},
	{"[[", isTest},
	{"((", isArithmetic},
	{"$'...'", isDollarQuoted},
	{"brace expansion", expandsBraces},
}

// BashOnly names the syntax in the script that sh would misread.
func (s *Script) BashOnly() (names []string) {
	nodes := slices.Collect(s.nodes())
	for _, feature := range bashOnly {
		if slices.ContainsFunc(nodes, feature.matches) {
			names = append(names, feature.name)
		}
	}
	return names
}

func redirectsBothStreams(node syntax.Node) bool {
	r, ok := node.(*syntax.Redirect)
	return ok && (r.Op == syntax.RdrAll || r.Op == syntax.AppAll)
}

func isTest(node syntax.Node) bool {
	_, ok := node.(*syntax.TestClause)
	return ok
}

func isArithmetic(node syntax.Node) bool {
	switch node.(type) {
	case *syntax.ArithmCmd, *syntax.CStyleLoop:
		return true
	}
	return false
}

func isDollarQuoted(node syntax.Node) bool {
	q, ok := node.(*syntax.SglQuoted)
	return ok && q.Dollar
}

func expandsBraces(node syntax.Node) bool {
	switch node := node.(type) {
	case *syntax.CallExpr:
		return slices.ContainsFunc(node.Args, hasBraces)
	case *syntax.WordIter:
		return slices.ContainsFunc(node.Items, hasBraces)
	case *syntax.ArrayElem:
		return node.Value != nil && hasBraces(node.Value)
	}
	return false
}

func hasBraces(word *syntax.Word) bool {
	split := &syntax.Word{Parts: slices.Clone(word.Parts)} // SplitBraces changes its argument
	syntax.SplitBraces(split)
	return slices.ContainsFunc(split.Parts, func(part syntax.WordPart) bool {
		_, ok := part.(*syntax.BraceExp)
		return ok
	})
}
