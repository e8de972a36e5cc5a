package parallel

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"
)

func TestListsOfOtherSystems(t *testing.T) {
	lines := Format{End: '\n', Text: true}
	table := Format{End: '\n', Text: true, Columns: regexp.MustCompile(",")}
	for _, c := range []struct {
		format     Format
		text, want string // the names and the records, or a part of the error
	}{
		{lines, "a\r\nb\r\n", `[] [["a"] ["b"]]`},
		{lines, "\ufeffa\n", `[] [["a"]]`},
		{lines, "\xff\xfea\x00\r\x00\n\x00", `[] [["a"]]`},
		{lines, "caf\xe9\nIcon\r\n", `[] [["caf\xe9"] ["Icon\r"]]`},
		{lines, "a", `[] [["a"]]`},
		{Format{End: '\n'}, "a\r\n", `[] [["a\r"]]`},
		{table, "\ufeff\"s\",\"n\"\r\n\"a,\"\"b\"\"\",1\r\n\"\",\r\n", `["s" "n"] [["a,\"b\"" "1"] ["" ""]]`},
		{table, "s\n\"a\"\n", `["s"] [["\"a\""]]`},
		{table, "\"s\"\n\"a\nb\"\n", "does not end on its line"},
	} {
		in := Input{Sources: []Source{{File: "list"}}, Format: c.format, Header: c.format.Columns != nil}
		read, err := in.Read(func(string) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(c.text)), nil })
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("%q %q", read.Names, read.Records)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%q: got %s, want %s", c.text, got, c.want)
		}
	}
}

func TestWrongSeparatorIsNamed(t *testing.T) {
	for _, c := range []struct{ header, text, want string }{
		{"sample;n", "echo {sample}", "--colsep ';'"},
		{`sample,"n"`, "echo {n/.}", "--colsep ,"},
		{"sample;n;1;", "echo ${n} {1} {} {print}", "<nil>"},
	} {
		if _, err := numberColumns(c.text, []string{c.header}); !strings.HasSuffix(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
