package rules

import (
	"go/ast"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var cborKey = regexp.MustCompile(`cbor:"(\d+),`)

// TestAnswersKeepTheCommonKeys finds a field that hides one of protocol.Answerer. A node with such a field cannot
// decode the response of one without it.
func TestAnswersKeepTheCommonKeys(t *testing.T) {
	const released = "internal/feature/commands/leftover.readResponse" // every release that has it hides the same key
	keys, answers := map[string][]string{}, map[string]bool{}
	for _, s := range sources(t) {
		for n := range ast.Preorder(s.ast) {
			spec, isType := n.(*ast.TypeSpec)
			if !isType {
				continue
			}
			name, text := s.dir()+"."+spec.Name.Name, exprText(spec.Type)
			answers[name] = strings.Contains(text, "Answerer\n")
			for _, match := range cborKey.FindAllStringSubmatch(text, -1) {
				keys[name] = append(keys[name], match[1])
			}
		}
	}

	isCommon := func(key string) bool { return slices.Contains(keys["protocol.Answerer"], key) }
	for name, own := range keys {
		if hides := answers[name] && slices.ContainsFunc(own, isCommon); hides != (name == released) {
			t.Errorf("%s has the keys %v, and protocol.Answerer has %v", name, own, keys["protocol.Answerer"])
		}
	}
}
