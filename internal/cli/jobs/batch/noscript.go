package batch

import (
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/cli/ui/render"
)

// asCommand returns a command line of submit with -- before its words, which are the last of its arguments.
func asCommand(args, words []string) string {
	options := args[:max(0, len(args)-len(words))]
	if slices.ContainsFunc(options, func(arg string) bool { return strings.Contains(arg, "://") }) { // a URL may have credentials
		options = []string{"submit", "OPTIONS"}
	}
	line := "meshnode"
	for _, word := range slices.Concat(options, []string{"--"}, words) {
		line += " " + render.ShellQuote(word)
	}
	return line
}
