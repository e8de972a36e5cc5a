package parallel

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"testing/iotest"

	"pgregory.net/rapid"

	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
)

// lines are the jobs that a command line makes, as GNU parallel prints them with
// echo.
func lines(t *testing.T, cut Format, link bool, each int, line ...string) []string {
	t.Helper()
	command, sources, err := ParseSources(line)
	if err != nil {
		t.Fatalf("%q: %v", line, err)
	}
	if len(command) != 1 {
		t.Fatalf("%q: the command is %q", line, command)
	}
	table, err := Input{Sources: sources, Format: cut, Link: link}.Read(func(name string) (io.ReadCloser, error) {
		return io.NopCloser(strings.NewReader(map[string]string{"f": "1\n2\n\n3", "g": "x\ty\nz\tw\n", "-": "in\n", "0": "x y\x00z\n\x00q"}[name])), nil
	})
	if err != nil {
		t.Fatal(err)
	}
	jobs, err := Batch{Size: each}.Jobs(table.Records)
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	for _, j := range jobs {
		out = append(out, strings.Join(j.Args, ","))
	}
	return out
}

func TestSources(t *testing.T) {
	newline := Format{End: '\n'}
	for _, c := range []struct {
		line string
		cut  Format
		link bool
		each int
		want string
	}{
		{line: "c ::: a b", want: "a b"},
		{line: "c ::: a b ::: c d", want: "a,c a,d b,c b,d"},
		{line: "c ::: a b :::+ c d ::: e f", want: "a,c,e a,c,f b,d,e b,d,f"},
		{line: "c ::: a b c :::+ 1 2", want: "a,1 b,2"},
		{line: "c ::: a b c ::: 1 2", link: true, want: "a,1 b,2 c,1"},
		{line: "c :::: f", want: "1 2  3"},
		{line: "c :::: f", cut: Format{End: '\n', SkipBlank: true}, want: "1 2 3"},
		{line: "c :::: f - ::: z", want: "1,in,z 2,in,z ,in,z 3,in,z"},
		{line: "c ::: a b ::::+ f", want: "a,1 b,2"},
		{line: "c :::: g ::: q", cut: Format{End: '\n', Columns: regexp.MustCompile(`\t`)}, want: "x,y,q z,w,q"},
		{line: "c ::: a b c", each: 2, want: "a,b c"},
		{line: "c ::: a b c ::: x y", each: 2, want: "a,x,a,y b,x,b,y c,x,c,y"},
		{line: "c ::: a :::", want: "a,"},
	} {
		if c.cut.End == 0 {
			c.cut = newline
		}
		if got := strings.Join(lines(t, c.cut, c.link, max(1, c.each), strings.Fields(c.line)...), " "); got != c.want {
			t.Errorf("%s: %q, want %q", c.line, got, c.want)
		}
	}
	if got := lines(t, Format{}, false, 1, "c", "::::", "0"); !reflect.DeepEqual(got, []string{"x y", "z\n", "q"}) {
		t.Errorf("ended by NUL: %q", got)
	}
	if got := lines(t, newline, false, 0, "c", ":::", "a", "b"); !reflect.DeepEqual(got, []string{"", ""}) {
		t.Errorf("without arguments: %q", got)
	}
	for _, bad := range [][]string{{"c", ":::+", "a"}, {"c", "::::"}, {"c", "::::+", "f"}} {
		if _, _, err := ParseSources(bad); err == nil {
			t.Errorf("%q was taken", bad)
		}
	}
}

func cutAll(t *testing.T, r io.Reader, how Blocks) ([]string, error) {
	t.Helper()
	var out []string
	for c := NewCutter(r, how); ; {
		b, err := c.Next()
		if err == io.EOF { // as Next promises
			return out, nil
		}
		if err != nil {
			return out, err
		}
		out = append(out, string(b))
	}
}

