package storage

import (
	"context"
	"slices"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage/internal/account"
)

// WithClass returns a context whose writes of blocks belong to a class. The default is
// protocol.SpaceWrite.
func WithClass(ctx context.Context, class protocol.SpaceClass) context.Context {
	return account.WithClass(ctx, class)
}

// Quota returns the limit on the total size of blocks and scratch files, or 0 for no limit. Metadata
// does not count, because a node that cannot write metadata cannot free space either.
func (s *Store) Quota() int64 { return s.account.Quota.Load() }

// SetQuota changes the quota, and 0 removes it. Existing blocks remain even if they exceed it.
func (s *Store) SetQuota(bytes int64) { s.account.Quota.Store(max(bytes, 0)) }

// FreeDisk returns how many more bytes the disk and the quota allow the store to accept.
func (s *Store) FreeDisk() int64 { return s.account.Free() }

// Room returns ErrFull if the store has no space for the result of another task. Small blocks may still
// fit.
func (s *Store) Room() error { return s.account.Room() }

// Space returns the free space of the store. Its capacity is constant while the store is open.
func (s *Store) Space() protocol.StoreSpace { return s.account.Space() }

// Admits returns ErrFull unless a write of n bytes may begin in the class of ctx. It takes no space.
func (s *Store) Admits(ctx context.Context, n int64) error { return s.account.Admits(ctx, n) }

// AdmitsRecords is like Admits for n bytes that will be written to the database. The disk must also have room for the
// database's logs, which grow by several megabytes at once.
func (s *Store) AdmitsRecords(ctx context.Context, n int64) error {
	if err := s.checkSpace(blockReserve + logGrowth + n); err != nil {
		return err
	}
	return s.Admits(ctx, n)
}

// AdmitsCopies is like Admits for the missing blocks of some DAGs, whose roots should be stored. It
// goes by the sizes that the stored blocks claim for their links, which not all kinds of blocks do.
func (s *Store) AdmitsCopies(ctx context.Context, roots []protocol.CID) error {
	var claimed int64
	for _, root := range roots {
		_, sizes := claimsOf(ctx, s, root)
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
		links, sizes := claimsOf(ctx, s, todo[len(todo)-1])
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

// claimsOf returns the links of a stored block, and the size that it claims for the DAG under each. It
// returns nothing for a block that is missing or makes no claims.
func claimsOf(ctx context.Context, g Getter, c protocol.CID) (links []protocol.CID, sizes []int64) {
	if c.Codec() == protocol.CodecRaw {
		return nil, nil
	}
	data, err := g.Get(ctx, c)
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
