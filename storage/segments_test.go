//go:build e2e

package storage

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

// segmenting is a Putter that cuts the leaves into segments as they arrive.
type segmenting struct {
	*memory
	Segmenter
	segments []protocol.CID
}

func (s *segmenting) Adder() Putter { return s }

func (s *segmenting) Put(ctx context.Context, c protocol.CID, data []byte) error {
	_, err := s.Add(ctx, c.Codec(), data)
	return err
}

func (s *segmenting) Add(ctx context.Context, codec uint64, data []byte) (protocol.CID, error) {
	c := protocol.NewCID(codec, data)
	err := s.memory.Put(ctx, c, data)
	if err == nil && codec == protocol.CodecRaw && s.Segmenter.Add(c, int64(len(data))) {
		err = s.cut(ctx)
	}
	return c, err
}

func (s *segmenting) cut(ctx context.Context) error {
	c, err := s.Cut(ctx, s.memory)
	if c.Defined() && !slices.Contains(s.segments, c) {
		s.segments = append(s.segments, c)
	}
	return err
}

func numberedLines(name string, size int) (b []byte) {
	for i := 0; len(b) < size; i++ {
		b = fmt.Appendf(b, "%s line %d of a file\n", name, i)
	}
	return b
}

// TestImportFindsTheSegmentsOfTheLayout includes a sharded directory, empty files and equal files.
func TestImportFindsTheSegmentsOfTheLayout(t *testing.T) {
	dir, ctx := t.TempDir(), t.Context()
	files := map[string][]byte{"a": numberedLines("a", 3*ChunkSize), "empty": nil, "sub/same": numberedLines("a", 3*ChunkSize)}
	for i := range 1500 {
		files[fmt.Sprintf("many/%0200d", i)] = numberedLines(fmt.Sprint(i), 2000)
	}
	for name, content := range files {
		ok(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
		ok(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	for _, path := range []string{dir, filepath.Join(dir, "a")} {
		s := &segmenting{memory: newMemory()}
		imported, err := ImportInOrder(ctx, s, path, nil)
		ok(t, err)
		ok(t, s.cut(ctx))
		whole, err := Import(ctx, Discard, path, nil)
		ok(t, err)
		equal(t, "the root", imported.Root, whole.Root)
		layout, err := LayOut(ctx, s.memory, Discard, imported.Root)
		ok(t, err)
		if len(layout.Segments) < 4 || !slices.Equal(layout.Segments, s.segments) {
			t.Fatalf("the layout has the segments %v, and the import found %v", layout.Segments, s.segments)
		}

		pieces := newMemory()
		keep := func(c protocol.CID) {
			data, err := s.memory.Get(ctx, c)
			ok(t, err)
			ok(t, pieces.Put(ctx, c, data))
		}
		for _, c := range layout.Inner {
			keep(c)
		}
		for _, c := range layout.Segments {
			var segment protocol.Segment
			ok(t, GetDoc(ctx, s.memory, c, &segment))
			for _, leaf := range segment.Leaves {
				keep(leaf)
			}
		}
		for queue := []protocol.CID{imported.Root}; len(queue) > 0; queue = queue[1:] {
			data, err := pieces.Get(ctx, queue[0])
			ok(t, err) // the pieces cover every block
			links, err := Links(queue[0], data)
			ok(t, err)
			queue = append(queue, links...)
		}
	}
}

func TestSegmentSize(t *testing.T) {
	for offset, want := range map[int64]int64{0: 1 << 20, 64<<20 - 1: 1 << 20, 64 << 20: 2 << 20, 1 << 30: 32 << 20, 1 << 40: 64 << 20} {
		equal(t, fmt.Sprint("the size at ", offset), SegmentSize(offset), want)
	}
}

// leafCounter is a TailGetter that counts the leaves that are read whole.
type leafCounter struct {
	*memory
	whole map[protocol.CID]bool
}

func (g leafCounter) Get(ctx context.Context, c protocol.CID) ([]byte, error) {
	if c.Codec() == protocol.CodecRaw {
		g.whole[c] = true
	}
	return g.memory.Get(ctx, c)
}

func (g leafCounter) GetTail(ctx context.Context, c protocol.CID, offset int64) []byte {
	data, _ := g.memory.Get(ctx, c)
	return data[offset:]
}

// TestSplitsFollowSegments reads every line once. A split reads no whole leaf of another segment, unless a
// line is longer than the margin.
func TestSplitsFollowSegments(t *testing.T) {
	short := numberedLines("a", 18*ChunkSize)
	long := slices.Concat(short[:2*ChunkSize-40_000], bytes.Repeat([]byte("x"), ChunkSize+80_000), short[2*ChunkSize:], []byte("no newline"))
	for name, text := range map[string][]byte{"short lines": short, "a long line": long} {
		m, ctx := newMemory(), t.Context()
		root := m.add(t, text)
		table, info, err := CutInputs(ctx, m, m, []Source{{Root: root, Name: "in", Spread: true}}, Cut{Slots: 4, Text: true})
		ok(t, err)
		var got []byte
		for i := range info.Count {
			split, err := FindSplit(ctx, m, table, i)
			ok(t, err)
			g := leafCounter{m, map[protocol.CID]bool{}}
			part, err := io.ReadAll(split.Open(ctx, g))
			ok(t, err)
			if got = append(got, part...); len(g.whole) > 1 && name == "short lines" {
				t.Errorf("split %d reads %d leaves", i, len(g.whole))
			}
		}
		if !bytes.Equal(got, text) && !bytes.Equal(got, append(text, '\n')) {
			t.Errorf("%s: %d splits have %d bytes, want %d", name, info.Count, len(got), len(text))
		}
	}
}

// byParity puts each block on one of two nodes.
type byParity struct{}

func (byParity) Places(_ context.Context, blocks []protocol.CID) map[protocol.CID]string {
	places := map[protocol.CID]string{}
	for _, c := range blocks {
		places[c] = fmt.Sprint(c[len(c)-1] % 2)
	}
	return places
}

// TestSplitsGatherWhatOneNodeHolds reads every line once, in far fewer splits than there are pieces.
func TestSplitsGatherWhatOneNodeHolds(t *testing.T) {
	m, ctx := newMemory(), t.Context()
	text := numberedLines("a", 24*ChunkSize)
	sources := []Source{{Root: m.add(t, text), Name: "in", Spread: true}}
	for i := range 40 {
		small := numberedLines(fmt.Sprint("f", i), 100_000)
		text, sources = append(text, small...), append(sources, Source{Root: m.add(t, small), Name: fmt.Sprint(i), Scattered: true})
	}
	table, info, err := CutInputs(ctx, m, m, sources, Cut{Slots: 2, Text: true, Gather: byParity{}})
	ok(t, err)
	if info.Count > 6 {
		t.Errorf("%d splits, want at most 6", info.Count)
	}
	var got []byte
	for i := range info.Count {
		split, err := FindSplit(ctx, m, table, i)
		ok(t, err)
		g := leafCounter{m, map[protocol.CID]bool{}}
		part, err := io.ReadAll(split.Open(ctx, g))
		ok(t, err)
		got = append(got, part...)
		places := byParity{}.Places(ctx, slices.Collect(maps.Keys(g.whole)))
		if nodes := slices.Compact(slices.Sorted(maps.Values(places))); len(nodes) != 1 {
			t.Errorf("split %d reads from the nodes %v", i, nodes)
		}
	}
	if !slices.Equal(slices.Sorted(strings.Lines(string(got))), slices.Sorted(strings.Lines(string(text)))) {
		t.Errorf("the splits have other lines than the input: %d bytes, want %d", len(got), len(text))
	}
}
