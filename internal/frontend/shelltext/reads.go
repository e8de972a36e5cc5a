package shelltext

import "mvdan.cc/sh/v3/syntax"

// Reads returns the variables that the script reads, possibly with repeats. Unlike Inherited, it includes
// those that the script also sets, as in N=${N:-1}, and the bare names in arithmetic.
func (s *Script) Reads() []string {
	names, _ := s.variables()
	addBare := func(node syntax.Node) bool {
		if word, ok := node.(*syntax.Word); ok && syntax.ValidName(word.Lit()) {
			names = append(names, word.Lit())
		}
		_, isCommand := node.(*syntax.CmdSubst)
		return !isCommand
	}
	for node := range s.nodes() {
		switch node.(type) {
		case *syntax.ArithmExp, *syntax.ArithmCmd, *syntax.CStyleLoop, *syntax.LetClause:
			syntax.Walk(node, addBare)
		}
	}
	return names
}
