package storage

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
)

// TestPutBlocks writes overlapping batches of small, large and repeated blocks concurrently. Each
// block must be stored and counted once.
func TestPutBlocks(t *testing.T) {
	s := open(t, t.TempDir())
	var blocks []Block
	for i := range 100 {
		data := dagtest.Noise(uint64(i%80), 1+i%80)
		blocks = append(blocks, Block{raw(data), data})
	}
	large := dagtest.Noise(1, 2*smallBlock)
	blocks = append(blocks, Block{raw(large), large})
	links := protocol.Encode([]protocol.CID{raw(large)})
	blocks = append(blocks, Block{protocol.NewCID(protocol.CodecDagCBOR, links), links})
	ok(t, s.Put(t.Context(), blocks[7].CID, blocks[7].Data)) // already stored
	var writers sync.WaitGroup
	for w := range 4 {
		writers.Go(func() {
			if err := s.PutBlocks(t.Context(), blocks[10*w:]); err != nil {
				t.Error(err)
			}
		})
	}
	writers.Wait()
	all := map[protocol.CID]bool{}
	for _, b := range blocks {
		all[b.CID] = true
	}
	wantBlocks(t, s, slices.Collect(maps.Keys(all))...)
	checkStore(t, s)
}

// TestBatchesAreRefusedWhole checks that nothing is stored from a batch that does not fit or that
// has a mismatched block.
func TestBatchesAreRefusedWhole(t *testing.T) {
	s, err := OpenConfig(Config{Dir: t.TempDir(), Quota: 100})
	ok(t, err)
	defer s.Close()
	small, more := dagtest.Noise(1, 60), dagtest.Noise(2, 60)
	for name, c := range map[string]struct {
		blocks []Block
		want   error
	}{
		"too much":    {[]Block{{raw(small), small}, {raw(more), more}}, ErrFull},
		"another one": {[]Block{{raw(small), small}, {raw(more), small}}, ErrMismatch},
	} {
		if err := s.PutBlocks(t.Context(), c.blocks); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", name, err)
		}
		if here, err := s.Has(t.Context(), raw(small)); err != nil || here {
			t.Errorf("%s: a part of it is here: %v, %v", name, here, err)
		}
	}
	if err := s.PutMetas([]Pair{{"a", nil}, {"b", make([]byte, maxValue+1)}}); err == nil {
		t.Error("a value that is too large is kept")
	}
	if _, err := s.GetMeta("a"); !errors.Is(err, ErrNotFound) {
		t.Errorf("a part of a batch is kept: %v", err)
	}
	checkStore(t, s)
}

func TestPutMetas(t *testing.T) {
	s := open(t, t.TempDir())
	var pairs []Pair
	for i := range 100 {
		pairs = append(pairs, Pair{fmt.Sprint("key/", i), dagtest.Noise(uint64(i), i)})
	}
	ok(t, s.PutMetas(nil))
	ok(t, s.PutMetas(pairs))
	for _, p := range pairs {
		value, err := s.GetMeta(p.Key)
		ok(t, err)
		equal(t, p.Key, string(value), string(p.Value))
	}
}
