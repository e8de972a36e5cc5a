package split

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/klauspost/compress/zstd"
	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
)

// records returns the concatenated content of all splits.
func (m *memory) records(t testing.TB, table protocol.CID, count int) []byte {
	t.Helper()
	var out bytes.Buffer
	for i := range count {
		split, err := FindSplit(t.Context(), m, table, i)
		ok(t, err)
		_, err = io.Copy(&out, split.Open(t.Context(), m))
		ok(t, err)
	}
	return out.Bytes()
}

func sources(roots ...protocol.CID) []Source {
	var out []Source
	for _, root := range roots {
		out = append(out, Source{Root: root})
	}
	return out
}

// record draws a line without its terminator: empty, short, long, or with CR or NUL.
func record(r *rapid.T) string {
	letters := rapid.SampledFrom([]string{"a", "bc", "\r", "\x00", "\t", "é"})
	text := strings.Join(rapid.SliceOfN(letters, 0, 8).Draw(r, "letters"), "")
	if rapid.IntRange(0, 9).Draw(r, "long") == 0 {
		text = strings.Repeat("x"+text, 40)
	}
	return text
}

func TestSplitsGiveEveryRecordOnce(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		m := newMemory()
		var inputs []protocol.CID
		var want []byte
		for range rapid.IntRange(0, 5).Draw(r, "files") {
			lines := rapid.SliceOfN(rapid.Custom(record), 0, 12).Draw(r, "lines")
			text := strings.Join(lines, "\n")
			if rapid.Bool().Draw(r, "newline at the end") && text != "" {
				text += "\n"
			}
			inputs = append(inputs, chunked(t, m, []byte(text), rapid.IntRange(1, 50).Draw(r, "chunk")))
			want = append(want, text...)
			if text != "" && !strings.HasSuffix(text, "\n") {
				want = append(want, '\n')
			}
		}
		size := rapid.Int64Range(1, 200).Draw(r, "split")
		table, doc, err := CutInputs(t.Context(), m, m, sources(inputs...), Cut{Size: size})
		ok(t, err)
		if got := m.records(t, table, doc.Count); !bytes.Equal(got, want) {
			r.Fatalf("got %q, want %q", got, want)
		}
	})
}

func TestSplitReaderIsAReader(t *testing.T) {
	m := newMemory()
	text := []byte("one\ntwo\n\nthree without end")
	c := chunked(t, m, text, 3)
	r := Split{Ranges: []protocol.Range{{File: c, Length: int64(len(text)), Size: int64(len(text))}}}.Open(t.Context(), m)
	ok(t, iotest.TestReader(r, append(text, '\n')))
}

func TestPlanPacksAndCuts(t *testing.T) {
	m := newMemory()
	files := map[string][]byte{"big": bytes.Repeat([]byte("123456789\n"), 25), "empty": nil}
	for i := range 600 {
		files[fmt.Sprintf("small-%04d", i)] = []byte{byte(i), byte(i >> 8), '\n'}
	}
	root := m.directory(t, files)
	table, doc, err := CutInputs(t.Context(), m, m, sources(root), Cut{Size: 100})
	ok(t, err)
	equal(t, "bytes", doc.Bytes, 250+600*3)
	first, err := FindSplit(t.Context(), m, table, 0)
	ok(t, err)
	equal(t, "ranges of the first", len(first.Ranges), 1)
	third, err := FindSplit(t.Context(), m, table, 2)
	ok(t, err)
	equal(t, "the rest of the big file", third.Ranges[0].Length, 50)
	equal(t, "packed with small ones", len(third.Ranges), 17) // 50 + 16*3 bytes
	again, _, err := CutInputs(t.Context(), m, m, sources(root), Cut{Size: 100})
	ok(t, err)
	equal(t, "planned again", again, table)

	table, doc, err = CutInputs(t.Context(), m, m, sources(root), Cut{Size: 1 << 20})
	ok(t, err)
	equal(t, "splits, by their number of ranges", doc.Count, 3)
	first, err = FindSplit(t.Context(), m, table, 0)
	ok(t, err)
	equal(t, "ranges of the first", len(first.Ranges), rangesPerSplit)
}

func TestPlanMergesAShortTail(t *testing.T) {
	m := newMemory()
	for length, want := range map[int]int{200: 2, 210: 2, 211: 3, 10: 1, 105: 1} {
		file := m.add(t, bytes.Repeat([]byte("line\n"), length)[:length])
		_, table, err := CutInputs(t.Context(), m, m, sources(file), Cut{Size: 100})
		ok(t, err)
		if table.Count != want {
			t.Errorf("a file of %d bytes makes %d splits of 100, want %d", length, table.Count, want)
		}
	}
}

