package split

import (
	"context"
	"fmt"
	"strings"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/internal/core/task/csvfile"
	"github.com/meshnode/meshnode/protocol"
)

// planner packs ranges into splits and splits into pages.
type planner struct {
	openSplit
	get    dag.Getter
	put    dag.Adder
	size   int64
	record int64
	table  protocol.SplitTable
	page   protocol.SplitPage
	apart  bool
	text   bool
	csv    *csvfile.Format
	file   string // the file being cut
	full   bool   // there are too many splits; only bytes are counted from here on

	keepNames bool // the name of every range is stored unshortened

	// These are set if a split gathers ranges that the same nodes hold; see moveTo.
	places map[protocol.CID]string // names the holders of blocks
	place  string                  // of the open split
	parked map[string]openSplit    // the open splits of other places
}

// openSplit is a split that can take more ranges.
type openSplit struct {
	split []protocol.Range
	bytes int64
	name  string   // the file that contains the split, or "" if there are several
	names []string // the file of each range
}

// storedName returns a file name as a split table holds it, or "" if the name is too long.
func storedName(name string) string {
	if name = strings.ToValidUTF8(name, "\ufffd"); len(name) > protocol.MaxFileName {
		return ""
	}
	return name
}

// files cuts all files.
func (pl *planner) files(ctx context.Context, files []inputFile) error {
	for i, f := range files {
		var first protocol.CID // set if the file's holders may differ from those of its predecessor
		if len(f.starts) > 0 && f.starts[0].Offset == 0 {
			first = f.starts[0].Leaf
		}
		previousAlone := i > 0 && files[i-1].alone
		if pl.apart || first.Defined() || previousAlone {
			if err := pl.moveTo(ctx, first); err != nil {
				return err
			}
		}
		pl.file = storedName(f.path)
		if err := pl.cut(ctx, f); err != nil {
			return err
		}
	}
	return pl.flushParked(ctx)
}

