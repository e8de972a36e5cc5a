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
	trimmed := table
	trimmed.Trim = "lr"
	continued := table
	continued.Continue = true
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
		{table, "\ufeff\"s\",\"n\"\r\n\"a,\"\"b\"\"\",1\r\n\"\",\r\n", `["s" "n"] [["a,\"b\"" "1"]]`},
		{table, "s,n\n\"a, b\",1\n\"c\" d,2\n", `["s" "n"] [["a, b" "1"] ["\"c\" d" "2"]]`},
		{table, "\r,,\rs,n,,\ra\r,,\r\rb,2,,\r", `["s" "n"] [["a" ""] ["b" "2"]]`},
		{lines, "a\rb\r", `[] [["a"] ["b"]]`},
		{Format{End: '\n', Columns: table.Columns}, "s\n\"a\"\n\n", `["s"] [["\"a\""] [""]]`},
		{table, "s,n\r\n\"a\n\nb\",1\r\nc,2\r\n", `["s" "n"] [["a\n\nb" "1"] ["c" "2"]]`},
		{table, "s,n\na,\"1\"\r\nb,\"2\"\n", `["s" "n"] [["a" "1"] ["b" "2"]]`},
		{trimmed, "s,n\n5\" disk,\"a, b\"\n \"c,d\" ,6\"\r\n", `["s" "n"] [["5\" disk" "a, b"] ["c,d" "6\""]]`},
		{table, "s,n\na,1\n\"b,2\nc,3\n", "line 3: a quoted field is never closed; correct it"},
		{table, "s,n\n\"b,2\n", "line 2: a quoted field"},
		{table, "s,n\n\"b,2\n\"c\",3\n", "line 2: a quoted field"},
		{table, "s\n\"" + strings.Repeat("a\n", MaxValue) + "\"", "the row at line 2 is longer"},
		{table, "sep=,\ns,n\na,1\n  \nS,N\nb,2\n", `["s" "n"] [["a" "1"] ["b" "2"]]`},
		{table, "s,n\n\"15\\\" screen\",1\n", `["s" "n"] [["15\" screen" "1"]]`},
		{table, "s,n\na,1\nn,s\n2,b\n", "line 3: the row [\"n\" \"s\"] looks like a second header"},
		{table, "s,n\nZ\xfcrich,1\n", `"Z\xfcrich" is not UTF-8`},
		{table, "", "[] []"},
		{table, "s,n\na,1\nb,2\nTotal,3\n,\n", `the last row, "Total", has the sum`},
		{table, "s,n\na,1\nb,2\nTotal,4\n", `["Total" "4"]]`},
		{continued, "s,n \r\na, \r\nb\r\nc,2 ", `["s" "n "] [["a" " b"] ["c" "2 "]]`},
		{continued, "s,n\na, \nb\n\n\"c,2\n", "a quoted field is never closed"},
		{Format{End: '\n', Text: true, Columns: regexp.MustCompile(" +")}, "\"s\" \"n\"\n\"a  b\"  1\n", `["s" "n"] [["a  b" "1"]]`},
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

func TestTheTemplateShowsTheSeparator(t *testing.T) {
	format := Format{End: '\n', Text: true, Columns: regexp.MustCompile("\t"), Template: "echo {city} {1}"}
	for text, want := range map[string]string{
		"id,city\n1,\"a, b\"\n":      `[["1" "a, b"]]`,
		"\"ID\";\"City\"\n1,5; a\n":  `[["1,5" "a"]]`,
		"sep=;\nid;city\n1;a\n":      `[["1" "a"]]`,
		"id|city\n1|a\n":             `[["1" "a"]]`,
		"a,b\tcity\n1,2\t c\n":       `[["1,2" " c"]]`,
		"city\na, b\n":               `[["a, b"]]`,
		"id,town\n1,a\n":             `[["1,a"]]`,
		"city,a;city\nRome,1;Oslo\n": `[["Rome,1;Oslo"]]`, // CheckNames refuses it
	} {
		in := Input{Sources: []Source{{File: "t"}}, Format: format, Header: true}
		table, err := in.Read(func(string) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(text)), nil })
		if err != nil {
			t.Errorf("%q: %v", text, err)
		} else if got := fmt.Sprintf("%q", table.Records); got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestNamesThatAreNoColumns(t *testing.T) {
	for template, want := range map[string]string{
		"echo {day}":                          "the first line is not the header",
		"echo {shop_name/}":                   `spells it "Shop Name"`,
		"echo {shop name}":                    "[] <nil>",
		"echo {N} {n}":                        "{N} is not a column, and stays",
		"awk '{city}' {1}":                    "{city} is not a column, and stays",
		"echo {city}":                         "the first line is not the header",
		"echo {n} {city}":                     "{city} is not a column, and stays",
		"awk '{print}' {n} ${x} {a,b} {} {x}": "[] <nil>",
	} {
		table := &Table{Names: []string{"Shop Name", "n"}, Records: []Record{{"city", "1"}, {`id;"day"`}}}
		warnings, err := table.CheckNames(template, "{x}")
		if got := fmt.Sprint(warnings, err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", template, got, want)
		}
	}
}

func TestRowsWiderThanTheHeader(t *testing.T) {
	in := Input{Sources: []Source{{File: "t"}}, Format: Format{End: '\n', Text: true, Columns: regexp.MustCompile(",")}, Header: true}
	table, err := in.Read(func(string) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader("s,n\nrow,a,1\n")), nil })
	if err != nil {
		t.Fatal(err)
	}
	for _, template := range []string{"echo {s}", "echo {2}"} {
		if _, err := table.CheckNames(template, ""); !strings.Contains(fmt.Sprint(err), "has 3 columns") {
			t.Errorf("%s: got %v", template, err)
		}
	}
}

func TestNamesMatchInAnyCase(t *testing.T) {
	table := &Table{Names: []string{"ID", "City", "n", "N"}}
	_, err := table.CheckNames("echo {id} {city/} {n} {N}", "")
	if got := fmt.Sprint(table.Names, err); got != "[id city n N] <nil>" {
		t.Errorf("got %s", got)
	}
}

func TestTablesWithoutHeader(t *testing.T) {
	in := Input{Sources: []Source{{File: "t"}}, Format: Format{End: '\n', Text: true, Columns: regexp.MustCompile(",")}}
	for text, want := range map[string]string{
		"a,1\n\n , \nb,2\n": `[["a" "1"] ["b" "2"]]`,
		"\"a, b\",1\n":      `the value "a begins with a quote`,
		"caf\xe9,1\n":       "is not UTF-8",
	} {
		table, err := in.Read(func(string) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(text)), nil })
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("%q", table.Records)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}
