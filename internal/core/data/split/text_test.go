package split

import (
	"bytes"
	"compress/gzip"
	"encoding/hex"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"

	"github.com/klauspost/compress/zstd"
	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
)

// tasks returns the content of each split of the inputs.
func (m *memory) tasks(t testing.TB, inputs []Source, cut Cut) []string {
	t.Helper()
	table, made, err := CutInputs(t.Context(), m, m, inputs, cut)
	ok(t, err)
	var out []string
	for i := range made.Count {
		split, err := FindSplit(t.Context(), m, table, i)
		ok(t, err)
		text, err := io.ReadAll(iotest.HalfReader(split.Open(t.Context(), m)))
		ok(t, err)
		out = append(out, string(text))
	}
	return out
}

func inUTF16(text string, big bool) string {
	out := []byte{0xff, 0xfe}
	if big {
		out = []byte{0xfe, 0xff}
	}
	for _, unit := range utf16.Encode([]rune(text)) {
		if big {
			out = append(out, byte(unit>>8), byte(unit))
		} else {
			out = append(out, byte(unit), byte(unit>>8))
		}
	}
	return string(out)
}

func gzipped(t testing.TB, members ...string) string {
	t.Helper()
	var out bytes.Buffer
	for _, text := range members {
		w := gzip.NewWriter(&out)
		_, err := io.WriteString(w, text)
		ok(t, err)
		ok(t, w.Close())
	}
	return out.String()
}

// TestTextEncodings checks that a text reads the same in every encoding, line-ending style and
// compression format, however it is cut.
func TestTextEncodings(t *testing.T) {
	const text = "name\tsum\nJosé\t1\n\nZoë 😀\t2\n"
	windows := strings.ReplaceAll(text, "\n", "\r\n")
	packer, err := zstd.NewWriter(nil)
	ok(t, err)
	squeezed, err := hex.DecodeString("425a6839314159265359281a8cd30000085ff48030400030000010001022038a004000004080280800400020002220c4d01a" +
		"64d0a069a19193119707934740a86cbbc1df2cbd67880128f8bb9229c2848140d46698") // by bzip2
	ok(t, err)
	for name, saved := range map[string]string{
		"plain.txt": text, "no last newline": strings.TrimSuffix(text, "\n"), "windows.txt": windows,
		"windows without the last end.txt": strings.TrimSuffix(windows, "\r\n"), "cut within the last end": strings.TrimSuffix(windows, "\n"),
		"marked.txt": "\xef\xbb\xbf" + text, "notepad": "\xef\xbb\xbf" + windows, "old macintosh": strings.ReplaceAll(text, "\n", "\r"),
		"utf-16.txt": inUTF16(windows, false), "utf-16be.csv": inUTF16(text, true),
		"a.gz": gzipped(t, text), "members.gz": gzipped(t, text[:10], text[10:]), "of windows.gz": gzipped(t, inUTF16(windows, false)),
		"b.zst": string(packer.EncodeAll([]byte(text), nil)), "c.bz2": string(squeezed), "not packed.gz": text,
	} {
		for _, size := range []int64{3, 17, 1 << 20} {
			m := newMemory()
			in := []Source{{Root: chunked(t, m, []byte(saved), 11), Name: name}}
			if got := strings.Join(m.tasks(t, in, Cut{Size: size, Text: true}), ""); got != text {
				t.Errorf("%s in splits of %d: %q", name, size, got)
			}
		}
	}
}

// TestBinaryFilesAreUnchanged checks that a binary file is returned byte for byte in a split of its
// own, even between text files or if it exceeds the split size.
func TestBinaryFilesAreUnchanged(t *testing.T) {
	png := "\x89PNG\r\n\x1a\n\x00\x00\x00\rIHDR" + strings.Repeat("\r\n\x00", 50)
	for name, data := range map[string]string{
		"image": png, "pdf": "%PDF-1.7\r\n1 0 obj\r\n", "archive.tar.gz": gzipped(t, png), "noise": "\xff\x01\r\n\x9c\x02",
	} {
		m := newMemory()
		want := data
		if strings.HasSuffix(name, ".gz") {
			want = png
		}
		in := []Source{
			{Root: m.add(t, []byte("a\r\n")), Name: "a"}, {Root: chunked(t, m, []byte(data), 7), Name: name}, {Root: m.add(t, []byte("b")), Name: "b"},
		}
		for _, size := range []int64{20, 1 << 20} {
			if got := m.tasks(t, in, Cut{Size: size, Text: true}); len(got) != 3 || got[0] != "a\n" || got[1] != want || got[2] != "b\n" {
				t.Errorf("%s in splits of %d: %q", name, size, got)
			}
		}
	}
	latin := "caf\xe9\x1b[0m\nna\xefve\n"
	m := newMemory()
	if got := m.tasks(t, sources(m.add(t, []byte(latin)), m.add(t, []byte("x\n"))), Cut{Text: true}); len(got) != 1 || got[0] != latin+"x\n" {
		t.Errorf("Latin-1 with colours: %q", got)
	}
}

