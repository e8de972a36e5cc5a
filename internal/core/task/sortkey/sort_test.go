package sortkey

import (
	"bytes"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/internal/testkit/needs"
	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
)

// gnuSort sorts lines with GNU sort and LC_ALL=C.
func gnuSort(t *rapid.T, options []string, lines []string) []string {
	cmd := exec.Command("sort", options...)
	cmd.Env = []string{"LC_ALL=C"}
	cmd.Stdin = strings.NewReader(joined(lines))
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		t.Fatalf("sort %q: %v: %s", options, err, &errs)
	}
	return split(out.String())
}

func joined(lines []string) string {
	var b strings.Builder
	for _, l := range lines {
		b.WriteString(l + "\n")
	}
	return b.String()
}

func split(text string) []string {
	if text == "" {
		return nil
	}
	return strings.Split(strings.TrimSuffix(text, "\n"), "\n")
}

// ourSort sorts lines by their keys, as the shuffle does.
func ourSort(k *Keys, lines []string) []string {
	type keyed struct {
		key  []byte
		line string
	}
	all := make([]keyed, len(lines))
	for i, l := range lines {
		all[i] = keyed{k.Key([]byte(l)), l}
	}
	slices.SortStableFunc(all, func(a, b keyed) int { return bytes.Compare(a.key, b.key) })
	var out []string
	for i, a := range all {
		if k.Unique() && i > 0 && bytes.Equal(a.key, all[i-1].key) {
			continue
		}
		out = append(out, a.line)
	}
	return out
}

var (
	// A small alphabet makes lines share keys. It has every character that is special to sort,
	// except 0x80: where char is signed, sort -n of coreutils 9.1 mistakes that for a thousands
	// separator.
	character = rapid.SampledFrom([]string{
		"0", "0", "1", "2", "9", "10", "-", "+", ".", ",", " ", " ", "\t", "a", "A", "b", "Z", "e", "x", "_", "~",
		"\x00", "\x01", "\x02", "\x7f", "\x81", "\xc3\xa4", "\xff", "\xfe",
	})
	// Input for -g. NaN is left out, because coreutils 9.1 does not treat two NaNs as equal.
	anyNotation = rapid.SampledFrom([]string{
		"0", "1", "7", "25", "-1", "+2", "-0", "0.1", ".5", "5.", "-.5", "1e2", "1E+2", "1e-2", "1e", "2e400", "1e4932", "1.2e4932", "1e5000",
		"-1e5000", "1e-4950", "1e-4951", "1.8e-4951", "1.9e-4951", "1e-4940", "-1e-5000", "1e99999999999999999999", "inf", "-Inf", "infinity",
		"0x", "0x1", "0xfp-2", "-0x.8p1", "0x1p-16445", "0x1p-16446", "0x1.8p-16446", "0x1p16383", "0x1p16384", "0xffffffffffffffffp0",
		"0xffffffffffffffff8p-4", "0xffffffffffffffff7p-4", "0x10000000000000000", "18446744073709551615",
		"18446744073709551616", "18446744073709551616.5", "36893488147419103233",
		"36893488147419103231", "9223372036854775807.49999999999999999999", "9223372036854775807.5", "x", "", "e1", ".", "-", "--1", "+-1", " 3", "\v4",
		"0." + strings.Repeat("0", 5000) + "1e5000", strings.Repeat("1234567890", 1500),
		strings.Repeat("1234567890", 1500) + "e-15000", "1" + strings.Repeat("0", 13000) + "1e-13000",
	})
)

func drawLines(t *rapid.T, word *rapid.Generator[string]) []string {
	line := rapid.Custom(func(t *rapid.T) string {
		return strings.Join(rapid.SliceOfN(word, 0, 12).Draw(t, "words"), "")
	})
	return rapid.SliceOfN(line, 0, 40).Draw(t, "lines")
}

func drawKey(t *rapid.T, modifiers []string) string {
	end := func(least int) string {
		s := fmt.Sprint(rapid.IntRange(1, 4).Draw(t, "field"))
		if rapid.Bool().Draw(t, "bytes") {
			s += fmt.Sprintf(".%d", rapid.IntRange(least, 4).Draw(t, "byte"))
		}
		if rapid.Bool().Draw(t, "blanks") {
			s += "b"
		}
		return s
	}
	key := end(1) + rapid.SampledFrom(modifiers).Draw(t, "modifiers")
	if rapid.Bool().Draw(t, "ends") {
		key += "," + end(0)
	}
	if rapid.Bool().Draw(t, "late") && key[len(key)-1] != 'b' {
		key += "r"
	}
	return key
}

