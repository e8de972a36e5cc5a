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

	m := Measured{Owned: make([]int64, len(owners)), Scratch: s.account.scratch.Load()}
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

// AdmitsCopies is like Admits for the missing blocks of some DAGs, whose roots should be stored. It
// goes by the sizes that the stored blocks claim for their links, which not all kinds of blocks do.
func (s *Store) AdmitsCopies(ctx context.Context, roots []protocol.CID) error {
	var claimed int64
	for _, root := range roots {
		_, sizes := s.claims(ctx, root)
		for _, size := range sizes {
			claimed = min(claimed+size, protocol.MaxBytes)
		}
	}
	if claimed == 0 || s.Admits(ctx, claimed) == nil {
		return nil
	}
	return s.Admits(ctx, s.missingBytes(ctx, roots)) // much of it may be here already
}

// missingBytes adds up what the stored blocks under roots claim for their missing links.
func (s *Store) missingBytes(ctx context.Context, roots []protocol.CID) (missing int64) {
	seen := map[digest]bool{}
	for todo := slices.Clone(roots); len(todo) > 0 && ctx.Err() == nil; {
		links, sizes := s.claims(ctx, todo[len(todo)-1])
		todo = todo[:len(todo)-1]
		for i, link := range links {
			if seen[digestOf(link)] {
				continue
			}
			seen[digestOf(link)] = true
			if _, err := s.Size(ctx, link); err == nil {
				todo = append(todo, link)
			} else {
				missing = min(missing+sizes[i], protocol.MaxBytes)
			}
		}
	}
	return missing
}

// claims returns the links of a stored block, and the size that it claims for the DAG under each. It
// returns nothing for a block that is missing or makes no claims.
func (s *Store) claims(ctx context.Context, c protocol.CID) (links []protocol.CID, sizes []int64) {
	if c.Codec() == protocol.CodecRaw {
		return nil, nil
	}
	data, err := s.Get(ctx, c)
	if err != nil {
		return nil, nil
	}
	links, err = Links(c, data)
	if err != nil || len(links) == 0 {
		return nil, nil
	}
	sizes = Sizes(c, data)
	if segment := (protocol.Segment{}); c.Codec() == protocol.CodecDagCBOR && protocol.Decode(data, &segment) == nil {
		sizes = slices.Repeat([]int64{segment.Size / int64(len(links))}, len(links))
	}
	if len(sizes) != len(links) {
		return nil, nil
	}
	for i, size := range sizes {
		sizes[i] = min(max(0, size), protocol.MaxBytes)
	}
	return links, sizes
}
