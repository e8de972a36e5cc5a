package effects

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/quantity"
	"github.com/meshnode/meshnode/internal/base/termtext"
)

// The bounds on the warnings that are shown. That for each kind keeps a frequent one from hiding the others.
const (
	maxOfKind   = 5
	maxWarnings = 200
)

// warnings collects the distinct warnings of a job's commands.
type warnings struct {
	texts   []string
	ofKind  map[string]int
	omitted int
}

var (
	rankPrefix = regexp.MustCompile(`^on rank \d+, `)
	plainWord  = regexp.MustCompile(`^[a-z]+,?$`)
)

// kindOf returns the first words of a warning, without the names and numbers among them.
func kindOf(text string) string {
	const kindWords = 6
	words := strings.Fields(rankPrefix.ReplaceAllString(text, ""))
	words = slices.DeleteFunc(words, func(word string) bool { return !plainWord.MatchString(word) })
	return strings.Join(words[:min(len(words), kindWords)], " ")
}

func (s *warnings) add(text string) {
	if slices.Contains(s.texts, text) {
		return
	}
	kind := kindOf(text)
	if s.ofKind[kind] == maxOfKind || len(s.texts) == maxWarnings {
		s.omitted++
		return
	}
	if s.ofKind == nil {
		s.ofKind = map[string]int{}
	}
	s.ofKind[kind]++
	s.texts = append(s.texts, text)
}

func (s *warnings) print(w io.Writer) {
	for _, text := range s.texts {
		fmt.Fprintln(w, "meshnode: warning: "+termtext.Printable(text))
	}
	if s.omitted > 0 {
		fmt.Fprintf(w, "meshnode: warning: not showing %s like these\n", quantity.Count(s.omitted, "more warning"))
	}
}