func TestPlanOfNothingIsOneEmptySplit(t *testing.T) {
	m := newMemory()
	for _, inputs := range [][]protocol.CID{nil, {m.add(t, nil)}, {m.directory(t, map[string][]byte{"a": nil})}} {
		table, doc, err := CutInputs(t.Context(), m, m, sources(inputs...), Cut{Size: 10})
		ok(t, err)
		equal(t, "splits", doc.Count, 1)
		split, err := FindSplit(t.Context(), m, table, 0)
		ok(t, err)
		equal(t, "ranges", len(split.Ranges), 0)
	}
}

func TestPlanRefusesTooManySplits(t *testing.T) {
	m := newMemory()
	c := m.add(t, bytes.Repeat([]byte("\n"), protocol.MaxTasks+1))
	_, _, err := CutInputs(t.Context(), m, m, sources(c), Cut{Size: 1})
	if err == nil || !strings.Contains(err.Error(), "131073 splits") || !strings.Contains(err.Error(), "--split") {
		t.Fatalf("got %v", err)
	}
	small := m.directory(t, map[string][]byte{"a": bytes.Repeat([]byte("\n"), protocol.MaxTasks-1), "b": {1}, "c": {1}})
	if _, _, err := CutInputs(t.Context(), m, m, sources(small), Cut{Size: 1}); err == nil {
		t.Fatal("planned one split too many")
	}
	most := m.directory(t, map[string][]byte{"a": bytes.Repeat([]byte("\n"), protocol.MaxTasks-1), "b": {1}})
	_, doc, err := CutInputs(t.Context(), m, m, sources(most), Cut{Size: 1})
	ok(t, err)
	equal(t, "splits", doc.Count, protocol.MaxTasks)
}

func TestFullPageFitsABlock(t *testing.T) {
	m := newMemory()
	pl := planner{put: m, size: 1 << 60}
	for range protocol.SplitsPerPage * rangesPerSplit {
		ok(t, pl.add(t.Context(), protocol.Range{File: m.add(t, nil), Offset: 1 << 40, Length: 1 << 40, Size: 1 << 41}))
	}
	ok(t, pl.finish(t.Context()))
	page, err := m.Get(t.Context(), pl.table.Pages[0])
	ok(t, err)
	if len(page) > protocol.MaxBlock*3/4 {
		t.Fatalf("a page of %d bytes", len(page))
	}
}

func TestSplitReadsOnlyItsBlocks(t *testing.T) {
	m := newMemory()
	line := []byte(strings.Repeat("x", 99) + "\n")
	data := bytes.Repeat(line, 1000)
	for i := range data { // no two blocks alike
		if data[i] == 'x' {
			data[i] = 'a' + byte(i*i/977%26)
		}
	}
	c := chunked(t, m, data, 1000)
	m.Gets = nil
	r := Split{Ranges: []protocol.Range{{File: c, Offset: 50_000, Length: 10_000, Size: int64(len(data))}}}.Open(t.Context(), m)
	got, err := io.ReadAll(r)
	ok(t, err)
	equal(t, "bytes", len(got), 10_000)
	// The root, the block with the byte before the range, and the ten blocks of the range.
	equal(t, "blocks read", len(m.Gets), 12)
}

func TestSplitReaderRefusesAWrongSize(t *testing.T) {
	m := newMemory()
	c := m.add(t, []byte("abc\n"))
	r := Split{Ranges: []protocol.Range{{File: c, Length: 3, Size: 3}}}.Open(t.Context(), m)
	if _, err := io.ReadAll(r); err == nil {
		t.Fatal("read a file of another size")
	}
}

