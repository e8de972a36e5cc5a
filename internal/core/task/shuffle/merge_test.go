package shuffle

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"testing/iotest"

	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/internal/core/task/record"
	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
)

func TestMergeMatchesReference(t *testing.T) {
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		f := rapid.SampledFrom(formats).Draw(t, "format")
		var sources, asTheyAre []io.Reader
		var all []framed
		for _, data := range rapid.SliceOfN(records(f, 30), 0, 9).Draw(t, "sources") {
			list := sorted(mustCutUp(t, f, data))
			all = append(all, list...)
			text := joined(list)
			if f == record.Lines && rapid.Bool().Draw(t, "cut the last newline") && !strings.HasSuffix(text, "\n\n") && text != "\n" {
				text = strings.TrimSuffix(text, "\n")
			}
			sources = append(sources, iotest.HalfReader(strings.NewReader(text)))
			asTheyAre = append(asTheyAre, iotest.OneByteReader(strings.NewReader(text)))
		}
		var got bytes.Buffer
		if err := mergeIn(dir, &got, f, sources); err != nil {
			t.Fatal(err)
		}
		if want := joined(sorted(all)); got.String() != want {
			t.Fatalf("got  %q\nwant %q", got.String(), want)
		}
		if got, err := io.ReadAll(Concat(f, asTheyAre)); err != nil || string(got) != joined(all) {
			t.Fatalf("joined %q, %v\nwant   %q", got, err, joined(all))
		}
	})
}

func TestMergeInPasses(t *testing.T) {
	for _, f := range formats {
		dir := t.TempDir()
		var sources []io.Reader
		var want []byte
		for i := range 2*MaxFanIn + 3 {
			data := f.Append(nil, record.Record{Key: []byte("k"), Value: fmt.Append(nil, i)})
			sources = append(sources, bytes.NewReader(data))
			want = append(want, data...)
		}
		var got bytes.Buffer
		if err := mergeIn(dir, &got, f, sources); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(got.Bytes(), want) {
			t.Error("merging in passes lost the order")
		}
		if left, _ := os.ReadDir(dir); len(left) > 0 {
			t.Errorf("scratch files remain: %v", left)
		}
	}
}

func TestErrorsOfSourcesAndSinks(t *testing.T) {
	broken := errors.New("broken")
	good := func() io.Reader { return strings.NewReader("a\nb\n") }
	bad := func() io.Reader { return io.MultiReader(strings.NewReader("a\n"), iotest.ErrReader(broken)) }
	if err := merge(io.Discard, record.Lines, []io.Reader{good(), bad()}); !errors.Is(err, broken) {
		t.Errorf("a broken source: %v", err)
	}
	if _, err := io.ReadAll(Concat(record.Lines, []io.Reader{good(), bad(), good()})); !errors.Is(err, broken) {
		t.Errorf("a broken source to join: %v", err)
	}
	if err := merge(brokenWriter{broken}, record.Lines, []io.Reader{good(), good()}); !errors.Is(err, broken) {
		t.Errorf("a broken sink: %v", err)
	}
	pair := record.Pairs.Append(nil, record.Record{Key: []byte("key")})
	cut := func() []io.Reader { return []io.Reader{bytes.NewReader(pair), bytes.NewReader(pair[:4])} }
	if err := merge(io.Discard, record.Pairs, cut()); !errors.Is(err, record.ErrMalformed) {
		t.Errorf("a cut pair: %v", err)
	}
	if _, err := io.ReadAll(Concat(record.Pairs, cut())); !errors.Is(err, record.ErrMalformed) {
		t.Errorf("a cut pair to join: %v", err)
	}
}
