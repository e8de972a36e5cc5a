package ops

import (
	"bytes"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/internal/core/task/record"
	"github.com/meshnode/meshnode/internal/testkit/needs"
)

// TestSortMatchesGNU sorts lines as a job does: keys, a shuffle, and values.
func TestSortMatchesGNU(t *testing.T) {
	needs.GNUSort(t)
	rapid.Check(t, func(t *rapid.T) {
		options := rapid.SampledFrom([][]string{
			nil, {"-r"}, {"-u"}, {"-n"}, {"-k2,2"}, {"-k2,2n", "-k1,1r"}, {"-t", "a", "-k2", "-k1,1"}, {"-f", "-s"}, {"-n", "-u"}, {"-k1,1", "-r"},
		}).Draw(t, "options")
		lines := framed(record.Lines, drawLines(t, "lines", false, func(t *rapid.T) string {
			return rapid.SampledFrom([]string{"1", "10", "-2 x", "02", "", "a b"}).Draw(t, "value")
		})...)
		cmd := exec.Command("sort", options...)
		cmd.Env = []string{"LC_ALL=C"}
		cmd.Stdin = strings.NewReader(lines)
		want, err := cmd.Output()
		if err != nil {
			t.Fatal(err)
		}
		bare := rapid.Bool().Draw(t, "bare")
		dividing := rapid.IntRange(0, countKeys(options)).Draw(t, "partition")
		all := parsed(t, record.Pairs, run(t, "keys", Keys{Options: options, Partition: dividing, Bare: bare}, task(lines)))
		for i, r := range all {
			if !bare && string(r.Value) != linesOf(lines)[i] {
				t.Fatalf("the value of line %d is %q", i, r.Value)
			}
		}
		slices.SortStableFunc(all, record.Compare)
		sorted := framed(record.Pairs, all...)
		if slices.Contains(options, "-u") {
			if dividing > 0 { // the pair's key is then only part of the sort key
				return
			}
			sorted = run(t, "distinct", `{"format": "pairs"}`, task(sorted))
		}
		if got := run(t, "values", Values{Bare: bare}, task(sorted)); got != string(want) {
			t.Fatalf("sort %q of %q: %q, want %q", options, lines, got, want)
		}
	})
}

func countKeys(options []string) int {
	n := 0
	for _, o := range options {
		if strings.HasPrefix(o, "-k") {
			n++
		}
	}
	return n
}

// TestSecondarySort groups by the first field and sorts each group by the second.
func TestSecondarySort(t *testing.T) {
	in := "b 2 x\na 10 y\nb 1 z\na 9 w\n"
	all := parsed(t, record.Pairs, run(t, "keys", `{"options": ["-k1,1", "-k2,2nr", "-s"], "partition": 1}`, task(in)))
	slices.SortStableFunc(all, record.Compare)
	var got []string
	for _, r := range all {
		got = append(got, string(r.Key)+":"+string(r.Value))
	}
	if want := []string{"a:a 10 y", "a:a 9 w", "b:b 2 x", "b:b 1 z"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestBareOmitsTheLine(t *testing.T) {
	in := strings.Repeat("a line of some words that is sorted whole\n", 100)
	if n := len(run(t, "keys", `{"bare": true}`, task(in))); n > len(in)+5*100 {
		t.Errorf("%d bytes for lines of %d", n, len(in))
	}
	if _, err := try("values", `{"bare": true}`, task(framed(record.Pairs, pair("k", "\x09")))); err == nil || !strings.Contains(err.Error(), "bare") {
		t.Errorf("a length beyond the key: %v", err)
	}
	if _, err := try("values", `{"bare": true}`, task(framed(record.Pairs, pair("k", "")))); err == nil {
		t.Error("a value without a length was accepted")
	}
}

func TestFixedRecords(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := Fixed{Size: rapid.IntRange(1, 20).Draw(t, "size")}
		f.Offset = rapid.IntRange(0, f.Size-1).Draw(t, "offset")
		f.Length = rapid.IntRange(1, f.Size-f.Offset).Draw(t, "length")
		data := rapid.SliceOfN(rapid.Byte(), 0, 200).Draw(t, "data")
		stream := string(data[:len(data)-len(data)%f.Size])
		out := run(t, "fixed", f, task(stream))
		for i, r := range parsed(t, record.Pairs, out) {
			one := stream[i*f.Size:][:f.Size]
			if string(r.Value) != one || string(r.Key) != one[f.Offset:][:f.Length] || len(r.Order) > 0 {
				t.Fatalf("record %d is %q, of %q", i, r, one)
			}
		}
		if got := run(t, "values", `{"raw": true}`, task(out)); got != stream {
			t.Fatalf("%q came back as %q", stream, got)
		}
	})
	if _, err := try("fixed", `{"size": 4, "length": 1}`, task("abcdef")); err == nil || !strings.Contains(err.Error(), "record 2: truncated to 2 bytes") {
		t.Errorf("%v", err)
	}
	if _, err := try("values", nil, task(framed(record.Pairs, pair("k", "a\nb")))); err == nil || !strings.Contains(err.Error(), "raw") {
		t.Errorf("a value with a newline: %v", err)
	}
}

