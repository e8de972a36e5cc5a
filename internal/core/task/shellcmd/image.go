package shellcmd

import (
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/internal/base/stabletext"
)

// EntryPoint is the text of a command that runs the entry point of its job's image, with the image's CMD.
const EntryPoint = "(entry point)"

// ImageVar names the image in which a command runs. It is not set for other commands.
const ImageVar = "MESHNODE_IMAGE"

// ImageDigestVar has the digest of that image, which is part of the keys of meshnode.cache.
const ImageDigestVar = "MESHNODE_IMAGE_DIGEST"

// EntryCommand returns the text of a command that runs the entry point with arguments, which replace the image's CMD.
// No shell reads it, so the arguments are quoted as in Go.
func EntryCommand(args []string) string {
	words := []string{EntryPoint}
	for _, arg := range args {
		if quoted := stabletext.Quote(arg); arg == "" || strings.ContainsAny(quoted, ` \`) {
			arg = quoted
		}
		words = append(words, arg)
	}
	return strings.Join(words, " ")
}

// EntryArgs is the inverse of EntryCommand. It reports false for any other text.
func EntryArgs(text string) (args []string, ok bool) {
	rest, ok := strings.CutPrefix(text, EntryPoint)
	for ok && rest != "" {
		if rest, ok = strings.CutPrefix(rest, " "); !ok {
			break
		}
		word, _, _ := strings.Cut(rest, " ")
		arg := word
		if quoted, err := strconv.QuotedPrefix(rest); err == nil && rest[0] == '"' {
			word = quoted
			arg, _ = strconv.Unquote(quoted) // it is well-formed
		}
		args = append(args, arg)
		rest = rest[len(word):]
	}
	return args, ok
}
