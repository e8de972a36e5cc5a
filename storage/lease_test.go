package storage

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

func leases(t *testing.T, s *Store) map[string]Lease {
	t.Helper()
	all := map[string]Lease{}
	ok(t, s.Leases(func(l Lease) error { all[l.Name] = l; return nil }))
	return all
}

func TestLeases(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	a, b := raw([]byte("a")), raw([]byte("b"))
	one, other := []protocol.CID{a, b}, []protocol.CID{b}
	now := time.Now().Truncate(time.Millisecond)
	ok(t, s.Lease("job/1", one, other, now.Add(time.Hour)))
	ok(t, s.Lease("job/1", one, other, now.Add(time.Minute))) // not shortened
	ok(t, s.Lease("job/2", one, nil, now.Add(time.Hour)))
	ok(t, s.Lease("job/2", other, nil, now.Add(time.Minute))) // different content, so the new deadline applies
	ok(t, s.Lease("job/3", nil, other, now.Add(time.Minute)))
	ok(t, s.Lease("job/3", nil, other, now.Add(time.Hour)))
	ok(t, s.Lease("job/4", one, nil, now.Add(time.Hour)))
	ok(t, s.Unlease("job/4"))
	ok(t, s.Unlease("job/4"))
	ok(t, s.Close())

	s = open(t, dir)
	all := leases(t, s)
	equal(t, "leases", len(all), 3)
	for name, want := range map[string]Lease{
		"job/1": {Roots: one, Alone: other, Until: now.Add(time.Hour)},
		"job/2": {Roots: other, Until: now.Add(time.Minute)},
		"job/3": {Alone: other, Until: now.Add(time.Hour)},
	} {
		got := all[name]
		if !slices.Equal(got.Roots, want.Roots) || !slices.Equal(got.Alone, want.Alone) || !got.Until.Equal(want.Until) {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
	stop := errors.New("enough")
	if err := s.Leases(func(Lease) error { return stop }); err != stop {
		t.Fatalf("got %v", err)
	}
}

func TestLeaseIsBounded(t *testing.T) {
	s := open(t, t.TempDir())
	many := slices.Repeat([]protocol.CID{raw(nil)}, protocol.MaxRoots)
	until := time.Now().Add(time.Hour)
	ok(t, s.Lease(strings.Repeat("n", maxLeaseName), many, nil, until))
	for name, l := range map[string]Lease{
		"without a name":   {},
		"of a long name":   {Name: strings.Repeat("n", maxLeaseName+1)},
		"of too many":      {Name: "x", Roots: many, Alone: many[:1]},
		"of no root":       {Name: "x", Roots: []protocol.CID{""}},
		"of no block":      {Name: "x", Alone: []protocol.CID{""}},
		"too many and bad": {Name: "x", Roots: append(many, "")},
	} {
		if err := s.Lease(l.Name, l.Roots, l.Alone, until); err == nil {
			t.Errorf("took a lease %s", name)
		}
	}
	equal(t, "leases", len(leases(t, s)), 1)
}

func TestLeaseAll(t *testing.T) {
	s := open(t, t.TempDir())
	a, b, unleased := rawBlock(t, s, 1, 100), rawBlock(t, s, 2, 100), rawBlock(t, s, 3, 100)
	until := time.Now().Add(time.Hour)
	if s.LeaseAll([]Lease{{Name: "c", Roots: []protocol.CID{unleased}, Until: until}, {}}) == nil {
		t.Error("a batch with a malformed lease was accepted")
	}
	all := []Lease{{Name: "a", Roots: []protocol.CID{a}, Until: until}, {Name: "b", Alone: []protocol.CID{b}, Until: until}}
	ok(t, s.LeaseAll(all[:1]))
	ok(t, s.LeaseAll(all)) // the first is unchanged
	collect(t, s, Kept{}, CollectOptions{All: true})
	wantBlocks(t, s, a, b)
}

func TestLeaseKeepsUntilItEnds(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	low := rawBlock(t, s, 1, 10_000)
	root := putTree(t, s, "root", low)
	ok(t, s.Lease("x", []protocol.CID{root}, nil, time.Now().Add(time.Hour)))
	ok(t, s.Close())
	s = open(t, dir)
	collect(t, s, Kept{}, CollectOptions{All: true})
	wantBlocks(t, s, root, low)
	ok(t, s.Lease("x", nil, []protocol.CID{root}, time.Now().Add(time.Hour)))
	collect(t, s, Kept{}, CollectOptions{All: true})
	wantBlocks(t, s, root)
	ok(t, s.Lease("x", []protocol.CID{root}, nil, time.Now().Add(-time.Second)))
	equal(t, "would be removed", collect(t, s, Kept{}, CollectOptions{All: true, DryRun: true}).Blocks, 1)
	equal(t, "leases after a dry run", len(leases(t, s)), 1)
	collect(t, s, Kept{}, CollectOptions{All: true})
	wantBlocks(t, s)
	equal(t, "leases that have ended", len(leases(t, s)), 0)
}

// TestDamagedLeaseStopsCollecting checks that a corrupt lease does not expose its content to
// collection.
func TestDamagedLeaseStopsCollecting(t *testing.T) {
	s := open(t, t.TempDir())
	c := rawBlock(t, s, 1, 100)
	ok(t, s.meta.Set(spaceKey(leaseSpace, "x"), []byte("thirteen byte"), nil))
	if _, err := s.Collect(t.Context(), Kept{}, CollectOptions{All: true}); err == nil || !strings.Contains(err.Error(), `"x"`) {
		t.Fatalf("got %v", err)
	}
	wantBlocks(t, s, c)
	ok(t, s.Unlease("x"))
	equal(t, "removed", collect(t, s, Kept{}, CollectOptions{All: true}).Blocks, 1)
}

func FuzzDecodeLease(f *testing.F) {
	c := raw(nil)
	f.Add(Lease{Roots: []protocol.CID{c}, Alone: []protocol.CID{c, c}, Until: time.Unix(1, 0)}.encode())
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		l, err := decodeLease("x", b)
		if err != nil {
			return
		}
		if n := len(l.Roots) + len(l.Alone); n*cidBytes > len(b) {
			t.Fatalf("%d CIDs in %d bytes", n, len(b))
		}
		again, err := decodeLease("x", l.encode())
		ok(t, err)
		equal(t, "again", fmt.Sprint(again.Roots, again.Alone), fmt.Sprint(l.Roots, l.Alone))
	})
}
