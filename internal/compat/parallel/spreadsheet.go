package parallel

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/meshnode/meshnode/internal/base/stream"
	"github.com/meshnode/meshnode/internal/core/task/table"
)

// Lists of arguments often come from Windows, from a spreadsheet or from R. GNU parallel would pass their marks,
// line endings and quotes on to the commands.

// withLineFeeds converts a text whose lines all end with a carriage return alone, as Excel for the Mac writes them.
func withLineFeeds(r io.Reader) io.Reader {
	in := bufio.NewReaderSize(r, MaxValue)
	head, _ := in.Peek(MaxValue) // the next read returns the error
	head = bytes.TrimRight(head, "\r\n")
	if !bytes.Contains(head, []byte("\r")) || bytes.Contains(head, []byte("\n")) {
		return in
	}
	return stream.Func(func(p []byte) (int, error) {
		n, err := in.Read(p)
		copy(p, bytes.ReplaceAll(p[:n], []byte("\r"), []byte("\n")))
		return n, err
	})
}

// isSpreadsheet reports whether a source is a file whose separator is one that spreadsheets write.
func (f Format) isSpreadsheet() bool {
	if !f.Text || f.Columns == nil {
		return false
	}
	literal, isWhole := f.Columns.LiteralPrefix()
	return isWhole && slices.ContainsFunc(usualSeparators, func(s separator) bool { return s.text == literal })
}

// checkWidths fails if a row has more values than the header has names.
func checkWidths(names Record, rows []Record) error {
	for _, row := range rows {
		if filled(row) > len(names) {
			return fmt.Errorf("the row that starts with %.40q has %d columns, but the header %.40q has %d; remove any lines above "+
				"the header, name every column, or put double quotes around a value that has the separator",
				row[0], filled(row), names[0], len(names))
		}
	}
	return nil
}

// fitToHeader gives all rows the same number of values, and returns as many names. It drops the empty columns at the end.
func fitToHeader(names Record, rows []Record) Record {
	width := filled(names)
	for _, row := range rows {
		width = max(width, filled(row))
	}
	for i, row := range rows {
		rows[i] = append(row, make(Record, max(0, width-len(row)))...)[:width]
	}
	return names[:width]
}

// filled returns the number of columns up to the last that is not blank.
func filled(row Record) int {
	n := len(row)
	for n > 0 && strings.Trim(row[n-1], whitespace) == "" {
		n--
	}
	return n
}

// checkValues fails if a command would get a value of a spreadsheet that is not the one in its cell.
func (f Format) checkValues(records []Record) error {
	for _, record := range records {
		for _, value := range record {
			if !utf8.ValidString(value) {
				return fmt.Errorf(`%.40q is not UTF-8; save the table as UTF-8, or pass its bytes as they are with -d '\n'`, value)
			}
			if !f.table && isQuoted(value) {
				return fmt.Errorf(`the value %.40s begins with a quote; read the file as CSV with --header : and a first line `+
					`of names, or keep the quotes with -d '\n'`, value)
			}
		}
	}
	return nil
}

// checkTotals fails if a command would get a row of totals for data.
func checkTotals(records []Record) error {
	if len(records) == 0 {
		return nil
	}
	last := records[len(records)-1]
	label := table.TotalsLabel(last)
	if label < 0 {
		return nil
	}
	var totals table.Totals
	for _, record := range records {
		totals.Add(record)
	}
	if totals.Row() == nil {
		return nil
	}
	return fmt.Errorf(`the last row, %q, has the sum of the others; remove it, or take the lines as they are with -d '\n'`, last[label])
}

func isQuoted(value string) bool { return strings.HasPrefix(strings.TrimLeft(value, " "), `"`) }

// separator is one of tables, with its value for --colsep.
type separator struct{ text, flag string }

var usualSeparators = []separator{{";", `';'`}, {",", `,`}, {"\t", `'\t'`}, {"|", `'\|'`}}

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
