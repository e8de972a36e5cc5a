package subprocess

import (
	"slices"
	"strings"
)

// shellNames are the builtins and reserved words of dash, and "time", which other shells reserve.
// Programs of the same names differ from them.
var shellNames = strings.Fields(`. : [ alias bg break cd chdir command continue echo eval exec exit
	export false fc fg getopts hash jobs kill local printf pwd read readonly return set shift test
	times trap true type ulimit umask unalias unset wait
	case do done elif else esac fi for if in then time until while`)

// splitWords returns the arguments of a command that only runs one program with literal arguments.
// It returns nil if the shell might do anything else.
func splitWords(text string) []string {
	var words []string
	for text = strings.TrimLeft(text, " "); text != ""; text = strings.TrimLeft(text, " ") {
		word, rest, ok := cutWord(text)
		if !ok {
			return nil
		}
		words, text = append(words, word), rest
	}
	if len(words) == 0 {
		return nil
	}
	// The shell would take a leading sign as one of its own options.
	if name := words[0]; name == "" || name[0] == '-' || name[0] == '+' || strings.Contains(name, "=") || slices.Contains(shellNames, name) {
		return nil
	}
	return words
}

// cutWord returns the first word of text without its quotes, and whether the word is literal.
func cutWord(text string) (word, rest string, ok bool) {
	var b strings.Builder
	for text != "" && text[0] != ' ' {
		switch c := text[0]; {
		case c == '\'' || c == '"':
			quoted, after, closed := strings.Cut(text[1:], text[:1])
			if !closed || c == '"' && strings.ContainsAny(quoted, "$`\\") {
				return "", "", false
			}
			b.WriteString(quoted)
			text = after
		case isNameByte(c) || strings.IndexByte("-+./,:=@", c) >= 0:
			b.WriteByte(c)
			text = text[1:]
		default:
			return "", "", false
		}
	}
	return b.String(), text, true
}

// isNameByte reports whether c may appear in the name of a shell variable.
func isNameByte(c byte) bool {
	return c == '_' || '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
}

// passesUnchanged reports whether the shell passes an environment entry on as it is. It drops
// entries with invalid names, and sets or checks some variables itself.
func passesUnchanged(entry string) bool {
	name, _, ok := strings.Cut(entry, "=")
	if !ok || name == "" || '0' <= name[0] && name[0] <= '9' {
		return false
	}
	for i := range len(name) {
		if !isNameByte(name[i]) {
			return false
		}
	}
	return !slices.Contains([]string{"_", "IFS", "LINENO", "OLDPWD", "OPTIND", "PPID", "PWD"}, name)
}
