package ops

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"go.uber.org/goleak"
	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/internal/core/task/record"
	"github.com/meshnode/meshnode/internal/core/task/sketch"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// failer is implemented by testing.T and rapid.T.
type failer interface {
	Helper()
	Fatalf(format string, args ...any)
}

// task returns a Task that reads the given streams.
func task(streams ...string) Task {
	t := Task{Tasks: 1}
	for _, s := range streams {
		t.Streams = append(t.Streams, strings.NewReader(s))
	}
	return t
}

func (t Task) beside(text string) Task {
	t.Beside = append(t.Beside, func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(text)), nil })
	return t
}

// arguments encodes args as JSON, unless it is already a string.
func arguments(args any) []byte {
	if text, ok := args.(string); ok {
		return []byte(text)
	}
	data, err := json.Marshal(args)
	if err != nil {
		panic(err) // the test's arguments are invalid
	}
	return data
}

func try(name string, args any, t Task) (string, error) {
	var out, log bytes.Buffer
	err := Run(context.Background(), name, arguments(args), t, &out, &log)
	return out.String(), err
}

func run(f failer, name string, args any, t Task) string {
	f.Helper()
	out, err := try(name, args, t)
	if err != nil {
		f.Fatalf("%s %s: %v", name, arguments(args), err)
	}
	return out
}

// framed encodes records as a stream.
func framed(f record.Format, records ...record.Record) string {
	var b []byte
	for _, r := range records {
		b = f.Append(b, r)
	}
	return string(b)
}

func pair(key, value string) record.Record {
	return record.Record{Key: []byte(key), Value: []byte(value)}
}

// parsed decodes the records of a stream.
func parsed(f failer, format record.Format, stream string) []record.Record {
	f.Helper()
	var all []record.Record
	in := record.NewReader(format, strings.NewReader(stream))
	for {
		r, err := in.Next()
		if err == io.EOF {
			return all
		}
		if err != nil {
			f.Fatalf("%.80q: %v", stream, err)
		}
		all = append(all, r.Clone())
	}
}

// linesOf returns the lines of a stream, without their newlines.
func linesOf(stream string) []string {
	if stream == "" {
		return nil
	}
	return strings.Split(strings.TrimSuffix(stream, "\n"), "\n")
}

