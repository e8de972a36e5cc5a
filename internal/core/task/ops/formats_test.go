package ops

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
)

// TestCSV writes rows with the writer of encoding/csv, in several splits, and
// reads the objects with encoding/json.
func TestCSV(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		field := rapid.SampledFrom([]string{"", "a", "x y", `"`, ",", ";", "a\nb", "é", `\`, "<&>", "\x01", "1"})
		names := []string{"id", "name, full", `say "x"`}[:rapid.IntRange(1, 3).Draw(t, "columns")]
		comma := rapid.SampledFrom([]rune{',', ';', '\t', '|'}).Draw(t, "comma")
		var want []map[string]string
		got := ""
		for range rapid.IntRange(1, 3).Draw(t, "splits") {
			var b bytes.Buffer
			w := csv.NewWriter(&b)
			w.Comma = comma
			if rapid.Bool().Draw(t, "header") {
				b.WriteString(rapid.SampledFrom([]string{"", byteOrderMark}).Draw(t, "mark"))
				_ = w.Write(names)
			}
			for range rapid.IntRange(0, 5).Draw(t, "rows") {
				row, object := make([]string, len(names)), map[string]string{}
				for i, name := range names {
					row[i] = field.Draw(t, "field")
					object[name] = row[i]
				}
				if strings.Join(row, "") == "" { // without quotes, it would be a blank row
					w.Flush()
					b.WriteString(`""` + strings.Repeat(string(comma), len(row)-1) + "\n")
				} else {
					_ = w.Write(row)
				}
				want = append(want, object)
			}
			w.Flush()
			one := task(b.String())
			one.Tasks = 3
			got += run(t, "csv", map[string]any{"header": names, "comma": string(comma)}, one)
		}
		var objects []map[string]string
		d := json.NewDecoder(strings.NewReader(got))
		for {
			var o map[string]string
			if err := d.Decode(&o); err == io.EOF {
				break
			} else if err != nil {
				t.Fatalf("%q: %v", got, err)
			}
			objects = append(objects, o)
		}
		if !reflect.DeepEqual(objects, want) || strings.Count(got, "\n") != len(want) {
			t.Fatalf("%q, want %q", got, want)
		}
	})
}

func TestCSVForms(t *testing.T) {
	const rows = "id,name\n1,Ann\n2,\"B\tb\"\n"
	for _, c := range []struct {
		args, in, beside string
		tasks            int
		want, fails      string
	}{
		{args: `{"header": true}`, in: rows, want: `{"id":"1","name":"Ann"}` + "\n" + `{"id":"2","name":"B\tb"}` + "\n"},
		{args: `{"header": true}`, in: byteOrderMark + `"id"` + "\n7\n", want: `{"id":"7"}` + "\n"},
		{args: `{"header": true, "columns": ["name"]}`, in: rows, want: `{"name":"Ann"}` + "\n" + `{"name":"B\tb"}` + "\n"},
		{args: `{"header": true}`, in: "3,C\n", beside: rows, tasks: 9, want: `{"id":"3","name":"C"}` + "\n"},
		{args: `{"header": true, "to": "tsv"}`, in: rows, beside: rows, tasks: 9, fails: "line 3: field 2: the field \"B\\tb\" has a TAB"},
		{args: `{"header": true, "to": "tsv", "escape": true}`, in: rows, want: "1\tAnn\n2\tB\\tb\n"},
		{args: `{"header": true, "to": "tsv", "columns": ["id", "id"]}`, in: rows, want: "1\t1\n2\t2\n"},
		{args: `{}`, in: "a,b\nc\n", want: `{"1":"a","2":"b"}` + "\n" + `{"1":"c"}` + "\n"},
		{args: `{"to": "tsv"}`, in: "a,b\n\nc\n\xff\n", want: "a\tb\nc\n\xff\n"},
		{args: `{"columns": ["2"], "to": "tsv"}`, in: "a,b\nc\n", fails: `line 2: there is no column "2"`},
		{args: `{"header": true}`, in: rows, tasks: 2, fails: "list of names"},
		{args: `{"header": true}`, in: "", beside: "\n", fails: "empty"},
		{args: `{"header": true}`, in: "", want: ""},
		{args: `{"header": ["id", "name"]}`, in: "1\n", fails: "line 1: the row has 1 fields and the header has 2"},
		{args: `{}`, in: "a\nb\"c\n", want: `{"1":"a"}` + "\n" + `{"1":"b\"c"}` + "\n"},
		{args: `{}`, in: "a\n\"never closed\n", fails: "line"},
		{args: `{}`, in: "a\n\xff\n", fails: "line 2: field 1: \"\\xff\" is not UTF-8"},
		{args: `{"lossy": true}`, in: "\xff\n", want: `{"1":"` + "\ufffd\"}\n"},
		{args: `{"header": true}`, in: "a,a\n", fails: "line 1: two columns"},
	} {
		one := task(c.in)
		one.Tasks = max(1, c.tasks)
		if c.beside != "" {
			one = one.beside(c.beside)
		}
		got, err := try("csv", c.args, one)
		if c.fails != "" {
			if err == nil || !strings.Contains(err.Error(), c.fails) {
				t.Errorf("%s of %q: %v, want %q", c.args, c.in, err, c.fails)
			}
			continue
		}
		if err != nil || got != c.want {
			t.Errorf("%s of %q: %q, %v, want %q", c.args, c.in, got, err, c.want)
		}
	}
}

// TestJSON writes objects with encoding/json and compares the fields.
func TestJSON(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.SampledFrom([]string{"", "a", "é\x00", `"\`, "a b", "<&>", "\u2028"})
		var in bytes.Buffer
		var want strings.Builder
		for range rapid.IntRange(0, 10).Draw(t, "lines") {
			a, b, n := text.Draw(t, "a"), text.Draw(t, "b"), rapid.Int64().Draw(t, "n")
			object := map[string]any{"a": a, "n": n, "in": map[string]any{"b": b, "c.d": true}, "list": []int{1, 2}, "none": nil}
			if err := json.NewEncoder(&in).Encode(object); err != nil {
				t.Fatal(err)
			}
			in.WriteString(rapid.SampledFrom([]string{"", "\n", " \r\n"}).Draw(t, "blank"))
			fmt.Fprintf(&want, "%s\t%d\t%s\ttrue\t[1,2]\t-\t-\n", a, n, b)
		}
		got := run(t, "json", `{"fields": ["a", "n", "in.b", "in.c.d", "list", "none", "a.b"], "absent": "-"}`, task(in.String()))
		if got != want.String() {
			t.Fatalf("%q, want %q", got, want.String())
		}
	})
	for _, c := range []struct{ args, in, want, fails string }{
		{args: `{"fields": ["a"]}`, in: "{\"a\": 1}\n{\"a\" 1}\n", fails: "line 2"},
		{args: `{"fields": ["a"]}`, in: "\n[1]\n", fails: "line 2"},
		{args: `{"fields": ["a"]}`, in: "null\n", fails: "not a JSON object"},
		{args: `{"fields": ["a"]}`, in: "{} {}\n", fails: "not a JSON object"},
		{args: `{"fields": ["a"]}`, in: "{\"a\": \"x\\ty\"}\n", fails: "line 1: the field \"a\""},
		{args: `{"fields": ["a"], "escape": true}`, in: `{"a": "x\ty\nz\r\\"}`, want: `x\ty\nz\r\\` + "\n"},
		{args: `{"fields": ["a.b", "a"]}`, in: `{"a.b": 1e5, "a": {"b" : 2}}`, want: "1e5\t{\"b\":2}\n"},
		{args: `{"fields": ["a"]}`, in: `{"a": 123456789012345678901234567890.10}`, want: "123456789012345678901234567890.10\n"},
	} {
		got, err := try("json", c.args, task(c.in))
		if c.fails != "" {
			if err == nil || !strings.Contains(err.Error(), c.fails) {
				t.Errorf("%q: %v, want %q", c.in, err, c.fails)
			}
		} else if err != nil || got != c.want {
			t.Errorf("%q: %q, %v, want %q", c.in, got, err, c.want)
		}
	}
}
