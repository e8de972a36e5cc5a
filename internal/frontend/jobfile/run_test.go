package jobfile_test

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/internal/core/task"
	"github.com/meshnode/meshnode/internal/frontend/flow/flowtest"
	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
)

// funcs are programs that run in this process.
var funcs = map[string]task.Func{
	"upper": each(func(l []byte) [][]byte { return [][]byte{bytes.ToUpper(l)} }),
	"twice": each(func(l []byte) [][]byte { return [][]byte{l, l} }),
	"short": each(func(l []byte) [][]byte {
		if len(l) > 4 {
			return nil
		}
		return [][]byte{l}
	}),
	"one":   each(func(l []byte) [][]byte { return [][]byte{append(bytes.Clone(keyOf(l)), "\t1"...)} }),
	"tally": tally,
	"most":  most,
}

// each runs a function over every line.
func each(do func(line []byte) [][]byte) task.Func {
	return func(_ context.Context, in io.Reader, out, _ io.Writer) error {
		s := bufio.NewScanner(in)
		w := bufio.NewWriter(out)
		for s.Scan() {
			for _, l := range do(s.Bytes()) {
				fmt.Fprintf(w, "%s\n", l)
			}
		}
		if err := s.Err(); err != nil {
			return err
		}
		return w.Flush()
	}
}

// tally is a reducer that sums the numbers of each key.
func tally(_ context.Context, in io.Reader, out, _ io.Writer) error {
	s := bufio.NewScanner(in)
	key, sum, any := "", 0, false
	for s.Scan() {
		k, v, _ := strings.Cut(s.Text(), "\t")
		if any && k != key {
			fmt.Fprintf(out, "%s\t%d\n", key, sum)
			sum = 0
		}
		n := 0
		_, _ = fmt.Sscan(v, &n)
		key, sum, any = k, sum+n, true
	}
	fmt.Fprintf(out, "%s\t%d\n", key, sum)
	return s.Err()
}

// most prints the longest line. Among lines of equal length, it prints the greatest.
func most(_ context.Context, in io.Reader, out, _ io.Writer) error {
	s := bufio.NewScanner(in)
	best := ""
	for s.Scan() {
		if l := s.Text(); cmp.Or(len(l)-len(best), cmp.Compare(l, best)) > 0 {
			best = l
		}
	}
	fmt.Fprintln(out, best)
	return s.Err()
}

func keyOf(line []byte) []byte {
	k, _, _ := bytes.Cut(line, []byte("\t"))
	return k
}

func text(lines []string) string {
	if len(lines) == 0 {
		return ""
	}
	return strings.Join(lines, "\n") + "\n"
}

func key(l string) string   { k, _, _ := strings.Cut(l, "\t"); return k }
func value(l string) string { _, v, _ := strings.Cut(l, "\t"); return v }

// TestFormats runs jobs over CSV, JSON, binary records and whole files.
func TestFormats(t *testing.T) {
	in := map[string]string{
		"dir/u.csv": "id,name\r\n1,\"a, b\"\n2,\xff\n", "dir/v.csv": "id,name\n3,c\n", "dir/empty.csv": "",
		"dir/l.jsonl": "{\"u\":{\"id\":5},\"t\":\"x\"}\n{\"t\":null}\n", "dir/r": "b2a1c3a0", "dir/w1": "no end", "dir/w2": "x\n",
	}
	disk := files{}
	for name := range in {
		disk = append(disk, name)
	}
	slices.Sort(disk)
	for _, test := range []struct{ stages, want string }{
		{`[{name: s, in: {paths: [empty.csv, u.csv, v.csv], format: {csv: {header: true, columns: [name, id]}}}}]`, "a, b\t1\n\xff\t2\nc\t3\n"},
		{`[{name: s, in: {paths: v.csv, format: {csv: {header: true, to: json}}}}]`, "{\"id\":\"3\",\"name\":\"c\"}\n"},
		{`[{name: s, in: {paths: v.csv, format: csv}}]`, "id\tname\n3\tc\n"},
		{`[{name: a, in: [u.csv, v.csv]}, {name: s, from: a, steps: [{csv: {header: ` +
			`true}}, {csv: {header: [x, y], comma: "\t", columns: [y]}}]}]`, "a, b\n\xff\nc\n"},
		{`[{name: s, in: {paths: l.jsonl, format: {jsonl: {fields: [u.id, t], absent: none}}}}]`, "5\tx\nnone\tnone\n"},
		{`[{name: s, in: {paths: r, format: fixed 2}, sort: {length: 1, partitions: 2}}]`, "a1a0b2c3"},
		{`[{name: s, in: {paths: r, format: {fixed: 2}}, sort: {offset: 1, length: 1}}]`, "a0a1b2c3"},
		{`[{name: s, in: {paths: ["w?"], format: whole}, steps: [{map: "func:upper"}, index]}]`, "0\tNO END\n1\tX\n"},
	} {
		spec, err := parseOn("stages: "+test.stages, disk)
		if err != nil {
			t.Errorf("%s: %v", test.stages, err)
			continue
		}
		spec.Split = 5
		result, err := flowtest.Run(spec, in, funcs)
		if err != nil || result.Text != test.want {
			t.Errorf("%s\nlaid out as %s\ngave %q, %v\nnot  %q", test.stages, outline(spec), result.Text, err, test.want)
		}
	}
}
