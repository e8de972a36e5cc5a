package ops

import (
	"encoding/json"
	"fmt"
	"io"
	"math/big"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/internal/core/task/decimal"
	"github.com/meshnode/meshnode/internal/core/task/record"
)

// groups returns the sorted keys and the values of each key.
func groups(all []record.Record) (keys []string, of map[string][]string) {
	of = map[string][]string{}
	for _, r := range all {
		if _, ok := of[string(r.Key)]; !ok {
			keys = append(keys, string(r.Key))
		}
		of[string(r.Key)] = append(of[string(r.Key)], string(r.Value))
	}
	slices.Sort(keys)
	return keys, of
}

func TestSumOfIntegers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all := drawLines(t, "lines", true, func(t *rapid.T) string {
			if rapid.Bool().Draw(t, "small") {
				return strconv.Itoa(rapid.IntRange(-5, 5).Draw(t, "number"))
			}
			return rapid.StringMatching(`[-+]?(92233720368547758(06|07|08|09)|[0-9]{1,40})`).Draw(t, "number")
		})
		keys, of := groups(all)
		var want strings.Builder
		for _, k := range keys {
			total := new(big.Int)
			for _, v := range of[k] {
				n, _ := new(big.Int).SetString(v, 10)
				total.Add(total, n)
			}
			fmt.Fprintf(&want, "%s\t%s\n", k, total)
		}
		got := run(t, "sum", nil, task(framed(record.Lines, all...)))
		if got != want.String() {
			t.Fatalf("%q, want %q", got, want.String())
		}
		if again := run(t, "sum", nil, task(got)); again != got {
			t.Fatalf("the sum of sums is %q, and not %q", again, got)
		}
	})
}

func TestSumOfFractions(t *testing.T) {
	for _, c := range []struct{ values, want string }{
		{"1.5 1.5", "3"}, {"0.1 0.2", "0.3"}, {"1e3 1", "1001"}, {"1e21 1", "1000000000000000000001"},
		{".5 5. -1", "4.5"}, {"9007199254740993 0.0", "9007199254740993"},
		{"1E2 +1", "101"}, {"-0.0", "0"}, {"1000000.5 0.5", "1000001"}, {"0.0000001 0", "0.0000001"},
		{"-0.05 0.01", "-0.04"}, {"10.50 9.50", "20"}, {"0.1 -0.10", "0"}, {"1e-999 2", "2"}, {"1.5e-3 0.1234567890123456789012", "0.1249567890123456789012"},
		{strings.Repeat("9.99999999999999999 ", 10) + "0", "99.9999999999999999"},
	} {
		if got := run(t, "sum", nil, task("k\t"+strings.ReplaceAll(c.values, " ", "\nk\t")+"\n")); got != "k\t"+c.want+"\n" {
			t.Errorf("%s: %q, want %q", c.values, got, c.want)
		}
	}
	for _, bad := range []string{"", "\tx", "\t1 ", "\t0x10", "\tinf", "\tnan", "\t1_000", "\t1e", "\t.",
		"\t1e400", "\t--1", "\t" + strings.Repeat("1", decimal.MaxDigits+1)} {
		if out, err := try("sum", nil, task("a\t1\nb"+bad+"\n")); err == nil || !strings.Contains(err.Error(), "record 2") {
			t.Errorf("%.20q: %q, %v", bad, out, err)
		}
	}
}

func TestGroup(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all := drawLines(t, "lines", true, wordValue)
		stream := framed(record.Lines, all...)
		keys, of := groups(all)

		var want strings.Builder
		for _, k := range keys {
			fmt.Fprintf(&want, "%s\t%s\n", k, strings.Join(of[k], "||"))
		}
		if got := run(t, "group", `{"separator": "||"}`, task(stream)); got != want.String() {
			t.Fatalf("%q, want %q", got, want.String())
		}
		lossy := parsed(t, record.Lines, run(t, "group", `{"lossy": true}`, task(stream)))
		if len(lossy) != len(keys) {
			t.Fatalf("%d lines of %d keys", len(lossy), len(keys))
		}
		whole := true
		for i, r := range lossy {
			var values []string
			if err := json.Unmarshal(r.Value, &values); err != nil || string(r.Key) != keys[i] || len(values) != len(of[keys[i]]) {
				t.Fatalf("%q: %v", r, err)
			}
			for j, v := range values {
				given := of[keys[i]][j]
				whole = whole && strings.ToValidUTF8(given, "") == given
				if v != string([]rune(given)) { // this conversion replaces invalid bytes as JSON does
					t.Fatalf("%q became %q", given, v)
				}
			}
		}
		if out, err := try("group", nil, task(stream)); (err == nil) != whole {
			t.Fatalf("%q gave %q, %v", stream, out, err)
		}
	})
	t.Run("one giant key", func(t *testing.T) {
		in := io.LimitReader(&endless{text: "k\t" + strings.Repeat("v", 1<<20) + "\n"}, 100<<20)
		_, err := try("group", nil, Task{Streams: []io.Reader{in}})
		if err == nil || !strings.Contains(err.Error(), `key "k"`) || !strings.Contains(err.Error(), "64 MiB") {
			t.Errorf("%v", err)
		}
	})
}

