package storage

import (
	"errors"
	"testing"

	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
)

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