// TestPick checks that the sample is a subset of the keys, and that its weights add up.
func TestPick(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f, name, all, stream := drawRecords(t, false)
		most := rapid.IntRange(1, 40).Draw(t, "max")
		out := parsed(t, f, run(t, "pick", fmt.Sprintf(`{"max": %d, "format": %q}`, most, name), task(stream)))
		left := map[string]int{}
		for _, r := range all {
			left[string(r.Key)]++
		}
		sum := 0
		for _, r := range out {
			if left[string(r.Key)]--; left[string(r.Key)] < 0 {
				t.Fatalf("%q was picked more often than it occurs", r.Key)
			}
			n, err := strconv.Atoi(string(r.Value))
			if err != nil {
				t.Fatal(err)
			}
			sum += n
		}
		if len(out) != min(most, len(all)) || sum != len(all) || !slices.IsSortedFunc(out, record.Compare) {
			t.Fatalf("%q represent %d of %d records", out, sum, len(all))
		}
	})
	t.Run("each is as likely", func(t *testing.T) {
		var in strings.Builder
		for i := range 100 {
			fmt.Fprintln(&in, i)
		}
		picked := map[string]int{}
		const rounds = 2000
		for i := range rounds {
			one := task(in.String())
			one.Index = i
			for _, r := range parsed(t, record.Lines, run(t, "pick", `{"max": 10}`, one)) {
				picked[string(r.Key)]++
			}
		}
		for i := range 100 {
			if n := picked[strconv.Itoa(i)]; n < 130 || n > 270 { // 200 expected, deviation 13.4
				t.Errorf("%d was picked %d times of %d", i, n, rounds)
			}
		}
	})
	t.Run("long keys", func(t *testing.T) {
		in := strings.Repeat(strings.Repeat("x", 100_000)+"\n", 50)
		one := task(in)
		one.Memory = 50 * (maxSplitter + keyCost)
		if out := run(t, "pick", `{"max": 50}`, one); len(out) > 50*(maxSplitter+10) {
			t.Errorf("%d bytes", len(out))
		}
		one = task(in)
		one.Memory = 10_000
		if _, err := try("pick", `{"max": 50}`, one); err == nil || !strings.Contains(err.Error(), "lower max") {
			t.Errorf("%v", err)
		}
	})
}

// TestSplitters checks that partitions are as even as the keys allow.
func TestSplitters(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		type one struct {
			key    string
			weight int
		}
		var all []one
		var records []record.Record
		total := 0
		for range rapid.IntRange(0, 40).Draw(t, "keys") {
			o := one{drawWord(t, "key"), rapid.IntRange(0, 10).Draw(t, "stands")}
			total += o.weight
			all = append(all, o)
			records = append(records, pair(o.key, strconv.Itoa(o.weight)))
		}
		partitions := rapid.IntRange(1, 8).Draw(t, "partitions")
		out := run(t, "splitters", fmt.Sprintf(`{"partitions": %d, "format": "pairs"}`, partitions), task(framed(record.Pairs, records...)))
		got, err := ReadSplitters(strings.NewReader(out))
		if err != nil || len(got) != partitions-1 {
			t.Fatalf("%q, %v", got, err)
		}
		if total == 0 {
			return
		}
		for i, s := range got {
			below, upTo := 0, 0
			for _, o := range all {
				if o.key < string(s) {
					below += o.weight
				}
				if o.key <= string(s) {
					upTo += o.weight
				}
			}
			if want := total * (i + 1); below*partitions > want || upTo*partitions <= want {
				t.Fatalf("splitter %d of %d, %q, has %d below it and %d up to it, of %d", i+1, partitions, s, below, upTo, total)
			}
		}
	})
	t.Run("a heavy key", func(t *testing.T) {
		got, err := ReadSplitters(strings.NewReader(run(t, "splitters", `{"partitions": 5}`, task("a\nb\t8\nc\n"))))
		if want := "b b b b"; err != nil || string(bytes.Join(got, []byte(" "))) != want {
			t.Errorf("%q, %v, want %q", got, err, want)
		}
	})
	t.Run("invalid input", func(t *testing.T) {
		for _, c := range []struct {
			in   string
			want string
		}{
			{framed(record.Pairs, pair("b", ""), pair("a", "")), "order"}, {framed(record.Pairs, pair("a", "v")), "does not come from"},
			{framed(record.Pairs, pair(strings.Repeat("x", 2000), "")), "does not come from"},
			{strings.Repeat("\x00\x00\x00", 4096), "does not come from"}, {"\x05", "length-prefixed"},
		} {
			if _, err := ReadSplitters(strings.NewReader(c.in)); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%.20q: %v, want %q", c.in, err, c.want)
			}
		}
		for _, in := range []string{"a\tx\n", "a\t-1\n", "a\t9999999999999999999\n"} {
			if _, err := try("splitters", `{"partitions": 2}`, task(in)); err == nil || !strings.Contains(err.Error(), "pick") {
				t.Errorf("%q: %v", in, err)
			}
		}
		small := task(strings.Repeat("a\n", 1000))
		small.Memory = 1000
		if _, err := try("splitters", `{"partitions": 2}`, small); err == nil || !strings.Contains(err.Error(), "memory") {
			t.Errorf("%v", err)
		}
	})
}
