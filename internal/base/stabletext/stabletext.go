// Package stabletext formats values as Go 1.26 does, whichever release has built the program. Use it for text that
// becomes part of an ID, a key or stored data, because a mesh may mix builds of several releases.
//
// Its functions are safe for concurrent use.
package stabletext

import (
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/rangetable"
)

// unicodeVersion is that of Go 1.26.
const unicodeVersion = "15.0.0"

// Quote is like strconv.Quote and the verb %q, but always escapes the characters that are newer than Unicode 15.
func Quote(text string) string {
	assigned := rangetable.Assigned(unicodeVersion)
	var b strings.Builder
	for _, r := range strconv.Quote(text) {
		switch {
		case unicode.Is(assigned, r):
			b.WriteRune(r)
		case r <= 0xffff:
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			fmt.Fprintf(&b, `\U%08x`, r)
		}
	}
	return b.String()
}

// rawMessage matches the name that json.RawMessage has since Go 1.27. A type argument has its package's whole path.
var rawMessage = regexp.MustCompile(`\b(json/)?jsontext\.Value\b`)

// TypeName is like t.String, but keeps the earlier names of the standard library's types that have become aliases.
func TypeName(t reflect.Type) string {
	if t == nil {
		return "<nil>"
	}
	return rawMessage.ReplaceAllLiteralString(t.String(), "json.RawMessage")
}