func drawOptions(t *rapid.T, modifiers []string) []string {
	var options []string
	for range rapid.IntRange(0, 3).Draw(t, "keys") {
		options = append(options, "-k", drawKey(t, modifiers))
	}
	if m := rapid.SampledFrom(modifiers).Draw(t, "global"); m != "" {
		options = append(options, "-"+m)
	}
	for _, o := range []string{"-b", "-r", "-u", "-s"} {
		if rapid.IntRange(0, 3).Draw(t, o) == 0 {
			options = append(options, o)
		}
	}
	if rapid.Bool().Draw(t, "separated") {
		options = append(options, "-t"+rapid.SampledFrom([]string{",", " ", "\t", "1", "a", `\0`}).Draw(t, "separator"))
	}
	return options
}

// TestMatchesGNUSort compares arbitrary options and lines with GNU sort.
func TestMatchesGNUSort(t *testing.T) {
	needs.GNUSort(t)
	modifiers := []string{"", "", "n", "n", "r", "nr", "f", "d", "i", "fd", "dir", "fr", "nf", "h", "hr"}
	rapid.Check(t, func(t *rapid.T) {
		compareSorts(t, drawOptions(t, modifiers), drawLines(t, character))
	})
}

func TestHumanAndVersionOrdersMatchGNU(t *testing.T) {
	needs.GNUSort(t)
	// The suffixes R and Q are left out, because coreutils added them in version 9.2.
	word := rapid.SampledFrom([]string{
		"0", "00", "1", "2", "10", "1.5", "-", ".", ".", " ", ",", "k", "K", "M", "m", "G", "Y", "~", "a", ".gz", "_", "\xff",
	})
	rapid.Check(t, func(t *rapid.T) {
		line := rapid.Map(rapid.SliceOfN(word, 0, 5), func(words []string) string { return strings.Join(words, "") })
		options := drawOptions(t, []string{"h", "hr", "hf", "V", "V", "Vr", "Vf", "Vd", "Vi"})
		compareSorts(t, options, rapid.SliceOfN(line, 20, 60).Draw(t, "lines"))
	})
}

func compareSorts(t *rapid.T, options, lines []string) {
	k, err := Parse(options)
	if err != nil {
		t.Fatalf("%q: %v", options, err)
	}
	want, got := gnuSort(t, options, lines), ourSort(k, lines)
	if !slices.Equal(got, want) {
		t.Fatalf("sort %q of\n%.200q gave\n%.200q, want\n%.200q", options, lines, got, want)
	}
	compareSplit(t, k, lines)
}

// compareSplit checks that a split key compares like the whole key, and that EndsInLine is
// accurate.
func compareSplit(t *rapid.T, k *Keys, lines []string) {
	n := rapid.IntRange(0, k.Len()).Draw(t, "split")
	for _, a := range lines {
		key, order := k.Split(n, nil, nil, []byte(a))
		if whole := k.Key([]byte(a)); k.EndsInLine() && (!bytes.HasSuffix(order, []byte(a)) || !bytes.HasSuffix(whole, []byte(a))) {
			t.Fatalf("neither %q nor %q ends in %q", order, whole, a)
		}
		for _, b := range lines {
			key2, order2 := k.Split(n, nil, nil, []byte(b))
			c := bytes.Compare(key, key2)
			if c == 0 {
				c = bytes.Compare(order, order2)
			}
			if want := bytes.Compare(k.Key([]byte(a)), k.Key([]byte(b))); c != want {
				t.Fatalf("%q and %q compare as %d when split after component %d, but as %d when whole", a, b, c, n, want)
			}
		}
	}
}

// TestSpellings checks that equivalent spellings of options give the same keys.
func TestSpellings(t *testing.T) {
	line := []byte("b,-2,c\x00")
	for _, same := range [][][]string{
		{{"-k2,2nr", "-t,"}, {"-k", "2,2nr", "-t", ","}, {"--key=2,2nr", "--field-separator=,"},
			{"--key", "2,2nr", "--field-separator", ","}, {"-t,", "-t", ",", "-k2n,2r"}},
		{{"-nrk2", "-t,"}, {"-n", "-r", "-k2", "-t,"}, {"--numeric-sort", "--reverse", "-t,", "-k2"}},
		{{"-bdfisu"}, {"--ignore-leading-blanks", "--dictionary-order", "--ignore-case", "--ignore-nonprinting", "--stable", "--unique"}},
		{{"-k1,99999999999999999999.99999999999999999999"}, {"-k1"}},
		{{"-g"}, {"--general-numeric-sort"}},
		{nil, {"-s"}},
	} {
		want, err := Parse(same[0])
		if err != nil {
			t.Fatal(err)
		}
		for _, options := range same[1:] {
			k, err := Parse(options)
			if err != nil || !bytes.Equal(k.Key(line), want.Key(line)) || k.Unique() != want.Unique() {
				t.Errorf("%q is not %q: %v", options, same[0], err)
			}
		}
	}
	hadoop, err := Parse(Hadoop("-k1,1 -k2,2nr", ""))
	if err != nil || hadoop.Len() != 2 {
		t.Fatal(err)
	}
	plain, err := Parse([]string{"-t", "\t", "-k", "1,1", "-k", "2,2nr"})
	if l := []byte("a b\t12\tx"); err != nil || !bytes.Equal(hadoop.Key(l), plain.Key(l)) {
		t.Errorf("%q and %q, %v", hadoop.Key(l), plain.Key(l), err)
	}
	if l := []byte("any\x00line"); err != nil || !bytes.Equal((&Keys{separator: blanks}).Key(l), l) {
		t.Errorf("without options, the key should be the line")
	}
}