// cut cuts a file, unless it must be read whole.
func (pl *planner) cut(ctx context.Context, f inputFile) error {
	pl.table.Bytes += f.Length
	size := pl.size
	whole := f.compressed() || pl.record == protocol.WholeFiles || !f.format.splittable()
	byLines := pl.record == 0 && !pl.table.ZeroTerminated
	needsExactCuts := f.quoted || size < exactBelow
	switch {
	case pl.text && (f.compressed() || f.format == binaryData):
		return pl.addAlone(ctx, f.Range)
	case whole:
		size = max(size, f.Length)
	case f.segmented() && !f.quoted:
		return pl.cutAtSegments(ctx, f)
	case f.Length > size && byLines && needsExactCuts:
		return pl.cutLines(ctx, f)
	}
	if int64(pl.table.Count)+f.Length/size > protocol.MaxTasks {
		pl.full = true
	}
	for left := f.Length; left > 0 && !pl.full; {
		r := f.Range
		r.Offset, r.Length = f.Length-left, size
		if left <= size || left-size <= size/tailShare {
			r.Length = left
		}
		left -= r.Length
		if err := pl.add(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// sample selects pieces that total about the given number of bytes, spread evenly over the files.
func (pl *planner) sample(ctx context.Context, files []inputFile, total, bytes int64) error {
	piece := int64(samplePiece)
	if pl.record > 0 {
		piece = max(1, piece/pl.record) * pl.record
	}
	stride := max(piece, total/max(1, bytes/piece))
	next, at := int64(0), int64(0) // offsets of the next piece and of the current file
	for _, f := range files {
		whole := f.compressed() || pl.record == protocol.WholeFiles || !f.format.splittable()
		var rows *rowFinder
		if pl.table.TextOnly && next < at+f.Length { // the reader may parse rows, and report errors
			pl.file = storedName(f.path)
			if f.quoted && !whole {
				file, err := unixfs.NewFile(ctx, pl.get, f.File)
				if err != nil {
					return err
				}
				if rows, err = newRowFinder(file, f.mark, pl.csv); err != nil {
					return err
				}
			}
		}
		for ; next < at+f.Length && !pl.full; next += stride {
			r := f.Range
			if !whole {
				r.Offset = next - at
				if pl.record > 0 {
					r.Offset -= r.Offset % pl.record
				}
				r.Length = min(piece, f.Length-r.Offset)
			}
			if rows != nil {
				var err error
				if r, err = rows.align(r); err != nil {
					return err
				}
			}
			pl.table.Bytes += r.Length
			if err := pl.moveToOffset(ctx, &f, r.Offset); err != nil {
				return err
			}
			if err := pl.add(ctx, r); err != nil {
				return err
			}
			if whole { // add a whole file only once
				next += (at + f.Length - next) / stride * stride
			}
		}
		at += f.Length
	}
	return pl.flushParked(ctx)
}

func (pl *planner) add(ctx context.Context, r protocol.Range) error {
	if pl.bytes+r.Length > pl.size || len(pl.split) == rangesPerSplit {
		if err := pl.flush(ctx); err != nil {
			return err
		}
	}
	if pl.full {
		return nil
	}
	if len(pl.split) == 0 {
		pl.name = pl.file
	} else if pl.name != pl.file {
		pl.name = ""
	}
	pl.split = append(pl.split, r)
	pl.names = append(pl.names, pl.file)
	pl.bytes += r.Length
	return nil
}

// addAlone adds a split that contains only r.
func (pl *planner) addAlone(ctx context.Context, r protocol.Range) error {
	if err := pl.flush(ctx); err != nil {
		return err
	}
	if err := pl.add(ctx, r); err != nil || pl.full {
		return err
	}
	return pl.closeSplit(ctx)
}

// flush ends the current split, unless it is empty.
func (pl *planner) flush(ctx context.Context) error {
	if len(pl.split) == 0 {
		return nil
	}
	return pl.closeSplit(ctx)
}

// closeSplit ends the current split, even if it is empty.
func (pl *planner) closeSplit(ctx context.Context) error {
	if pl.table.Count == protocol.MaxTasks {
		pl.full = true
		return nil
	}
	pl.table.Count++
	if pl.split == nil {
		pl.split = []protocol.Range{} // stored as an empty list, not as null
	}
	pl.page.Splits = append(pl.page.Splits, pl.split)
	if pl.apart || pl.text {
		pl.page.Names = append(pl.page.Names, pl.name)
	}
	severalFiles := pl.name == "" && len(pl.names) > 1
	if pl.keepNames || pl.text && severalFiles {
		if pl.page.Files == nil {
			pl.page.Files = map[int][]string{}
		}
		if !pl.keepNames {
			pl.names = shortNames(pl.names)
		}
		pl.page.Files[len(pl.page.Splits)-1] = pl.names
	}
	pl.openSplit = openSplit{}
	if len(pl.page.Splits) < protocol.SplitsPerPage {
		return nil
	}
	return pl.closePage(ctx)
}

func (pl *planner) closePage(ctx context.Context) error {
	c, _, err := dag.PutDoc(ctx, pl.put, pl.page)
	pl.table.Pages = append(pl.table.Pages, c)
	pl.page = protocol.SplitPage{}
	return err
}

// store stores what is left of the splits, and then their table.
func (pl *planner) store(ctx context.Context) (protocol.CID, protocol.SplitTable, error) {
	if err := pl.finish(ctx); err != nil {
		return "", protocol.SplitTable{}, err
	}
	table, _, err := dag.PutDoc(ctx, pl.put, pl.table)
	return table, pl.table, err
}

func (pl *planner) finish(ctx context.Context) error {
	if !pl.full && len(pl.split) > 0 && pl.table.Count == protocol.MaxTasks {
		pl.full = true
	}
	if pl.full {
		return fmt.Errorf("%d bytes of input make about %d splits of %d bytes, and a job has at most %d: raise --split to %d or more",
			pl.table.Bytes, max(protocol.MaxTasks+1, (pl.table.Bytes-1)/pl.size+1), pl.size, protocol.MaxTasks, 2*(pl.table.Bytes/protocol.MaxTasks+1))
	}
	if len(pl.split) > 0 || pl.table.Count == 0 {
		if err := pl.closeSplit(ctx); err != nil {
			return err
		}
	}
	if len(pl.page.Splits) > 0 {
		return pl.closePage(ctx)
	}
	return nil
}