// TestRecordsAndCompressedFiles cuts files of fixed records, whole files and
// compressed ones.
func TestRecordsAndCompressedFiles(t *testing.T) {
	m := newMemory()
	ten := dagtest.Noise(1, 1000)
	table, doc, err := CutInputs(t.Context(), m, m, sources(chunked(t, m, ten, 33), m.add(t, dagtest.Noise(2, 20))), Cut{Size: 105, Record: 10})
	ok(t, err)
	equal(t, "splits", doc.Count, 11)
	equal(t, "records", string(m.records(t, table, doc.Count)), string(ten)+string(dagtest.Noise(2, 20)))
	if _, _, err := CutInputs(t.Context(), m, m, sources(m.add(t, dagtest.Noise(1, 15))), Cut{Size: 100, Record: 10}); err == nil ||
		!strings.Contains(err.Error(), "multiple of the 10") {
		t.Errorf("half a record: %v", err)
	}

	files := map[string][]byte{"a": dagtest.Noise(3, 50), "b.gz": dagtest.Noise(4, 70)}
	table, doc, err = CutInputs(t.Context(), m, m, sources(m.directory(t, files)), Cut{Size: 1, Record: protocol.WholeFiles})
	ok(t, err)
	equal(t, "whole files", doc.Count, 2)
	equal(t, "as they are", string(m.records(t, table, doc.Count)), string(files["a"])+string(files["b.gz"]))

	var gz, zst bytes.Buffer
	g := gzip.NewWriter(&gz)
	_, err = g.Write([]byte("one\ntwo"))
	ok(t, errors.Join(err, g.Close()))
	z, err := zstd.NewWriter(&zst)
	ok(t, err)
	_, err = z.Write([]byte("three\n"))
	ok(t, errors.Join(err, z.Close()))
	root := m.directory(t, map[string][]byte{"a.gz": gz.Bytes(), "b.zst": zst.Bytes(), "c": []byte("four")})
	table, doc, err = CutInputs(t.Context(), m, m, sources(root), Cut{Size: 5})
	ok(t, err)
	equal(t, "splits", doc.Count, 3)
	equal(t, "lines", string(m.records(t, table, doc.Count)), "one\ntwo\nthree\nfour\n")
	for name, data := range map[string][]byte{"no gzip": []byte("no gzip"), "one cut short": gz.Bytes()[:gz.Len()-9]} {
		file := m.add(t, data)
		table, _, err = CutInputs(t.Context(), m, m, []Source{{Root: file, Name: "x.gz"}}, Cut{Size: 5})
		ok(t, err)
		split, err := FindSplit(t.Context(), m, table, 0)
		ok(t, err)
		if _, err := io.ReadAll(split.Open(t.Context(), m)); !errors.Is(err, ErrPacked) {
			t.Errorf("%s: %v", name, err)
		}
	}
	cut := chunked(t, m, gz.Bytes(), 7)
	table, _, err = CutInputs(t.Context(), m, m, []Source{{Root: cut, Name: "x.gz"}}, Cut{Size: 5})
	ok(t, err)
	split, err := FindSplit(t.Context(), m, table, 0)
	ok(t, err)
	delete(m.Blocks, protocol.NewCID(protocol.CodecRaw, gz.Bytes()[14:21]))
	if _, err := io.ReadAll(split.Open(t.Context(), m)); !errors.Is(err, dagtest.ErrNotFound) || errors.Is(err, ErrPacked) {
		t.Errorf("one of which a block is lost: %v", err)
	}
}

// TestSample checks that a sample consists of whole records from all over the inputs.
func TestSample(t *testing.T) {
	m := newMemory()
	var text bytes.Buffer
	for i := range 400_000 {
		fmt.Fprintf(&text, "%09d\n", i)
	}
	half := text.Len() / 20 * 10
	inputs := sources(m.add(t, text.Bytes()[:half]), m.add(t, text.Bytes()[half:]))
	table, doc, err := CutInputs(t.Context(), m, m, inputs, Cut{Size: 1 << 20, Sample: 1 << 20})
	ok(t, err)
	lines := strings.Split(strings.TrimSuffix(string(m.records(t, table, doc.Count)), "\n"), "\n")
	if n := len(lines) * 10; n < 1<<19 || n > 1<<21 {
		t.Errorf("%d bytes sampled of %d", n, text.Len())
	}
	tenths := map[string]bool{} // of the inputs
	for i, line := range lines {
		if n, err := strconv.Atoi(line); len(line) != 9 || err != nil {
			t.Fatalf("line %d is %q", i, line)
		} else {
			tenths[strconv.Itoa(n/40_000)] = true
		}
	}
	equal(t, "tenths that are sampled", len(tenths), 10)
	for _, records := range []int64{0, 10} {
		table, doc, err := CutInputs(t.Context(), m, m, inputs[:2], Cut{Size: 1 << 20, Sample: 1 << 40, Record: records})
		ok(t, err)
		if got := m.records(t, table, doc.Count); !bytes.Equal(got, text.Bytes()) {
			t.Errorf("a sample of everything gives %d bytes of %d", len(got), text.Len())
		}
	}
}