// drawWord draws a key or value for a line. Most come from a small set, so that keys collide.
func drawWord(t *rapid.T, label string) string {
	if rapid.IntRange(0, 4).Draw(t, label+" is strange") > 0 {
		return rapid.SampledFrom([]string{"", "a", "b", "ab", "a\x00", "a\x00b", "\xff", "\xc3", "ä", "\r", `"`, `\`, "<&>"}).Draw(t, label)
	}
	word := rapid.SliceOfN(rapid.Byte(), 0, 12).Draw(t, label)
	return strings.NewReplacer("\t", "", "\n", "").Replace(string(word))
}

// drawLines draws lines. If sorted is set, they are sorted by key as a shuffle would sort them.
func drawLines(t *rapid.T, label string, sorted bool, value func(*rapid.T) string) []record.Record {
	one := ""
	if rapid.IntRange(0, 3).Draw(t, label+" one key") == 0 {
		one = drawWord(t, label+" key") + "k"
	}
	lines := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) record.Record {
		key := one
		if key == "" {
			key = drawWord(t, "key")
		}
		return pair(key, value(t))
	}), 0, 30).Draw(t, label)
	if sorted {
		slices.SortStableFunc(lines, record.Compare)
	}
	return lines
}

func wordValue(t *rapid.T) string { return drawWord(t, "value") }

// example holds valid arguments and repeatable input for an operation.
type example struct {
	args   string
	in     string // one record, used for each stream
	beside string
	two    bool // the operation reads two streams
}

// line is a record that can be repeated in sorted input.
const line = "1\t1\n"

var (
	pairs    = framed(record.Pairs, pair("k", "v"))
	examples = map[string]example{
		"cat": {in: line}, "count": {in: line}, "csv": {in: "a,b\n"}, "distinct": {in: line}, "fixed": {args: `{"size": 4, "length": 2}`, in: "abcd"},
		"group":  {args: `{"separator": ""}`, in: "k\n"},
		"hadoop": {args: `{"partitions": 3}`, in: line}, "head": {args: `{"n": 1000000000}`, in: line}, "join": {in: line, two: true},
		"joinkeys": {args: `{"field": 1}`, in: line}, "json": {args: `{"fields": ["a"]}`, in: `{"a": 1}` + "\n"},
		"keys": {args: `{"options": ["-n"]}`, in: line}, "lookup": {in: line, beside: line}, "number": {in: line, beside: "1000000000\n"},
		"disorder": {in: line}, "newlines": {in: line},
		"joinlookup": {args: `{"beside": 2}`, in: pairs, beside: pairs},
		"pick":       {args: `{"max": 10}`, in: line}, "sample": {args: `{"fraction": 0.5}`, in: line}, "sketch": {args: `{"kind": "hll"}`, in: line},
		"sketch-estimate": {in: exampleSketch}, "sketch-filter": {in: line, beside: exampleSketch}, "sketch-merge": {in: exampleSketch},
		"splitters": {args: `{"partitions": 3}`, in: line}, "sum": {in: line}, "total": {in: "1\n"}, "values": {in: pairs},

		"table-csv":    {args: `{"columns": ["2"]}`, in: "a,b\n"},
		"table-group":  {args: `{"width": 2, "by": [0]}`, in: line},
		"table-keys":   {args: `{"width": 2, "by": [{"field": 1}]}`, in: line},
		"table-merge":  {args: `{"width": 1, "by": [0]}`, in: "k\n"},
		"table-pack":   {args: `{"width": 2, "keys": [1]}`, in: line},
		"table-select": {args: `{"width": 2, "fields": [1]}`, in: line},
		"table-unpack": {args: `{"widths": [1, 1, 1], "fields": [2]}`, in: "k\ta\tb\n"},
		"table-where":  {args: `{"width": 2}`, in: line},
		"table-write":  {args: `{"names": ["a", "b"]}`, in: line},
	}
	// exampleSketch is a small Bloom filter that contains the key 1.
	exampleSketch = func() string {
		empty, err := sketch.NewBloom(10, 0.1)
		if err != nil {
			panic(err) // the arguments are valid
		}
		s := empty()
		s.Add([]byte("1"))
		return framed(record.Pairs, record.Record{Key: []byte("bloom"), Value: s.Append(nil)})
	}()
)

// task builds each stream by applying of to the example's record.
func (e example) task(of func(one string) io.Reader) Task {
	t := Task{Tasks: 1, Streams: []io.Reader{of(e.in)}}
	if e.two {
		t.Streams = append(t.Streams, of(e.in))
	}
	if e.beside != "" {
		t = t.beside(e.beside)
	}
	return t
}

func eachExample(t *testing.T, do func(t *testing.T, name string, e example)) {
	for _, name := range Names() {
		if name == ParquetOp {
			continue // it reads no stream, and is tested with package jobfile
		}
		e, ok := examples[name]
		if !ok {
			t.Errorf("no example of %s", name)
			continue
		}
		t.Run(name, func(t *testing.T) { do(t, name, e) })
	}
}

// endless repeats text forever, and calls after once the given number of reads has happened.
type endless struct {
	text  string
	rest  string
	reads int
	after func()
}

func (e *endless) Read(p []byte) (int, error) {
	if e.reads--; e.reads == 0 {
		e.after()
	}
	n := 0
	for n < len(p) {
		if e.rest == "" {
			e.rest = e.text
		}
		m := copy(p[n:], e.rest)
		e.rest = e.rest[m:]
		n += m
	}
	return n, nil
}

// TestBrokenStreams checks that no read error is mistaken for the end of a stream.
func TestBrokenStreams(t *testing.T) {
	eachExample(t, func(t *testing.T, name string, e example) {
		for _, broken := range []error{errors.New("broken"), io.ErrUnexpectedEOF} {
			_, err := try(name, e.args, e.task(func(one string) io.Reader {
				return io.MultiReader(strings.NewReader(strings.Repeat(one, 3)), iotest.ErrReader(broken))
			}))
			if !errors.Is(err, broken) {
				t.Errorf("a stream: %v, want %v", err, broken)
			}
			if e.beside == "" {
				continue
			}
			for _, beside := range []func() (io.ReadCloser, error){
				func() (io.ReadCloser, error) { return nil, broken },
				func() (io.ReadCloser, error) {
					return io.NopCloser(io.MultiReader(strings.NewReader(e.beside), iotest.ErrReader(broken))), nil
				},
			} {
				cut := e.task(func(one string) io.Reader { return strings.NewReader(one) })
				cut.Beside[0] = beside
				if _, err := try(name, e.args, cut); !errors.Is(err, broken) {
					t.Errorf("side data: %v, want %v", err, broken)
				}
			}
		}
	})
}

type brokenWriter struct{ err error }

func (b brokenWriter) Write([]byte) (int, error) { return 0, b.err }

func TestBrokenOutput(t *testing.T) {
	broken := errors.New("broken")
	eachExample(t, func(t *testing.T, name string, e example) {
		e.beside = strings.Replace(e.beside, "1000000000", "3", 1)
		err := Run(context.Background(), name, []byte(e.args), e.task(func(one string) io.Reader {
			return strings.NewReader(strings.Repeat(one, 3))
		}), brokenWriter{broken}, io.Discard)
		if !errors.Is(err, broken) {
			t.Errorf("%v", err)
		}
	})
}

// TestReadSizeIsIrrelevant checks that the result does not depend on the size of reads.
func TestReadSizeIsIrrelevant(t *testing.T) {
	eachExample(t, func(t *testing.T, name string, e example) {
		e.beside = strings.Replace(e.beside, "1000000000", "500", 1)
		text := func(one string) string { return strings.Repeat(one, 500) }
		if name == "cat" { // 250,000 rows of join are enough
			text = func(one string) string { return strings.Repeat(one, 50_000) }
		}
		want := run(t, name, e.args, e.task(func(one string) io.Reader { return strings.NewReader(text(one)) }))
		got := run(t, name, e.args, e.task(func(one string) io.Reader { return iotest.OneByteReader(strings.NewReader(text(one))) }))
		if got != want || got == "" {
			t.Errorf("%d bytes, else %d", len(got), len(want))
		}
	})
}

// TestEmptyInput checks the output of each operation for empty input.
func TestEmptyInput(t *testing.T) {
	want := map[string]string{
		"count": "0\n", "table-write": "a,b\n", "splitters": framed(record.Pairs, record.Record{}, record.Record{}),
		"sketch": run(t, "sketch", `{"kind": "hll"}`, task("")),
	}
	eachExample(t, func(t *testing.T, name string, e example) {
		e.beside = strings.Replace(e.beside, "1000000000", "0", 1)
		got := run(t, name, e.args, e.task(func(string) io.Reader { return strings.NewReader("") }))
		if got != want[name] {
			t.Errorf("%q, want %q", got, want[name])
		}
	})
	if want["sketch"] == "" {
		t.Error("empty input produced no sketch to merge")
	}
}

func TestStreamsAreCounted(t *testing.T) {
	eachExample(t, func(t *testing.T, name string, e example) {
		if name == "cat" {
			return
		}
		wrong := e.task(func(one string) io.Reader { return strings.NewReader(one) })
		if e.two {
			wrong.Streams = wrong.Streams[:1]
		} else {
			wrong.Streams = append(wrong.Streams, strings.NewReader(e.in))
		}
		if _, err := try(name, e.args, wrong); err == nil || !strings.Contains(err.Error(), "stream") {
			t.Errorf("%d streams: %v", len(wrong.Streams), err)
		}
		if e.beside == "" {
			return
		}
		wrong = e.task(func(one string) io.Reader { return strings.NewReader(one) })
		wrong.Beside = nil
		if _, err := try(name, e.args, wrong); err == nil || !strings.Contains(err.Error(), "beside") {
			t.Errorf("without side data: %v", err)
		}
	})
}

func TestBadArguments(t *testing.T) {
	for _, c := range []struct{ name, args, want string }{
		{"cat", `{"x": 1}`, "x"}, {"cat", `[]`, "array"}, {"cat", `{} {}`, "after the JSON"}, {"cat", `{`, "EOF"}, {"cat", strings.Repeat(" ", 2<<20), "bytes"},
		{"head", `{}`, "n is 0"}, {"head", `{"n": -1}`, "n is -1"}, {"head", `{"n": 1, "format": "csv"}`, "lines or pairs"},
		{"sample", `{}`, "fraction"}, {"sample", `{"fraction": 1.5}`, "fraction"}, {"sample", `{"fraction": 1, "seed": "x"}`, "seed"},
		{"keys", `{"options": ["-M"]}`, "-M"}, {"keys", `{"options": ["-k1,1"], "partition": 2}`, "partition is 2"}, {"keys", `{"partition": 1}`, "partition"},
		{"fixed", `{}`, "size"}, {"fixed", `{"size": 4}`, "length"}, {"fixed", `{"size": 4, "offset": 3, "length": 2}`, "from 1 to 1"},
		{"pick", `{}`, "max is 0"}, {"pick", `{"max": 100000000}`, "from 1 to"}, {"splitters", `{}`, "partitions is 0"},
		{"splitters", `{"partitions": 100000}`, "to 4096"},
		{"group", `{"separator": "\n"}`, "newline"}, {"join", `{"how": "full"}`, "inner, left, right or outer"}, {"join", `{"absent": "\n"}`, "newline"},
		{"joinkeys", `{}`, "counted from 1"}, {"joinkeys", `{"field": 1, "separator": "ab"}`, "one byte"},
		{"lookup", `{"how": "right"}`, "inner or left"}, {"csv", `{"to": "xml"}`, "json or tsv"},
		{"csv", `{"comma": ";;"}`, "one character"}, {"csv", `{"comma": "\""}`, "quote"},
		{"csv", `{"header": ["a", "a"]}`, "two columns"}, {"csv", `{"header": ["a"], "columns": ["b"]}`, `no column "b"`},
		{"csv", `{"header": "a"}`, "a list"}, {"csv", `{"header": []}`, "a list"},
		{"csv", `{"escape": true}`, "tsv"}, {"csv", `{"lossy": true, "to": "tsv"}`, "json"},
		{"json", `{}`, "fields"}, {"json", `{"fields": ["a"], "absent": "\t"}`, "TAB"},
		{"sketch", `{}`, "hll, bloom or countmin"}, {"sketch", `{"kind": "hll", "width": 3}`, "countmin"},
		{"sketch", `{"kind": "hll", "precision": 30}`, "precision is 30"},
		{"sketch", `{"kind": "bloom", "rate": 2}`, "rate"}, {"sketch", `{"kind": "bloom", "capacity": 1000000000000}`, "MiB"},
		{"sketch", `{"kind": "bloom", "precision": 5}`, "precision"},
		{"sketch", `{"kind": "countmin", "width": 1000000000}`, "width"},
		{"sketch", `{"kind": "countmin", "depth": 65}`, "depth"}, {"sketch", `{"kind": "countmin", "width": -1}`, "width"},
	} {
		err := Check(c.name, []byte(c.args))
		if err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), c.name) {
			t.Errorf("%s %.80s: %v, want %q", c.name, c.args, err, c.want)
		}
		if again := Run(context.Background(), c.name, []byte(c.args), task(""), io.Discard, io.Discard); err != nil &&
			(again == nil || again.Error() != err.Error()) {
			t.Errorf("%s %.80s: Run returned %v, but Check returned %v", c.name, c.args, again, err)
		}
	}
	if err := Check("tail", nil); !errors.Is(err, ErrUnknown) || !strings.Contains(err.Error(), "head") {
		t.Errorf("%v", err)
	}
	for name, e := range examples {
		if err := Check(name, []byte(e.args)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestDocumented checks that the package comment lists every operation.
func TestDocumented(t *testing.T) {
	doc, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range Names() {
		if !bytes.Contains(doc, fmt.Appendf(nil, "//   - %s {", name)) {
			t.Errorf("%s is not in the package comment", name)
		}
	}
}
