package split

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/protocol"
)

// The capacities of the caches in Splits. A table of a million splits takes half a megabyte, and a
// page tens of kilobytes.
const (
	keepTables = 8
	keepPages  = 256
	keepRoots  = 8
)

// pagesPerFetch is the number of pages of a table that are worth fetching in one batch.
const pagesPerFetch = 16

// cache is the part of an LRU cache that Splits uses. With the concrete type, every package that
// mentions a Splits would compile all its methods again.
type cache[V any] interface {
	Get(protocol.CID) (value V, ok bool)
	Add(protocol.CID, V) (evicted bool)
	ContainsOrAdd(protocol.CID, V) (ok, evicted bool)
}

// Splits looks up splits and caches the tables and pages that it reads. See storage.Splits for
// details.
type Splits struct {
	tables cache[*protocol.SplitTable]
	pages  cache[*protocol.SplitPage]
	roots  cache[unixfs.Root] // decoded roots of input files
	named  cache[struct{}]    // the first page of each batch that PagesAround returned
}

// NewSplits returns a Splits with empty caches.
func NewSplits() *Splits {
	tables, _ := lru.New[protocol.CID, *protocol.SplitTable](keepTables) // fails only for a size below one
	pages, _ := lru.New[protocol.CID, *protocol.SplitPage](keepPages)
	roots, _ := lru.New[protocol.CID, unixfs.Root](keepRoots)
	named, _ := lru.New[protocol.CID, struct{}](keepPages)
	return &Splits{tables, pages, roots, named}
}

// Open is like Split.Open, but decodes a file's root, which may have a thousand links, only once
// for all its splits.
func (s *Splits) Open(ctx context.Context, g dag.Getter, split Split) io.ReadCloser {
	return split.reader(func(c protocol.CID) (*unixfs.File, error) { return s.open(ctx, g, c) })
}

func (s *Splits) open(ctx context.Context, g dag.Getter, c protocol.CID) (*unixfs.File, error) {
	if root, known := s.roots.Get(c); known {
		return root.Open(ctx, g), nil
	}
	f, err := unixfs.NewFile(ctx, g, c)
	if err != nil {
		return nil, err
	}
	if root, hasLinks := f.Root(); hasLinks {
		s.roots.Add(c, root)
	}
	return f, nil
}

// cachedDoc returns a document from the cache, or reads it from g and caches it.
func cachedDoc[T any](ctx context.Context, known cache[*T], g dag.Getter, c protocol.CID) (*T, error) {
	if doc, ok := known.Get(c); ok {
		return doc, nil
	}
	doc := new(T)
	if err := dag.GetDoc(ctx, g, c, doc); err != nil {
		return nil, err
	}
	known.Add(c, doc)
	return doc, nil
}

// PagesAround returns the page of a split and the neighboring pages, for prefetching. See
// storage.Splits.PagesAround for details.
func (s *Splits) PagesAround(ctx context.Context, g dag.Getter, table protocol.CID, index int) []protocol.CID {
	t, err := cachedDoc(ctx, s.tables, g, table)
	first := index / protocol.SplitsPerPage / pagesPerFetch * pagesPerFetch
	if err != nil || first < 0 || first >= len(t.Pages) {
		return nil
	}
	if named, _ := s.named.ContainsOrAdd(t.Pages[first], struct{}{}); named {
		return nil
	}
	return slices.Clone(t.Pages[first:min(first+pagesPerFetch, len(t.Pages))])
}

// FindSplit returns one split of a table.
func FindSplit(ctx context.Context, g dag.Getter, table protocol.CID, index int) (Split, error) {
	return NewSplits().Find(ctx, g, table, index)
}

// Find is like FindSplit. See storage.Splits.Find for details.
func (s *Splits) Find(ctx context.Context, g dag.Getter, table protocol.CID, index int) (Split, error) {
	t, err := cachedDoc(ctx, s.tables, g, table)
	if err != nil {
		return Split{}, fmt.Errorf("reading split %d: %w", index, err)
	}
	page := index / protocol.SplitsPerPage
	inTable := 0 <= index && index < t.Count && page < len(t.Pages)
	if !inTable || t.Record < protocol.WholeFiles {
		return Split{}, fmt.Errorf("reading split %d of %s: it has %d", index, table, t.Count)
	}
	splits, err := cachedDoc(ctx, s.pages, g, t.Pages[page])
	if err != nil {
		return Split{}, fmt.Errorf("reading split %d: %w", index, err)
	}
	if at := index % protocol.SplitsPerPage; at < len(splits.Splits) {
		ranges := splits.Splits[at]
		for _, r := range ranges {
			if !validRange(r) {
				return Split{}, fmt.Errorf("reading split %d: %w", index, dag.Malformed("a range of bytes %d+%d of %d", r.Offset, r.Length, r.Size))
			}
		}
		out := Split{Ranges: ranges, Record: t.Record, Text: t.Text, Files: splits.Files[at], TextOnly: t.TextOnly, ZeroTerminated: t.ZeroTerminated}
		if at < len(splits.Names) && len(splits.Names[at]) <= protocol.MaxFileName && !strings.Contains(splits.Names[at], "\x00") {
			out.Name = splits.Names[at]
		}
		return out, nil
	}
	return Split{}, fmt.Errorf("reading split %d: %w", index, dag.Malformed("its page holds %d", len(splits.Splits)))
}

// validRange reports whether r lies within a file of a known compression format.
func validRange(r protocol.Range) bool {
	if !r.File.Defined() || r.Pack > protocol.Bzip2 {
		return false
	}
	if r.Offset < 0 || r.Offset > r.Size {
		return false
	}
	return 0 <= r.Length && r.Length <= r.Size-r.Offset
}
