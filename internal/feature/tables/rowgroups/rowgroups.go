// Package rowgroups divides Parquet inputs into splits of whole row groups, and reads those splits.
//
// It reads the footer of every Parquet file when a job is submitted, so a truncated file or a schema that
// differs is refused before any task runs. Its functions are safe for concurrent use.
package rowgroups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/data/split"
	"github.com/meshnode/meshnode/internal/core/task/ops"
	"github.com/meshnode/meshnode/internal/core/task/table"
	"github.com/meshnode/meshnode/internal/feature/tables/parquetfile"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

const (
	// concurrentFooters is the number of footers that are read at once.
	concurrentFooters = 16
	// minSampled is the least number of row groups in a sample. Files are often sorted, so fewer
	// would miss most keys.
	minSampled = 8
)

// Cut divides inputs as storage.CutInputs does, for a stage that begins with a scan.
func Cut(
	ctx context.Context, scan *ops.ParquetScan, g storage.Getter, p storage.Putter, inputs []storage.Source, cut storage.Cut,
) (protocol.CID, protocol.SplitTable, error) {
	groups, total, err := rowGroups(ctx, g, inputs, scan)
	if err != nil {
		return "", protocol.SplitTable{}, err
	}
	if cut.Sample > 0 && cut.Sample < total {
		groups = sample(groups, float64(cut.Sample)/float64(total))
	}
	return storage.PlanRanges(ctx, p, groups, cmp.Or(cut.Size, storage.DefaultSplitSize(total, cut.Slots)))
}

// Read is an ops.ParquetReader.
func Read(f ops.File, columns []string, each func(line []byte) error) error {
	file, err := parquetfile.Open(f.Name, f.Raw, f.Size)
	if err != nil {
		return err
	}
	rows, err := file.Select(columns)
	if err != nil {
		return err
	}
	for _, g := range file.RowGroups() {
		if g.Offset < f.Offset || g.Offset >= f.Offset+f.Length {
			continue
		}
		if err := rows.Scan(g, f.Range, each); err != nil {
			return err
		}
	}
	return nil
}

// file is an input file and what its footer says.
type file struct {
	name     string
	cid      protocol.CID
	size     int64
	selected table.Schema
	others   table.Schema // the columns that are not selected, if the scan must be complete
	groups   []storage.NamedRange
	err      error
}

func listFiles(ctx context.Context, g storage.Getter, inputs []storage.Source) (files []file, err error) {
	for _, in := range inputs {
		err := storage.Files(ctx, g, in.Root, func(below string, cid protocol.CID, size int64) error {
			name := path.Join(filepath.ToSlash(in.Name), below)
			if !storage.IsHidden(below) && !split.IsMetadata(name) {
				files = append(files, file{name: name, cid: cid, size: size})
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	if len(files) == 0 {
		return nil, errors.New("the inputs hold no Parquet file; names that begin with . or _ are skipped")
	}
	return files, nil
}

// rowGroups returns the row groups of all files in order, and their total weight.
func rowGroups(ctx context.Context, g storage.Getter, inputs []storage.Source, scan *ops.ParquetScan) (groups []storage.NamedRange, total int64, err error) {
	files, err := listFiles(ctx, g, inputs)
	if err != nil {
		return nil, 0, err
	}
	// The errors are reported in the order of the files.
	fanout.Each(concurrentFooters, files, func(i int, _ file) { files[i].err = files[i].read(ctx, g, scan) })
	typedBy := make([]*file, len(scan.Columns)) // the first file that knows each column's type
	for i := range files {
		f := &files[i]
		if f.err == nil {
			f.err = f.compare(&files[0], typedBy)
		}
		if f.err != nil {
			return nil, 0, fmt.Errorf("%s: %w", f.name, f.err)
		}
		for _, group := range f.groups {
			groups, total = append(groups, group), total+group.Weight
		}
	}
	return groups, total, nil
}

// read reads the file's footer.
func (f *file) read(ctx context.Context, g storage.Getter, scan *ops.ParquetScan) error {
	data, err := storage.NewFile(ctx, g, f.cid)
	if err != nil {
		return err
	}
	opened, err := parquetfile.Open(f.name, data, f.size)
	if err != nil {
		return err
	}
	rows, err := opened.Select(scan.Columns)
	if err != nil {
		return err
	}
	if f.selected = rows.Schema(); scan.Complete && len(opened.Schema()) > len(f.selected) {
		selected := f.selected.Names()
		f.others = slices.DeleteFunc(opened.Schema(), func(c table.Column) bool { return slices.Contains(selected, c.Name) })
	}
	for _, group := range opened.RowGroups() {
		r := protocol.Range{File: f.cid, Offset: group.Offset, Length: group.Length, Size: f.size}
		f.groups = append(f.groups, storage.NamedRange{Range: r, Name: f.name, Weight: rows.Size(group)})
	}
	return nil
}

// compare checks the file's schema against those of the earlier files, and updates typedBy.
func (f *file) compare(first *file, typedBy []*file) error {
	shared := func(c table.Column) bool { return c.Outer != "" && strings.Contains(first.name, c.Outer+"/") }
	if f.others = slices.DeleteFunc(f.others, shared); len(f.others) > 0 {
		return fmt.Errorf("its schema differs from that of %s, which lacks %s: list the columns that all files have in select",
			first.name, table.ListNames(f.others.Names()))
	}
	for i, c := range f.selected {
		switch other := typedBy[i]; {
		case c.Type == table.Untyped: // it holds only nulls, or comes from the path
		case other == nil:
			typedBy[i] = f
		case other.selected[i].Type != c.Type:
			return fmt.Errorf("its schema differs from that of %s: column %q has the type %s here and %s there",
				other.name, c.Name, c.Type, other.selected[i].Type)
		}
	}
	return nil
}

// sample returns about the given share of the row groups, evenly spaced.
func sample(groups []storage.NamedRange, share float64) []storage.NamedRange {
	out := make([]storage.NamedRange, min(len(groups), max(minSampled, int(share*float64(len(groups))))))
	for i := range out {
		out[i] = groups[int64(i)*int64(len(groups))/int64(len(out))]
	}
	return out
}
