// Package shellword quotes the paths, names and values in a command that a message offers for pasting.
// Bash and zsh read each result as one word with exactly the given text, also when they are interactive.
//
// syntax.Quote of mvdan.cc/sh quotes for scripts. It leaves the ! of "a!b" and "it's!x" open to the history expansion
// of a prompt, and writes \u escapes, which bash does not decode in the C locale.
//
// Its functions are safe for concurrent use.
package shellword

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// plain has the characters that no shell interprets anywhere in a word. It lacks ~ and =, which
// expand at the start of one.
const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/.-_+:@"

// Quote quotes text if necessary. The result has no control characters.
func Quote(text string) string {
	switch {
	case text != "" && strings.Trim(text, plain) == "":
		return text
	case strings.ContainsFunc(text, isUnprintable):
		return escaped(text)
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// Path is like Quote for a path that is an operand of its command, where a leading dash would start an option.
func Path(path string) string {
	if strings.HasPrefix(path, "-") {
		path = "./" + path
	}
	return Quote(path)
}

// isUnprintable includes invalid UTF-8. Neither can be copied from a terminal.
func isUnprintable(r rune) bool { return r == utf8.RuneError || !unicode.IsGraphic(r) }

// escaped returns text in the form $'...'.
func escaped(text string) string {
	var b strings.Builder
	for _, c := range []byte(text) {
		if c == ' ' || strings.IndexByte(plain, c) >= 0 {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, `\%03o`, c)
		}
	}
	return "$'" + b.String() + "'"
}
