package storage

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshnode/meshnode/protocol"
)

// How many decoded documents Splits keeps: a table of a million splits has half a megabyte,
// a page some ten kilobytes.
const (
	keepTables = 8
	keepPages  = 256
	keepRoots  = 8
)

// pagesTogether is how many pages of a table are worth fetching at once.
const pagesTogether = 16

// Splits finds splits and remembers the tables and pages that it has read: of a job with
// many tasks a node runs many, and to decode the table for each takes longer than a small
// task.
type Splits struct {
	tables *lru.Cache[protocol.CID, *protocol.SplitTable]
	pages  *lru.Cache[protocol.CID, *protocol.SplitPage]
	roots  *lru.Cache[protocol.CID, span]     // of the files that splits lie in
	named  *lru.Cache[protocol.CID, struct{}] // the first pages of what PagesAround has returned
}

// NewSplits returns a Splits that has read nothing yet.
func NewSplits() *Splits {
	tables, _ := lru.New[protocol.CID, *protocol.SplitTable](keepTables) // fails below a size of one only
	pages, _ := lru.New[protocol.CID, *protocol.SplitPage](keepPages)
	roots, _ := lru.New[protocol.CID, span](keepRoots)
	named, _ := lru.New[protocol.CID, struct{}](keepPages)
	return &Splits{tables, pages, roots, named}
}

// Open is Split.Open that decodes the root of a file, which may have a thousand links, once
// for all of its splits.
func (s *Splits) Open(ctx context.Context, g Getter, split Split) io.ReadCloser {
	return split.reader(func(c protocol.CID) (*File, error) {
		if root, known := s.roots.Get(c); known {
			return fileOf(ctx, g, root), nil
		}
		f, err := NewFile(ctx, g, c)
		if err == nil && len(f.root.node.links) > 0 {
			s.roots.Add(c, f.root)
		}
		return f, err
	})
}

// remembered is a document that was read before, or is read by g.
func remembered[T any](ctx context.Context, known *lru.Cache[protocol.CID, *T], g Getter, c protocol.CID) (*T, error) {
	if doc, ok := known.Get(c); ok {
		return doc, nil
	}
	doc := new(T)
	if err := GetDoc(ctx, g, c, doc); err != nil {
		return nil, err
	}
	known.Add(c, doc)
	return doc, nil
}

// PagesAround names the page of a split and its neighbours, unless it has done so lately:
// who reads one of them will soon want the others. What is wrong with a table, Find says.
func (s *Splits) PagesAround(ctx context.Context, g Getter, table protocol.CID, index int) []protocol.CID {
	t, err := remembered(ctx, s.tables, g, table)
	first := index / protocol.SplitsPerPage / pagesTogether * pagesTogether
	if err != nil || first < 0 || first >= len(t.Pages) {
		return nil
	}
	if named, _ := s.named.ContainsOrAdd(t.Pages[first], struct{}{}); named {
		return nil
	}
	return slices.Clone(t.Pages[first:min(first+pagesTogether, len(t.Pages))])
}

// FindSplit returns one split of a table.
func FindSplit(ctx context.Context, g Getter, table protocol.CID, index int) (Split, error) {
	return NewSplits().Find(ctx, g, table, index)
}

// Find is FindSplit. What it returns is shared, and not to be changed.
func (s *Splits) Find(ctx context.Context, g Getter, table protocol.CID, index int) (Split, error) {
	t, err := remembered(ctx, s.tables, g, table)
	if err != nil {
		return Split{}, fmt.Errorf("reading split %d: %w", index, err)
	}
	page := index / protocol.SplitsPerPage
	if index < 0 || index >= t.Count || page >= len(t.Pages) || t.Record < protocol.WholeFiles {
		return Split{}, fmt.Errorf("reading split %d of %s: it has %d", index, table, t.Count)
	}
	splits, err := remembered(ctx, s.pages, g, t.Pages[page])
	if err != nil {
		return Split{}, fmt.Errorf("reading split %d: %w", index, err)
	}
	if at := index % protocol.SplitsPerPage; at < len(splits.Splits) {
		ranges := splits.Splits[at]
		for _, r := range ranges {
			if !r.File.Defined() || r.Offset < 0 || r.Length < 0 || r.Offset > r.Size || r.Length > r.Size-r.Offset || r.Pack > protocol.Bzip2 {
				return Split{}, fmt.Errorf("reading split %d: %w", index, malformed("a range of bytes %d+%d of %d", r.Offset, r.Length, r.Size))
			}
		}
		out := Split{Ranges: ranges, Record: t.Record, Text: t.Text, Files: splits.Files[at], TextOnly: t.TextOnly, ZeroTerminated: t.ZeroTerminated}
		if at < len(splits.Names) && len(splits.Names[at]) <= protocol.MaxFileName && !strings.Contains(splits.Names[at], "\x00") {
			out.Name = splits.Names[at]
		}
		return out, nil
	}
	return Split{}, fmt.Errorf("reading split %d: %w", index, malformed("its page holds %d", len(splits.Splits)))
}
