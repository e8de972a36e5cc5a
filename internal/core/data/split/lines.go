package split

import (
	"context"
	"path"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// exactBelow is the split size below which the planner reads the file to omit ranges in which
	// no record starts. Larger ranges almost always contain one.
	exactBelow = unixfs.ChunkSize
	// maxQuoteScan is the size of the largest CSV file that is scanned for quotes by default. The
	// scan reads the whole file, which may be on another node.
	maxQuoteScan = 256 << 20
	// sniffConcurrency is the number of files examined at once.
	sniffConcurrency = 16
)

// textExtensions identify text files. A small file with one of them is not examined.
var textExtensions = []string{".txt", ".csv", ".tsv", ".log", ".md", ".json", ".jsonl", ".ndjson", ".xml", ".html"}

// sniff determines each file's text format, and whether its quoted fields may contain newlines.
func sniff(ctx context.Context, g dag.Getter, files []inputFile, cut Cut, size int64) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(sniffConcurrency)
	for i := range files {
		f := &files[i]
		ending := strings.ToLower(path.Ext(f.path))
		isTable := ending == ".csv" || ending == ".tsv"
		f.quoted = cut.Quoted || isTable && f.Length <= maxQuoteScan
		uncut := f.Length <= size && !f.segmented()
		readerExamines := uncut && (f.alone || slices.Contains(textExtensions, ending))
		if f.Pack != protocol.Plain || readerExamines {
			continue
		}
		group.Go(func() error {
			file, err := unixfs.NewFile(ctx, g, f.File)
			if err != nil {
				return err
			}
			head := make([]byte, min(sniffLen, f.Length))
			n, err := file.ReadAt(head, 0)
			f.format, f.mark = detectFormat(head[:n])
			if err == nil && cut.TextOnly && f.format == binaryData {
				return binaryError(describePath(f.path, f.File))
			}
			return err
		})
	}
	return group.Wait()
}

// cutLines cuts a text file at multiples of the split size and omits ranges in which no line
// starts. If quoted fields may contain newlines, ranges end on row boundaries.
func (pl *planner) cutLines(ctx context.Context, f inputFile) error {
	file, err := unixfs.NewFile(ctx, pl.get, f.File)
	if err != nil {
		return err
	}
	var rows *rowFinder
	if f.quoted {
		if rows, err = newRowFinder(file, f.mark, pl.csv); err != nil {
			return err
		}
	}
	dealt := int64(0) // end of the last range that was aligned to a row
	for at := int64(0); at < f.Length && !pl.full; {
		r := f.Range
		r.Offset = at - at%pl.size
		end := r.Offset + pl.size
		if f.Length-end <= pl.size/tailShare {
			end = f.Length
		}
		r.Offset = max(r.Offset, dealt)
		r.Length = end - r.Offset
		next := f.Length
		if end < f.Length && f.quoted {
			next, f.quoted, err = rows.next(end)
		}
		if end < f.Length && !f.quoted {
			next, err = nextLine(file, end)
		}
		if err != nil {
			return err
		}
		if f.quoted {
			r.Offset, r.Length, dealt = at, next-at, next
		}
		if err := pl.add(ctx, r); err != nil {
			return err
		}
		at = next
	}
	return nil
}

// nextLine returns the start of the first line at or after offset, or the size of the file.
func nextLine(f *unixfs.File, offset int64) (int64, error) {
	found, err := skipRecord(f, offset-1, f.Size()-1, '\n')
	if !found {
		return f.Size(), err
	}
	return f.Offset(), nil
}
