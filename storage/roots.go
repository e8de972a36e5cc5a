package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
)

// Roots describes the content of a store as DAGs.
type Roots struct {
	// Whole lists the roots of the complete DAGs that are not part of another complete DAG.
	// Together they contain every block that is useful by itself.
	Whole []protocol.CID
	// Torn lists the blocks above those roots, which have missing descendants or which the caller
	// chose to split up.
	Torn []protocol.CID
}

// Roots finds the roots of all stored content. Blocks for which apart returns true count as Torn
// even if they are complete. It keeps every CID in memory, and reads the blocks that may have links
// one at a time. It may miss concurrent writes.
func (s *Store) Roots(ctx context.Context, apart func(protocol.CID) bool) (Roots, error) {
	release, err := s.use()
	if err != nil {
		return Roots{}, err
	}
	defer release()
	tops, err := s.unlinked(ctx, func(protocol.CID) (bool, error) { return true, nil })
	if err != nil {
		return Roots{}, fmt.Errorf("listing stored roots: %w", err)
	}
	var out Roots
	seen := map[protocol.CID]bool{}
	for _, c := range tops {
		if c.Codec() == protocol.CodecRaw { // a raw block is a complete DAG, and there may be very many
			out.Whole = append(out.Whole, c)
		} else if err := s.classify(ctx, c, apart, seen, &out); err != nil {
			return Roots{}, fmt.Errorf("listing stored roots: %w", err)
		}
	}
	return out, nil
}

// classify adds top to out.Whole if its DAG is complete, and otherwise the largest complete DAGs
// under it.
func (s *Store) classify(ctx context.Context, top protocol.CID, apart func(protocol.CID) bool, seen map[protocol.CID]bool, out *Roots) error {
	return dag.Traverse(ctx, top, func(c protocol.CID) ([]protocol.CID, error) {
		if here, err := s.has(ctx, c); err != nil || !here || seen[c] {
			return nil, err
		}
		seen[c] = true
		missing, err := s.walkMissing(ctx, c, 1, true)
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case err == nil && len(missing) == 0 && !apart(c):
			out.Whole = append(out.Whole, c)
			return nil, nil
		}
		out.Torn = append(out.Torn, c)
		return s.linksOf(ctx, c)
	})
}

// linksOf returns the links of a stored block. A missing or malformed block has none.
func (s *Store) linksOf(ctx context.Context, c protocol.CID) ([]protocol.CID, error) {
	links, _, err := s.linksHere(ctx, c)
	return links, err
}

// linksHere is like linksOf and also reports whether the block is stored.
func (s *Store) linksHere(ctx context.Context, c protocol.CID) (links []protocol.CID, here bool, err error) {
	if c.Codec() == protocol.CodecRaw {
		return nil, true, nil
	}
	data, err := s.get(ctx, c)
	if errors.Is(err, ErrNotFound) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	if links, err = Links(c, data); err != nil {
		return nil, true, nil
	}
	return links, true, nil
}

// Weigh returns the total size of the stored blocks of the DAG under root, counting each once.
func (s *Store) Weigh(ctx context.Context, root protocol.CID) (int64, error) {
	release, err := s.use()
	if err != nil {
		return 0, err
	}
	defer release()
	var total int64
	err = dag.Traverse(ctx, root, func(c protocol.CID) ([]protocol.CID, error) {
		n, err := s.raw.size(ctx, c)
		if errors.Is(err, ErrNotFound) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		total += int64(n)
		return s.linksOf(ctx, c)
	})
	if err != nil {
		return 0, fmt.Errorf("measuring %s: %w", root, err)
	}
	return total, nil
}

// unlinked returns the stored blocks that include selects and that no other such block links to.
func (s *Store) unlinked(ctx context.Context, include func(protocol.CID) (bool, error)) ([]protocol.CID, error) {
	var all []protocol.CID
	linked := map[protocol.CID]bool{}
	err := s.raw.eachBlock(ctx, func(c protocol.CID) error {
		if ok, err := include(c); !ok || err != nil {
			return err
		}
		all = append(all, c)
		links, err := s.linksOf(ctx, c)
		for _, l := range links {
			linked[l] = true
		}
		return err
	})
	return slices.DeleteFunc(all, func(c protocol.CID) bool { return linked[c] }), err
}