// TestPlanApart checks that each split is within one file and is named after it.
func TestPlanApart(t *testing.T) {
	m := newMemory()
	root := m.directory(t, map[string][]byte{"a": bytes.Repeat([]byte("123456789\n"), 25), "empty": nil, "b": []byte("x\n")})
	one := chunked(t, m, []byte("y\n"), 5)
	inputs := []Source{{Root: root, Name: "/in"}, {Root: one, Name: "/c"}, {Root: one, Name: strings.Repeat("long", 2000)}}
	table, doc, err := CutInputs(t.Context(), m, m, inputs, Cut{Size: 100, Apart: true})
	ok(t, err)
	var names []string
	for i := range doc.Count {
		split, err := FindSplit(t.Context(), m, table, i)
		ok(t, err)
		equal(t, "ranges", len(split.Ranges), 1)
		names = append(names, split.Name)
	}
	equal(t, "names", strings.Join(names, " "), "/in/a /in/a /in/a /in/b /c ")
}

// TestPieces checks that splits with explicit boundaries contain exactly those bytes.
func TestPieces(t *testing.T) {
	m := newMemory()
	data := []byte("one\ntwo three\n\nfour")
	file := chunked(t, m, data, 3)
	other := chunked(t, m, []byte("five"), 3)
	splits := [][]Piece{{{0, 3}}, {{4, 9}, {0, 1}}, {}, {{19, 0}, {15, 4}}, {{19, 2}, {0, 1}, {22, 1}, {23, 0}}}
	for range 2 * protocol.SplitsPerPage {
		splits = append(splits, []Piece{{14, 1}})
	}
	table, planned, err := PlanPieces(t.Context(), m, m, []protocol.CID{file, other}, splits)
	ok(t, err)
	equal(t, "splits", planned.Count, len(splits))
	for i, want := range []string{"one", "two threeo", "", "four", "fioe", "\n"} {
		split, err := FindSplit(t.Context(), m, table, i)
		ok(t, err)
		got, err := io.ReadAll(split.Open(t.Context(), m))
		ok(t, err)
		equal(t, "split "+strconv.Itoa(i), string(got), want)
	}
	for name, bad := range map[string][][]Piece{
		"none": {}, "across two files": {{{17, 3}}}, "after the end": {{{22, 2}}}, "before the beginning": {{{-1, 1}}},
		"less than nothing": {{{3, -1}}}, "too many pieces": {make([]Piece, rangesPerSplit+1)}, "beyond all bounds": {{{1 << 62, 1 << 62}}},
	} {
		if _, _, err := PlanPieces(t.Context(), m, m, []protocol.CID{file, other}, bad); err == nil {
			t.Errorf("%s: planned", name)
		}
	}
}

// TestSmallInputsAreOneSplit checks that inputs of up to 16 MiB remain a single split, so that a
// program such as wc prints a single total.
func TestSmallInputsAreOneSplit(t *testing.T) {
	for bytes, want := range map[int64]int64{0: 1, 1: 1, 16 << 20: 1, 17 << 20: 3, 64 << 20: 8} {
		size := DefaultSize(bytes, 100)
		if got := max(1, (bytes+size-1)/size); got != want {
			t.Errorf("%d bytes are %d splits, want %d", bytes, got, want)
		}
	}
}

// FuzzSplits feeds anything to the readers of split tables.
func FuzzSplits(f *testing.F) {
	m := newMemory()
	table, _, err := CutInputs(f.Context(), m, m, sources(m.add(f, dagtest.Noise(1, 100))), Cut{Size: 30})
	ok(f, err)
	f.Add(m.Blocks[table], 0)
	f.Add(protocol.Encode(protocol.SplitTable{Count: 1 << 40, Pages: []protocol.CID{table}}), 1)
	f.Fuzz(func(t *testing.T, data []byte, index int) {
		c := protocol.NewCID(protocol.CodecDagCBOR, data)
		m := newMemory()
		m.Blocks[c] = data
		split, err := FindSplit(context.Background(), m, c, index)
		if err == nil && len(split.Ranges) > len(data) {
			t.Fatalf("%d ranges in %d bytes", len(split.Ranges), len(data))
		}
		page := protocol.Encode(protocol.SplitTable{Count: 1, Pages: []protocol.CID{c}})
		root := protocol.NewCID(protocol.CodecDagCBOR, page)
		m.Blocks[root] = page
		if split, err := FindSplit(context.Background(), m, root, 0); err == nil {
			for _, r := range split.Ranges {
				if r.Offset < 0 || r.Length < 0 || r.Offset+r.Length > r.Size {
					t.Fatalf("a range of %d+%d of %d", r.Offset, r.Length, r.Size)
				}
			}
		}
	})
}
