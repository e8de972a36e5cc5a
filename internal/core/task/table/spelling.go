package table

import (
	"bytes"
	"slices"

	"golang.org/x/text/unicode/norm"

	"github.com/meshnode/meshnode/internal/core/task/decimal"
)

// Spelling returns an example of the way in which a field is written, such as "01" for 007, or ""
// for null.
func Spelling(field []byte) string {
	if len(field) > 0 && field[0] != '0' && !slices.ContainsFunc(field, func(c byte) bool { return c-'0' > 9 }) {
		return "1" // a shortcut for the most common keys
	}
	text := bytes.Trim(field, " ")
	switch padded, number := len(text) < len(field), decimal.Valid(text); {
	case len(text) == 0:
		return ""
	case number && padded:
		return "' 1'"
	case padded:
		return "' a'"
	case number:
		return numberSpelling(text)
	case isDate(text) && len(text) == len(DateLayout):
		return "2024-12-31"
	case isDate(text) && text[len(DateLayout)] == 'T':
		return "2024-12-31T23:59"
	case isDate(text):
		return "2024-12-31 23:59"
	case text[0]-'0' <= 9 && (bytes.Count(text, []byte("/")) == 2 || bytes.Count(text, []byte(".")) == 2):
		return "31/12/2024"
	case !norm.NFC.IsNormal(text):
		return "a + accent (NFD)"
	}
	switch string(text) {
	case "true", "false":
		return "true"
	case "True", "False":
		return "True"
	case "TRUE", "FALSE":
		return "TRUE"
	}
	return "a"
}

func numberSpelling(text []byte) string {
	whole, fraction, hasPoint := bytes.Cut(bytes.TrimPrefix(text, []byte("-")), []byte("."))
	switch {
	case bytes.ContainsAny(text, "eE"):
		return "1e3"
	case len(whole) > 1 && whole[0] <= '0': // or a plus sign
		return "01"
	case !hasPoint:
		return "1"
	case len(bytes.TrimRight(fraction, "0")) == 0:
		return "1.0"
	case bytes.HasSuffix(fraction, []byte("0")):
		return "1.50"
	}
	return "1.5"
}
