package storage

import (
	"context"
	"errors"
	"slices"

	"github.com/meshnode/meshnode/protocol"
)

// Measured divides the bytes of a store among their owners.
type Measured struct {
	Owned   []int64 // for each owner
	Held    int64   // of the other blocks, those that a Hold protects
	Unowned int64   // the rest of the blocks
	Scratch int64   // the files of all Scratches
}

// Measure counts each stored block for the first of owners that keeps it. It disregards leases, and
// changes nothing.
func (s *Store) Measure(ctx context.Context, owners []Kept) (Measured, error) {
	release, err := s.begin(ctx)
	if err != nil {
		return Measured{}, err
	}
	defer release()
	r := collection{store: s, usage: s.usage, options: CollectOptions{DryRun: true}}
	r.begin()
	if err := r.list(ctx); err != nil {
		return Measured{}, err
	}
	const none = -1
	ownerOf := slices.Repeat([]int32{none}, len(r.index.digests))
	for i, kept := range owners {
		r.reached = func(d digest) {
			if at, known := r.index.find(d); known && ownerOf[at] == none {
				ownerOf[at] = int32(i)
			}
		}
		if err := r.mark(ctx, kept.Roots); err != nil {
			return Measured{}, err
		}
		for _, c := range kept.Alone {
			r.reached(digestOf(c))
		}
	}

	m := Measured{Owned: make([]int64, len(owners)), Scratch: s.account.Scratch.Load()}
	err = s.raw.eachBlock(ctx, func(c protocol.CID) error {
		size, err := s.raw.size(ctx, c)
		if errors.Is(err, ErrNotFound) { // it has just been collected
			return nil
		}
		switch at, known := r.index.find(digestOf(c)); {
		case known && ownerOf[at] != none:
			m.Owned[ownerOf[at]] += int64(size)
		case s.usage.isHeld(digestOf(c)):
			m.Held += int64(size)
		default:
			m.Unowned += int64(size)
		}
		return err
	})
	return m, err
}
