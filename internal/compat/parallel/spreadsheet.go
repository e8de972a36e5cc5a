package parallel

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Lists of arguments often come from Windows, from a spreadsheet or from R. GNU parallel would pass their marks,
// line endings and quotes on to the commands.

// decodeText drops a byte order mark, and converts the UTF-16 that one announces. Other bytes stay as they are.
func decodeText(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

func isQuoted(value string) bool { return strings.HasPrefix(strings.TrimLeft(value, " "), `"`) }

var errOpenQuote = errors.New("a quoted value does not end on its line")

// splitQuoted is like split for a line of CSV, in which a value in double quotes may contain separators and
// doubled quotes.
func (f Format) splitQuoted(text string) (record Record, err error) {
	for {
		value := ""
		if isQuoted(text) {
			if value, text, err = cutQuoted(text); err != nil {
				return nil, err
			}
		}
		separator := f.Columns.FindStringIndex(text)
		if separator == nil {
			return append(record, value+text), nil
		}
		if separator[0] == separator[1] {
			return nil, f.emptySeparator()
		}
		record = append(record, value+text[:separator[0]])
		text = text[separator[1]:]
	}
}

// cutQuoted returns the first quoted value of a text, and what follows it.
func cutQuoted(text string) (value, rest string, err error) {
	_, rest, _ = strings.Cut(text, `"`)
	var parts []string
	for isDoubled := true; isDoubled; {
		part, after, closed := strings.Cut(rest, `"`)
		if !closed {
			return "", "", fmt.Errorf("%w: %.40s", errOpenQuote, text)
		}
		parts = append(parts, part)
		rest, isDoubled = strings.CutPrefix(after, `"`)
	}
	return strings.Join(parts, `"`), rest, nil
}

// usualSeparators lists the separators of tables, each with its value for --colsep.
var usualSeparators = []struct{ text, flag string }{{";", `';'`}, {",", `,`}, {"\t", `'\t'`}, {"|", `'\|'`}}

// checkSeparator fails if a text names a column that the header would have with another separator.
func checkSeparator(text string, names []string) error {
	for _, name := range names {
		for _, separator := range usualSeparators {
			for part := range strings.SplitSeq(name, separator.text) {
				column := strings.Trim(part, whitespace+`"`)
				if part != name && namesColumn(text, column) {
					return fmt.Errorf("{%s} is not a column, because the header separates its names with %q; use --colsep %s",
						column, separator.text, separator.flag)
				}
			}
		}
	}
	return nil
}

// namesColumn reports whether a text has a replacement string that can only mean a column of that name.
func namesColumn(text, column string) bool {
	if replacement.MatchString("{" + column + "}") {
		return false
	}
	text = strings.ReplaceAll(text, "${", "") // a variable of the shell
	for _, suffix := range columnSuffixes {
		if strings.Contains(text, "{"+column+suffix+"}") {
			return true
		}
	}
	return false
}
