package storage

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
)

func TestQuota(t *testing.T) {
	dir := t.TempDir()
	s, err := OpenConfig(Config{Dir: dir, Quota: 12_000})
	ok(t, err)
	defer s.Close()
	equal(t, "quota", s.Quota(), 12_000)
	first := rawBlock(t, s, 1, 10_000)
	_, err = s.Add(t.Context(), protocol.CodecRaw, dagtest.Noise(2, 2_001))
	if !errors.Is(err, ErrFull) {
		t.Fatalf("got %v", err)
	}
	for _, want := range []string{"12000 bytes", "--store-quota", "meshnode gc --all"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("the error does not say %q: %v", want, err)
		}
	}
	ok(t, s.Put(t.Context(), first, dagtest.Noise(1, 10_000))) // already stored
	ok(t, s.Room())
	rawBlock(t, s, 3, 2_000)
	ok(t, s.PutMeta("key", dagtest.Noise(4, 50_000)))
	if err := s.Room(); !errors.Is(err, ErrFull) {
		t.Fatalf("got %v", err)
	}
	equal(t, "free", s.FreeDisk(), 0)
	checkStore(t, s)

	s.SetQuota(1) // existing blocks remain
	wantBlocks(t, s, first, raw(dagtest.Noise(3, 2_000)))
	ok(t, s.Delete(t.Context(), first))
	if _, err := s.Add(t.Context(), protocol.CodecRaw, dagtest.Noise(2, 10)); !errors.Is(err, ErrFull) {
		t.Fatalf("got %v", err)
	}
	s.SetQuota(0)
	rawBlock(t, s, 1, 10_000)
	checkStore(t, s)
}

// TestQuotaIsExact fills a store to its last byte with concurrent writers.
func TestQuotaIsExact(t *testing.T) {
	s, err := OpenConfig(Config{Dir: t.TempDir(), Quota: 50 * 100})
	ok(t, err)
	defer s.Close()
	var taken, refused atomic.Int64
	var group sync.WaitGroup
	for w := range 4 {
		group.Go(func() {
			for i := range 25 {
				_, err := s.Add(context.Background(), protocol.CodecRaw, dagtest.Noise(uint64(w*100+i), 100))
				switch {
				case err == nil:
					taken.Add(1)
				case errors.Is(err, ErrFull):
					refused.Add(1)
				default:
					t.Error(err)
				}
			}
		})
	}
	group.Wait()
	equal(t, "taken", taken.Load(), 50)
	equal(t, "refused", refused.Load(), 50)
	checkStore(t, s)
}
