package split

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

func TestSplitNamesItsFiles(t *testing.T) {
	m := newMemory()
	root := m.directory(t, map[string][]byte{"a.txt": []byte("1\n"), "b.txt": []byte("2\n3")})
	table, _, err := CutInputs(t.Context(), m, m, sources(root), Cut{Text: true})
	ok(t, err)
	split, err := FindSplit(t.Context(), m, table, 0)
	ok(t, err)
	text, err := io.ReadAll(split.Part(1).Open(t.Context(), m))
	if err != nil || string(text) != "2\n3\n" || split.FileName(0) != "a.txt" || split.FileName(1) != "b.txt" {
		t.Errorf("the second part is %q, %v; the names are %q", text, err, split.Files)
	}
}

func TestPageWithLongNamesFitsABlock(t *testing.T) {
	m := newMemory()
	file := chunked(t, m, []byte("x\n"), 2)
	var inputs []Source
	for i := range protocol.SplitsPerPage * rangesPerSplit {
		inputs = append(inputs, Source{Root: file, Name: fmt.Sprintf("%s/%d.txt", strings.Repeat("é", 200), i)})
	}
	table, made, err := CutInputs(t.Context(), m, m, inputs, Cut{Text: true})
	ok(t, err)
	page, err := m.Get(t.Context(), made.Pages[0])
	ok(t, err)
	split, err := FindSplit(t.Context(), m, table, 0)
	ok(t, err)
	if name := split.FileName(7); len(page) > protocol.MaxBlock || !strings.HasSuffix(name, "é/7.txt") {
		t.Errorf("the page has %d bytes, and a file is named %q", len(page), name)
	}
}

func TestZeroTerminatedSplits(t *testing.T) {
	m := newMemory()
	root := m.directory(t, map[string][]byte{"a": []byte("one\ntwo\x00\x00three"), "b": []byte("four\n\x00")})
	for size := range int64(20) {
		splits := m.tasks(t, sources(root), Cut{ZeroTerminated: true, Size: size + 1})
		cut := slices.ContainsFunc(splits, func(s string) bool { return s != "" && s[len(s)-1] != 0 })
		if cut || strings.Join(splits, "") != "one\ntwo\x00\x00three\x00four\n\x00" {
			t.Errorf("splits of %d bytes: %q", size+1, splits)
		}
	}
}

func TestSkipHiddenAndTextOnly(t *testing.T) {
	m := newMemory()
	root := m.directory(t, map[string][]byte{"part-0": []byte("a\n"), ".part-0.crc": []byte("crc\x00"), "_SUCCESS": []byte("b\n")})
	if got := m.tasks(t, sources(root), Cut{Text: true, TextOnly: true, SkipHidden: true}); !slices.Equal(got, []string{"a\n"}) {
		t.Errorf("got %q", got)
	}
	_, _, err := CutInputs(t.Context(), m, m, sources(root), Cut{Text: true, TextOnly: true})
	if !errors.Is(err, ErrBinary) || !strings.Contains(err.Error(), ".part-0.crc") {
		t.Errorf("got %v, want an error that names the binary file", err)
	}
}
