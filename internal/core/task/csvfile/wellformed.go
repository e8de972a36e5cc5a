package csvfile

import (
	"bytes"
	"strings"
)

// Most quoted fields mean the same in every dialect that has quoting: they begin right after a
// separator, and have no backslash before a quote. The shortcuts of SkipTo and Project jump from
// quote to quote in such fields, and leave all others to quotedRow.

// nextQuote returns the index of the first quote at or after from, or else len(data).
func nextQuote(data []byte, from int) int {
	if from < len(data) && data[from] == '"' { // saves a call for each field if all are quoted
		return from
	}
	return indexFrom(data, from, '"')
}

// quotedEnd returns the index after the quote that closes the one at open. It returns -1 if data has
// none, or if a backslash may escape it.
func quotedEnd(data []byte, open int) int {
	for from := open + 1; ; {
		at := indexFrom(data, from, '"')
		if at == len(data) || data[at-1] == '\\' {
			return -1
		}
		if doubled := at+1 < len(data) && data[at+1] == '"'; !doubled {
			return at + 1
		}
		from = at + 2
	}
}

func isQuoted(field []byte) bool { return len(field) > 0 && field[0] == '"' }

// appendUnquoted appends the text of a field whose end quotedEnd has found.
func appendUnquoted(dst, field []byte) []byte {
	text := field[1 : len(field)-1]
	for {
		at := bytes.IndexByte(text, '"')
		if at < 0 {
			return append(dst, text...)
		}
		dst = append(dst, text[:at+1]...)
		text = text[at+2:]
	}
}

// wholeRows returns the size of some rows at the start of data, of which the last ends with an LF.
// It returns 0 if the first row is incomplete or must be parsed.
func (r *Reader) wholeRows(data []byte) int {
	if r.quote.special() {
		data = data[:r.firstOddQuote(data)]
	}
	// The quotes are now balanced, so an LF is inside a field if an odd number of them follow it.
	for end, quotes := len(data), 0; ; {
		newline := bytes.LastIndexByte(data[:end], '\n')
		quotes += bytes.Count(data[newline+1:end], []byte(`"`))
		if newline < 0 || quotes%2 == 0 || !r.quote.special() {
			return newline + 1
		}
		end = newline
	}
}

// firstOddQuote returns the index of the first quote that is not part of a well-formed field, or
// else len(data). Data must begin with a row.
func (r *Reader) firstOddQuote(data []byte) int {
	for from := 0; ; {
		open := indexFrom(data, from, '"')
		if open == len(data) || open > 0 && !r.precedesField(data[open-1]) {
			return open
		}
		if from = quotedEnd(data, open); from < 0 {
			return open
		}
	}
}

// precedesField reports whether a byte outside quotes is certain to end a field.
func (r *Reader) precedesField(c byte) bool {
	switch {
	case c == '\n':
		return true
	case len(r.comma) == 0:
		return strings.IndexByte(separators, c) >= 0
	}
	return len(r.comma) == 1 && c == r.comma[0]
}
