// Package bom reads text that may start with a byte order mark, as editors on Windows save it.
//
// It drops the mark, and converts the UTF-16 that one announces to UTF-8. All other bytes stay as they are, even if
// they are not UTF-8. Its functions are safe for concurrent use.
package bom

import (
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode returns the text of a file, or of its start. A character of UTF-16 that is cut off becomes U+FFFD.
func Decode(content []byte) string {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), content) // it replaces what is malformed
	return string(text)
}

// NewReader is like Decode for a stream.
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}