func TestCutter(t *testing.T) {
	ten := "1\n2\n3\n4\n5\n6\n7\n8\n9\n10\n"
	for _, c := range []struct {
		in   string
		how  Blocks
		want []string
	}{
		{ten, Blocks{Size: 7, End: "\n"}, []string{"1\n2\n3\n", "4\n5\n6\n", "7\n8\n9\n", "10\n"}},
		{ten, Blocks{Records: 3, End: "\n"}, []string{"1\n2\n3\n", "4\n5\n6\n", "7\n8\n9\n", "10\n"}},
		{"", Blocks{Size: 7, End: "\n"}, nil},
		{"no end", Blocks{Size: 2, End: "\n"}, []string{"no end"}},
		{"a long line\nb\nc\n", Blocks{Size: 4, End: "\n"}, []string{"a long line\n", "b\nc\n"}},
		{">a\nx\n>b\n>c\ny\n", Blocks{Size: 6, Start: ">"}, []string{">a\nx\n", ">b\n", ">c\ny\n"}},
		{">a\nx\n>b\n>c\ny\n", Blocks{Records: 2, Start: ">"}, []string{">a\nx\n>b\n", ">c\ny\n"}},
		{"a>\n>b\n>c\n", Blocks{Size: 5, Start: ">", End: "\n"}, []string{"a>\n", ">b\n", ">c\n"}},
		{ten, Blocks{Size: 7, End: "\n", Group: 2}, []string{"1\n2\n", "3\n4\n", "5\n6\n", "7\n8\n", "9\n10\n"}},
		{ten, Blocks{Records: 2, End: "\n", Group: 3}, []string{"1\n2\n3\n4\n5\n6\n", "7\n8\n9\n10\n"}},
		{ten, Blocks{Size: 7, End: "\n", Extend: true}, []string{"1\n2\n3\n4\n", "5\n6\n7\n8\n", "9\n10\n"}},
		{"h\n1\n2\n3\n", Blocks{Records: 2, End: "\n", Header: 1}, []string{"h\n1\n2\n", "h\n3\n"}},
		{"abcdef", Blocks{Size: 4}, []string{"abcd", "ef"}},
		{"\n\n\n", Blocks{Size: 1, End: "\n"}, []string{"\n", "\n", "\n"}},
	} {
		got, err := cutAll(t, strings.NewReader(c.in), c.how)
		if err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%q in %+v: %q, %v; want %q", c.in, c.how, got, err, c.want)
		}
	}
	broken := errors.New("broken")
	if _, err := cutAll(t, iotest.ErrReader(broken), Blocks{Size: 2, End: "\n"}); !errors.Is(err, broken) {
		t.Errorf("of a broken stream: %v", err)
	}
}

// TestCutterProperties holds that blocks give the stream, end where records do,
// and are as large as they may be.
func TestCutterProperties(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		var in bytes.Buffer
		for range rapid.IntRange(0, 40).Draw(r, "lines") {
			fmt.Fprintln(&in, strings.Repeat("x", rapid.IntRange(0, 30).Draw(r, "length")))
		}
		in.WriteString(rapid.SampledFrom([]string{"", "tail"}).Draw(r, "tail"))
		size := rapid.IntRange(1, 100).Draw(r, "size")
		blocks, err := cutAll(t, iotest.OneByteReader(bytes.NewReader(in.Bytes())), Blocks{Size: size, End: "\n"})
		if err != nil || strings.Join(blocks, "") != in.String() {
			r.Fatalf("%q became %q, %v", in.String(), blocks, err)
		}
		for i, b := range blocks {
			if i+1 < len(blocks) && !strings.HasSuffix(b, "\n") {
				r.Fatalf("block %q ends within a record", b)
			}
			if len(b) > size && strings.Count(strings.TrimSuffix(b, "\n"), "\n") > 0 {
				r.Fatalf("block %q is larger than %d and has several records", b, size)
			}
			if i+1 < len(blocks) {
				first := strings.SplitAfter(blocks[i+1], "\n")[0]
				if len(b)+len(first) <= size && i+2 < len(blocks) {
					r.Fatalf("block %q had room for %q", b, first)
				}
			}
		}
	})
}
