package parquetfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"

	"github.com/meshnode/meshnode/internal/core/task/table"
)

const (
	// batchValues is the number of values that are taken from a page at once.
	batchValues = 256
	// smallChunk is the size up to which a column of a row group is read in one piece.
	smallChunk = 1 << 20
)

var codecs = []format.CompressionCodec{format.Uncompressed, format.Snappy, format.Gzip, format.Brotli, format.Zstd, format.Lz4Raw}

// Scanner reads some columns of a file.
type Scanner struct {
	f       *File
	columns []*column
}

// Select returns a Scanner for the named columns, or an error if one cannot be read.
func (f *File) Select(names []string) (_ *Scanner, err error) {
	defer recoverCorruption(&err)
	s, schema := &Scanner{f: f}, f.Schema()
	known := schema.Names()
	for _, name := range names {
		i := slices.Index(known, name)
		if i < 0 || slices.Contains(known[i+1:], name) {
			if i, err = schema.Index(name); err != nil {
				return nil, err
			}
		}
		c := &f.columns[i]
		if c.refusal != "" {
			return nil, fmt.Errorf("column %q holds %s, which is not supported: list the other columns in select", c.Name, c.refusal)
		}
		if err := f.checkChunks(c); err != nil {
			return nil, err
		}
		s.columns = append(s.columns, c)
	}
	return s, nil
}

// checkChunks checks the metadata of a column in every row group.
func (f *File) checkChunks(c *column) error {
	if c.leaf < 0 {
		return nil
	}
	all := f.file.Metadata().RowGroups
	for i, g := range all {
		if values := g.Columns[c.leaf].MetaData.NumValues; values != g.NumRows {
			return fmt.Errorf("the Parquet file is corrupt: row group %d has %d rows, but %d values of column %q", i+1, g.NumRows, values, c.Name)
		}
	}
	for _, g := range f.groups {
		switch codec := all[g.index].Columns[c.leaf].MetaData.Codec; {
		case !slices.Contains(codecs, codec):
			return fmt.Errorf("column %q is compressed with %v, which is not supported: "+
				"write the file with snappy, zstd, gzip, brotli or lz4_raw", c.Name, codec)
		case codec != all[0].Columns[c.leaf].MetaData.Codec: // the library uses the first for all
			return fmt.Errorf("column %q changes its compression in row group %d, which is not supported: "+
				"write the file again with one codec", c.Name, g.index+1)
		}
	}
	return nil
}

// Schema returns the selected columns.
func (s *Scanner) Schema() table.Schema {
	var schema table.Schema
	for _, c := range s.columns {
		schema = append(schema, c.Column)
	}
	return schema
}

// Size estimates the bytes of the rows that Scan produces for a row group.
func (s *Scanner) Size(g RowGroup) int64 {
	const fieldSize = 8 // dictionaries make the stored size much smaller than the text
	size := g.Rows
	for _, c := range s.columns {
		stored := int64(0)
		if c.leaf >= 0 {
			stored = s.f.file.Metadata().RowGroups[g.index].Columns[c.leaf].MetaData.TotalUncompressedSize
		}
		size += max(stored, g.Rows*fieldSize)
	}
	return size
}

// Scan calls emit with each row of a row group. The line is valid only during the call. Open
// returns a stream of a range of the file, so that each large column is read sequentially. Errors
// name the row, counted from 1 in the file.
func (s *Scanner) Scan(g RowGroup, open func(offset, length int64) io.ReadCloser, emit func(line []byte) error) (err error) {
	defer recoverCorruption(&err)
	cursors := make([]cursor, len(s.columns))
	for i, c := range s.columns {
		cursors[i].column = c
		if c.leaf < 0 {
			continue
		}
		offset, length := chunkRange(&s.f.file.Metadata().RowGroups[g.index].Columns[c.leaf].MetaData)
		var chunk io.Reader
		if length > smallChunk {
			r := open(offset, length)
			defer r.Close() // it is only read
			chunk = r
		} else { // neighbors share a block of the store, which one reader fetches once
			data := make([]byte, length)
			if n, err := s.f.data.ReadAt(data, offset); n < len(data) {
				return err
			}
			chunk = bytes.NewReader(data)
		}
		cursors[i].pages = s.f.openPages(g.index, c.leaf, chunk)
		defer cursors[i].close()
	}
	var line []byte
	for row := g.FirstRow + 1; row <= g.FirstRow+g.Rows; row++ {
		line = line[:0]
		for i := range cursors {
			if i > 0 {
				line = append(line, '\t')
			}
			if line, err = cursors[i].appendNext(line); err != nil {
				return fmt.Errorf("row %d (row group %d): column %q cannot be decoded: %w: "+
					"write the file again, or read it with meshnode sql \"QUERY\"", row, g.index+1, cursors[i].Name, err)
			}
		}
		if err := emit(line); err != nil {
			return fmt.Errorf("row %d: %w", row, err)
		}
	}
	return nil
}

// cursor is a position in one column of a row group.
type cursor struct {
	*column
	pages  *parquet.FilePages // nil for a constant
	page   parquet.Page
	values parquet.ValueReader // of page
	batch  []parquet.Value
	next   int // in batch
}

// appendNext appends the next value as a field.
func (c *cursor) appendNext(dst []byte) ([]byte, error) {
	if c.pages == nil {
		return append(dst, c.constant...), nil
	}
	for c.next == len(c.batch) {
		if err := c.fill(); err != nil {
			return dst, err
		}
	}
	v := c.batch[c.next]
	c.next++
	if v.IsNull() {
		return dst, nil
	}
	return c.format(dst, v), nil
}

// fill reads more values, or moves to the next page.
func (c *cursor) fill() (err error) {
	defer recoverCorruption(&err) // here, so that the error names the row and column
	if c.values != nil {
		n, err := c.values.ReadValues(c.batch[:batchValues])
		c.batch, c.next = c.batch[:n], 0
		if err != nil && err != io.EOF { // readers return io.EOF unwrapped
			return err
		}
		if n > 0 {
			return nil
		}
	}
	parquet.Release(c.page)
	c.page, c.values = nil, nil
	page, err := c.pages.ReadPage()
	if err == io.EOF {
		return errors.New("it has fewer values than the row group has rows")
	} else if err != nil {
		return err
	}
	c.page = page
	c.values = page.Values()
	c.batch = slices.Grow(c.batch, batchValues)
	return nil
}

func (c *cursor) close() {
	parquet.Release(c.page)
	_ = c.pages.Close() // it only releases buffers
}
