package batch

import (
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/shellword"
	"github.com/meshnode/meshnode/internal/frontend/script"
)

// explainNoScript adds a hint to script.ErrNoScript. It returns any other error unchanged.
func explainNoScript(err error, words []string) error {
	switch {
	case !errors.Is(err, script.ErrNoScript):
		return err
	case words[0] == "all":
		return cause.WithHint(err, "the value of --project needs an equals sign: --project=all")
	case script.IsVolume(words[0]): // to sbatch, -v means --verbose
		return cause.WithHint(err, script.VolumeAdvice)
	}
	return cause.WithHint(err, "to run a program that is installed on the nodes, put -- before it: "+asCommand(os.Args[1:], words))
}

// asCommand returns a command line of submit with -- before its words, which are the last of its arguments.
func asCommand(args, words []string) string {
	options := args[:max(0, len(args)-len(words))]
	if slices.ContainsFunc(options, func(arg string) bool { return strings.Contains(arg, "://") }) { // a URL may have credentials
		options = []string{"submit", "OPTIONS"}
	}
	line := "meshnode"
	for _, word := range slices.Concat(options, []string{"--"}, words) {
		line += " " + shellword.Quote(word)
	}
	return line
}