func TestEachSplitHasARecord(t *testing.T) {
	text := strings.Repeat("line 7\n", 19) + "last"
	m := newMemory()
	in := sources(chunked(t, m, []byte(text), 9))
	for size, want := range map[int64]int{1: 20, 7: 20, 14: 10, 1 << 20: 1} {
		if got := m.tasks(t, in, Cut{Size: size}); len(got) != want || strings.Join(got, "") != text+"\n" {
			t.Errorf("splits of %d: %q", size, got)
		}
	}
}

func TestRowsOfCSVStayWhole(t *testing.T) {
	rows := []string{"id,text\r\n", "1,\"two\r\nlines, \"\"so\"\"\nto say\"\r\n", "2,5\" pipe\r\n", "3,\"\"\r\n", "4,\"\n\n\n\"\r\n", "5,end\r\n"}
	m := newMemory()
	in := []Source{{Root: chunked(t, m, []byte("\xef\xbb\xbf"+strings.Join(rows, "")), 5), Name: "t.csv"}}
	for size := int64(1); size < 90; size++ {
		left := strings.ReplaceAll(strings.Join(rows, ""), "\r\n", "\n")
		next := 0
		for _, got := range m.tasks(t, in, Cut{Size: size, Text: true}) {
			for begun := got; begun != ""; next++ {
				row := strings.ReplaceAll(rows[next], "\r\n", "\n")
				if !strings.HasPrefix(begun, row) {
					t.Fatalf("splits of %d: %q does not begin with row %d", size, begun, next)
				}
				begun = begun[len(row):]
			}
			left = strings.TrimPrefix(left, got)
		}
		if left != "" {
			t.Fatalf("splits of %d lack %q", size, left)
		}
	}
	// An unclosed quote is an ordinary character.
	in = []Source{{Root: m.add(t, []byte("a,\"b\n"+strings.Repeat("c,d\n", 9))), Name: "t.csv"}}
	if got := m.tasks(t, in, Cut{Size: 4, Text: true}); len(got) != 10 {
		t.Errorf("an open quote: %q", got)
	}
}

// TestUnclosedQuote cuts a CSV file whose last quote is never closed. The rows that were cut before
// this was discovered must not be read twice.
func TestUnclosedQuote(t *testing.T) {
	const text = "one\n\"two\nthree\nfour\nfive\"\nsix\n\"seven\neight\nnine\nten\neleven\n"
	for size := range int64(len(text)) {
		m := newMemory()
		in := []Source{{Root: chunked(t, m, []byte(text), 7), Name: "x.csv"}}
		if got := strings.Join(m.tasks(t, in, Cut{Size: size + 1, Text: true}), ""); got != text {
			t.Errorf("cut at %d bytes: %q", size+1, got)
		}
	}
}

func TestTextCutAnywhere(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		parts := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "\r", "\n", "\r\n", "é", "\xe9", ",", "\"", "bcdef"}), 0, 40).Draw(r, "parts")
		text := "\n" + strings.Join(parts, "") // so that a lone CR does not end a line
		m := newMemory()
		in := []Source{{
			Root: chunked(t, m, []byte(text), rapid.IntRange(1, 20).Draw(r, "chunk")), Name: rapid.SampledFrom([]string{"x", "x.csv"}).Draw(r, "name"),
		}}
		got := strings.Join(m.tasks(t, in, Cut{Size: rapid.Int64Range(1, 50).Draw(r, "size"), Text: true}), "")
		want := strings.ReplaceAll(text, "\r\n", "\n")
		if !strings.HasSuffix(want, "\n") {
			want = strings.TrimSuffix(want, "\r") + "\n"
		}
		if got != want {
			r.Fatalf("%q, not %q", got, want)
		}
	})
}

func TestSplitsOfOtherVersionsAreRefused(t *testing.T) {
	m := newMemory()
	page, _, err := dag.PutDoc(t.Context(), m,
		protocol.SplitPage{Splits: [][]protocol.Range{{{File: m.add(t, []byte("a")), Length: 1, Size: 1, Pack: protocol.Bzip2 + 1}}}})
	ok(t, err)
	table, _, err := dag.PutDoc(t.Context(), m, protocol.SplitTable{Count: 1, Pages: []protocol.CID{page}})
	ok(t, err)
	if _, err := FindSplit(t.Context(), m, table, 0); err == nil {
		t.Error("an unknown compression format was accepted")
	}
}