func TestBadOptions(t *testing.T) {
	for _, c := range []struct{ options, want string }{
		{"-M", "-M is not supported"}, {"-hn", "two orders"}, {"-k1Vg", "two orders"}, {"-R", "-R"},
		{"-z", "newline"}, {"-c", "does not affect how lines compare"},
		{"-m", "-m"}, {"-o x", "-o"}, {"--merge", "--merge"}, {"--parallel=2", "--parallel"}, {"--sort=month", "use -n, -g"},
		{"-x", "-x is not a sort option"}, {"--key", "requires an argument"}, {"-k", "requires an argument"},
		{"--numeric", "--numeric"}, {"--reverse=1", "takes no argument"}, {"file", "files are not named"},
		{"--", "not a sort option"}, {"-", "not a sort option"},
		{"-t ab", "2 bytes"}, {"-t, -t;", "two separators"}, {"-n -d", "two orders"}, {"-k1ng", "two orders"}, {"-k1n,1i", "two orders"},
		{"-k0", "field 0"}, {"-k1.0", "byte 0"}, {"-k1,0", "field 0"}, {"-k1,", "no field number"}, {"-k,2", "no field number"}, {"-k1.", "after the dot"},
		{"-k1,1.", "after the dot"}, {"-k1,1x", `option 'x'`}, {"-k1.2.3", `option '.'`}, {"-k1,1M", "option M"},
		{"-k1 1", "not a sort option"}, {"-k-1", "no field number"},
	} {
		_, err := Parse(strings.Fields(c.options))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("sort %s: %v, want %q", c.options, err, c.want)
		}
	}
	if _, err := Parse([]string{"-t", ""}); err == nil {
		t.Error("an empty separator was accepted")
	}
}

// TestNaN pins what POSIX leaves open: NaNs are equal, and sort after non-numbers and before -inf.
func TestNaN(t *testing.T) {
	k, err := Parse([]string{"-g", "-s"})
	if err != nil {
		t.Fatal(err)
	}
	lines := []string{"-inf", "nan", "x", "-NaN(5)", "", "-1"}
	if got := ourSort(k, lines); !slices.Equal(got, []string{"x", "", "nan", "-NaN(5)", "-inf", "-1"}) {
		t.Errorf("%q", got)
	}
}

func TestFixed(t *testing.T) {
	f := Fixed{Size: 100, Offset: 0, Length: 10}
	if err := f.Check(); err != nil {
		t.Fatal(err)
	}
	if key := (Fixed{Size: 6, Offset: 2, Length: 3}).Key([]byte("abcdef")); string(key) != "cde" {
		t.Errorf("%q", key)
	}
	for _, bad := range []Fixed{{}, {Size: 10, Offset: 10, Length: 1}, {Size: 10, Offset: 5, Length: 6},
		{Size: 10}, {Size: 10, Offset: -1, Length: 1}, {Size: MaxSize + 1, Length: 1}} {
		if bad.Check() == nil {
			t.Errorf("%+v was accepted", bad)
		}
	}
}

// FuzzParse checks that no options or line cause a panic.
func FuzzParse(f *testing.F) {
	f.Add("-k2,2nr -t, -u", []byte("a,1.5,x"))
	f.Add("-k1.2b,3.4g -f", []byte(" 0x1p-3 nan"))
	f.Fuzz(func(t *testing.T, options string, line []byte) {
		k, err := Parse(strings.Fields(options))
		if err != nil {
			return
		}
		key, order := k.Split(k.Len(), nil, nil, line)
		if len(k.Key(line)) < len(order) {
			t.Fatalf("%q and %q of %q", key, order, line)
		}
	})
}

func BenchmarkAppend(b *testing.B) {
	line := []byte("the quick\tbrown 12345.678 fox 1.5e3 jumps over the lazy dog")
	for _, options := range []string{"", "-k1,1", "-k3,3n", "-k5,5g", "-k2,2f -k3,3nr"} {
		b.Run("sort "+options, func(b *testing.B) {
			k, err := Parse(strings.Fields(options))
			if err != nil {
				b.Fatal(err)
			}
			b.SetBytes(int64(len(line)))
			b.ReportAllocs()
			var key []byte
			for b.Loop() {
				key = k.Append(key[:0], line)
			}
		})
	}
}