// joined computes the expected join with nested loops.
func joined(how, absent string, sides [][]record.Record) string {
	var all []string
	for _, side := range sides {
		keys, _ := groups(side)
		all = append(all, keys...)
	}
	slices.Sort(all)
	var b strings.Builder
	for _, key := range slices.Compact(all) {
		rows, complete := []string{key}, true
		for i, side := range sides {
			_, of := groups(side)
			values := of[key]
			if values == nil {
				complete = complete && (how == outer || how == left && i == 1 || how == right && i == 0)
				values = []string{absent}
			}
			var next []string
			for _, row := range rows {
				for _, v := range values {
					next = append(next, row+"\t"+v)
				}
			}
			rows = next
		}
		if complete {
			b.WriteString(strings.Join(rows, "\n") + "\n")
		}
	}
	return b.String()
}

// TestJoin compares join with nested loops, with and without spilling.
func TestJoin(t *testing.T) {
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		how := rapid.SampledFrom([]string{inner, left, right, outer}).Draw(t, "how")
		n := 2
		if how == inner {
			n = rapid.IntRange(2, 4).Draw(t, "streams")
		}
		given := Task{Dir: dir, Memory: rapid.SampledFrom([]int64{1, 40, 1 << 20}).Draw(t, "memory")}
		var sides [][]record.Record
		for range n {
			side := drawLines(t, "side", true, wordValue)
			if n > 2 {
				side = side[:min(8, len(side))] // the output is a cross product
			}
			sides = append(sides, side)
			given.Streams = append(given.Streams, strings.NewReader(framed(record.Lines, side...)))
		}
		absent := rapid.SampledFrom([]string{"", "NULL", "a\tb"}).Draw(t, "absent")
		got := run(t, "join", Join{How: how, Absent: absent}, given)
		if want := joined(how, absent, sides); got != want {
			t.Fatalf("%s: %q, want %q", how, got, want)
		}
	})
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("scratch is left: %v, %v", left, err)
	}
}

// TestJoinOfGiantKey joins a key whose values exceed the memory budget on both sides.
func TestJoinOfGiantKey(t *testing.T) {
	value := strings.Repeat("v", 1000)
	in := strings.Repeat("k\t"+value+"\n", 200) + "l\tlast\n"
	given := task(in, in)
	given.Dir, given.Memory = t.TempDir(), 10_000
	var log strings.Builder
	rows := &counter{}
	if err := Run(t.Context(), "join", nil, given, rows, &log); err != nil {
		t.Fatal(err)
	}
	if want := int64(200*200*(2+2*1001) + len("l\tlast\tlast\n")); rows.n != want {
		t.Errorf("%d bytes, want %d", rows.n, want)
	}
	if !strings.Contains(log.String(), "scratch") {
		t.Errorf("the log %q does not mention scratch", &log)
	}
	for _, c := range []struct {
		args string
		n    int
		want string
	}{{"{}", 1, "two streams or more"}, {`{"how": "left"}`, 3, "only inner"}} {
		if _, err := try("join", c.args, task(slices.Repeat([]string{""}, c.n)...)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v, want %q", err, c.want)
		}
	}
	given = task(in, in)
	given.Dir, given.Memory = os.DevNull, 10_000
	if err := Run(t.Context(), "join", nil, given, io.Discard, io.Discard); err == nil || !strings.Contains(err.Error(), "scratch") {
		t.Errorf("%v", err)
	}
}

type counter struct{ n int64 }

func (c *counter) Write(p []byte) (int, error) {
	c.n += int64(len(p))
	return len(p), nil
}

// TestLookup checks that a lookup is a join whose left side need not be sorted.
func TestLookup(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		how := rapid.SampledFrom([]string{inner, left}).Draw(t, "how")
		rows, lines := drawLines(t, "table", false, wordValue), drawLines(t, "lines", false, wordValue)
		_, of := groups(rows)
		var want strings.Builder
		for _, l := range lines {
			values := of[string(l.Key)]
			if values == nil && how == left {
				values = []string{"-"}
			}
			for _, v := range values {
				fmt.Fprintf(&want, "%s\t%s\t%s\n", l.Key, l.Value, v)
			}
		}
		got := run(t, "lookup", Lookup{How: how, Absent: "-"}, task(framed(record.Lines, lines...)).beside(framed(record.Lines, rows...)))
		if got != want.String() {
			t.Fatalf("%q, want %q", got, want.String())
		}
	})
	large := task("k\n").beside(strings.Repeat("k\tvalue\n", 1000))
	large.Memory = 10_000
	if _, err := try("lookup", nil, large); err == nil || !strings.Contains(err.Error(), "use join") {
		t.Errorf("%v", err)
	}
}
