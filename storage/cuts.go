package storage

import (
	"context"
	"path"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/meshnode/meshnode/protocol"
)

const (
	// exactBelow is the size of splits below which a range in which no record
	// begins is left out: to find out, the file is read. Larger ranges hold one
	// nearly always.
	exactBelow = ChunkSize
	// quotesSought is how large a CSV file may be for its quotes to be looked for
	// unasked: that reads the whole file, which may lie on another node.
	quotesSought = 256 << 20
	// judgedAtOnce is how many files are looked into at the same time.
	judgedAtOnce = 16
)

// textNames are endings of names that say that a file is text: a small one need not
// be looked into.
var textNames = []string{".txt", ".csv", ".tsv", ".log", ".md", ".json", ".jsonl", ".ndjson", ".xml", ".html"}

// judge finds out of each file what its text is like, and whether its lines may go on
// within quotes.
func judge(ctx context.Context, g Getter, files []inputFile, cut Cut, size int64) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(judgedAtOnce)
	for i := range files {
		f := &files[i]
		ending := strings.ToLower(path.Ext(f.path))
		f.quoted = cut.Quoted || f.Length <= quotesSought && (ending == ".csv" || ending == ".tsv")
		if f.Pack != protocol.Plain || f.Length <= size && slices.Contains(textNames, ending) {
			continue
		}
		group.Go(func() error {
			file, err := NewFile(ctx, g, f.File)
			if err != nil {
				return err
			}
			head := make([]byte, min(sniffed, f.Length))
			n, err := file.ReadAt(head, 0)
			f.form, f.mark = formOf(head[:n])
			if err == nil && cut.TextOnly && f.form == binaryData {
				return binaryError(describePath(f.path, f.File))
			}
			return err
		})
	}
	return group.Wait()
}

// pieces cuts a file of lines at multiples of the size, and leaves out what holds no
// beginning of a line. Where lines go on within quotes, ranges end where lines do.
func (pl *planner) pieces(ctx context.Context, f inputFile) error {
	file, err := NewFile(ctx, pl.get, f.File)
	if err != nil {
		return err
	}
	rows := newRowFinder(file, f.mark)
	dealt := int64(0) // up to where ranges have ended where a row does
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

// nextLine is where the first line begins at or behind offset, or the end of the file.
func nextLine(f *File, offset int64) (int64, error) {
	found, err := skipRecord(f, offset-1, f.Size()-1, '\n')
	if !found {
		return f.Size(), err
	}
	return f.offset, nil
}
