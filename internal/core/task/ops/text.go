package ops

import (
	"fmt"
	"unicode/utf8"

	"github.com/meshnode/meshnode/internal/core/task/record"
	"github.com/meshnode/meshnode/internal/core/task/table"
)

// appendJSON appends text as a JSON string (RFC 8259). Invalid UTF-8 is an error, or becomes U+FFFD
// if lossy is set. It avoids encoding/json, whose escaping has changed between Go versions, because
// results are compared between nodes of any version.
func appendJSON(dst, text []byte, lossy bool) ([]byte, error) {
	if !utf8.Valid(text) {
		if !lossy {
			return dst, fmt.Errorf("%.40q is not UTF-8, which JSON requires: convert the file with iconv, or set lossy: true to replace such bytes", text)
		}
		text = []byte(string([]rune(string(text)))) // one U+FFFD for each invalid byte
	}
	dst = append(dst, '"')
	for _, c := range text {
		switch {
		case c == '"' || c == '\\':
			dst = append(dst, '\\', c)
		case c >= ' ':
			dst = append(dst, c)
		case c == '\t':
			dst = append(dst, '\\', 't')
		case c == '\n':
			dst = append(dst, '\\', 'n')
		case c == '\r':
			dst = append(dst, '\\', 'r')
		default:
			dst = fmt.Appendf(dst, "\\u%04x", c)
		}
	}
	return append(dst, '"'), nil
}

// appendField appends text as a tab-separated field. Tabs and newlines are escaped or rejected.
func appendField(dst, text []byte, escape bool) ([]byte, error) {
	if !escape {
		if !record.IsField(text) {
			return dst, fmt.Errorf("the field %.40q has a TAB or newline: set escape: true to write it as \\t or \\n", text)
		}
		return append(dst, text...), nil
	}
	return table.AppendEscaped(dst, text), nil
}
