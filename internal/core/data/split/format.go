package split

import (
	"bytes"
	"unicode/utf8"
)

// sniffLen is the number of leading bytes that determine a file's format. The planner and the
// reader may run on different nodes and must agree, so it must never change.
const sniffLen = 64 << 10

// textFormat is a file's encoding and line-ending style.
type textFormat uint8

const (
	utf8Text   textFormat = iota // or any encoding in which a newline is one byte
	utf16LE                      // this and the next three are detected by their byte-order marks
	utf16BE                      //
	utf32LE                      //
	utf32BE                      //
	crText                       // lines end in CR alone
	binaryData                   // not text
)

// splittable reports whether a file in this format can be read from any offset.
func (f textFormat) splittable() bool { return f == utf8Text }

const utf8Mark = "\xef\xbb\xbf"

// byteOrderMarks lists UTF-32 first, because its mark begins with that of UTF-16. unicode.BOMOverride takes the one for
// the other, and does not tell the planner whether it may cut a file at any offset.
var byteOrderMarks = []struct {
	bytes string
	form  textFormat
}{
	{utf8Mark, utf8Text},
	{"\xff\xfe\x00\x00", utf32LE}, {"\x00\x00\xfe\xff", utf32BE},
	{"\xff\xfe", utf16LE}, {"\xfe\xff", utf16BE},
}

// detectFormat returns a file's format and the length of its byte-order mark. The head is the first
// sniffLen bytes, or the whole file if it is shorter.
func detectFormat(head []byte) (f textFormat, mark int) {
	for _, m := range byteOrderMarks {
		if bytes.HasPrefix(head, []byte(m.bytes)) {
			return m.form, len(m.bytes)
		}
	}
	switch {
	case IsBinary(head):
		return binaryData, 0
	case bytes.IndexByte(head, '\n') < 0 && bytes.IndexByte(head[:max(0, len(head)-1)], '\r') >= 0:
		return crText, 0
	}
	return utf8Text, 0
}

// IsBinary reports whether data that begins with head is clearly not text: it contains a NUL, is a
// PDF, or has both control characters and invalid UTF-8. See storage.IsBinary for details.
//
// The submitter records in the split table that a file is text, and all workers must then read the same
// records. This test therefore cannot change without a new field in that table.
func IsBinary(head []byte) bool {
	if bytes.IndexByte(head, 0) >= 0 || bytes.HasPrefix(head, []byte("%PDF-")) {
		return true
	}
	return bytes.IndexFunc(head, isControl) >= 0 && !utf8.Valid(WholeLetters(head))
}

// isControl reports whether r is a control character that terminal text never contains.
func isControl(r rune) bool {
	usedByTerminals := '\a' <= r && r <= '\r' || r == '\x1b'
	return r < ' ' && !usedByTerminals
}

// WholeLetters returns head without an incomplete UTF-8 sequence at its end.
func WholeLetters(head []byte) []byte {
	for i := 1; i <= min(utf8.UTFMax-1, len(head)); i++ {
		if last := head[len(head)-i:]; utf8.RuneStart(last[0]) {
			if !utf8.FullRune(last) {
				return head[:len(head)-i]
			}
			break
		}
	}
	return head
}
