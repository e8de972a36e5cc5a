package storage

import (
	"errors"
	"sync"
	"testing"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage/internal/dag/dagtest"
)

// TestCopiesStopAtTheReserveOfTheDisk has many writers on a disk that shows a write only when it is done.
func TestCopiesStopAtTheReserveOfTheDisk(t *testing.T) {
	var mu sync.Mutex
	free := int64(4000)
	a := accountant{diskFree: func() (int64, error) {
		mu.Lock()
		defer mu.Unlock()
		return free, nil
	}}
	write := func() error {
		mu.Lock()
		defer mu.Unlock()
		free -= 100
		return nil
	}
	var writers sync.WaitGroup
	for range 16 {
		writers.Go(func() {
			for a.admit(WithClass(t.Context(), protocol.SpaceCopy), 100, write) == nil {
			}
		})
	}
	writers.Wait()
	if st := a.statement(); st.Free < st.Reserve() || st.Used+st.Free != 4000 || st.Used == 0 {
		t.Errorf("the copies have left %+v, with a reserve of %d", st.Balance, st.Reserve())
	}
	ok(t, a.admit(t.Context(), 1000, write))
}

func TestAdmitsCopies(t *testing.T) {
	s, ctx := open(t, t.TempDir()), WithClass(t.Context(), protocol.SpaceCopy)
	leaves := []protocol.CID{rawBlock(t, s, 1, 3000), raw(dagtest.Noise(2, 3000))}
	segment, _, err := PutDoc(ctx, s, protocol.Segment{Leaves: leaves, Size: 6000})
	ok(t, err)
	s.SetQuota(10_000)
	ok(t, s.AdmitsCopies(ctx, []protocol.CID{segment})) // only one leaf is missing
	s.SetQuota(7000)
	if err := s.AdmitsCopies(ctx, []protocol.CID{segment}); !errors.Is(err, ErrFull) {
		t.Errorf("a copy may take the reserve: %v", err)
	}
	ok(t, s.AdmitsCopies(t.Context(), []protocol.CID{segment}))
}

func TestMeasure(t *testing.T) {
	s := open(t, t.TempDir())
	shared, own := rawBlock(t, s, 1, 1000), rawBlock(t, s, 2, 200)
	rawBlock(t, s, 3, 30)
	hold := s.Hold()
	defer hold.Release()
	_, err := hold.Add(t.Context(), protocol.CodecRaw, dagtest.Noise(4, 4))
	ok(t, err)
	doc, data, err := PutDoc(t.Context(), s, protocol.Segment{Leaves: []protocol.CID{shared, own}})
	ok(t, err)
	m, err := s.Measure(t.Context(), []Kept{{Alone: []protocol.CID{shared}}, {Roots: []protocol.CID{doc}}, {Roots: []protocol.CID{own}}})
	ok(t, err)
	equal(t, "the owners", [3]int64(m.Owned), [3]int64{1000, 200 + int64(len(data)), 0})
	equal(t, "held", m.Held, 4)
	equal(t, "unowned", m.Unowned, 30)
}
