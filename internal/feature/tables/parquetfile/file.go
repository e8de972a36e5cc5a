// Package parquetfile reads the columns of Parquet files (https://parquet.apache.org/docs) as the
// rows of package table.
//
// [Open] reads a file's footer, [File.Select] finds columns, and [Scanner.Scan] decodes a row group.
// Only the selected columns are read from the file. Directories named KEY=VALUE above a
// file, as Hive, Spark, pandas and DuckDB write them, add columns to it.
//
// This is the only package that uses a Parquet library. It starts no goroutines, and its types must
// be used by one goroutine at a time.
package parquetfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"

	"github.com/meshnode/meshnode/internal/core/task/table"
)

// Magic begins and ends a Parquet file. EncryptedMagic replaces it if the footer is encrypted.
const (
	Magic          = "PAR1"
	EncryptedMagic = "PARE"
)

// maxFooter bounds the metadata of a file, which every task that reads the file decodes.
const maxFooter = 64 << 20

// readBuffer is the size of the reads of one column.
const readBuffer = 64 << 10

// File is an open Parquet file.
type File struct {
	file    *parquet.File
	data    io.ReaderAt
	columns []column // those in the file, and then those in its path
	groups  []RowGroup
}

// column is a column of the file, or a constant from its path.
type column struct {
	table.Column
	leaf     int // its index in a row group, or -1 for a constant
	constant []byte
	format   formatter
	refusal  string // why the column cannot be read
}

// RowGroup is a part of a file that can be read alone.
type RowGroup struct {
	Offset, Length int64 // in bytes; offsets increase within a file
	FirstRow, Rows int64 // rows are counted from 0

	index int
}

// Open reads the metadata of a file. Path is the file's slash-separated path.
func Open(path string, data io.ReaderAt, size int64) (f *File, err error) {
	defer recoverCorruption(&err)
	footer, err := findFooter(data, size)
	if err != nil {
		return nil, err
	}
	encrypted, err := checkFooter(data, footer, size-footer)
	if err != nil {
		return nil, fmt.Errorf("the Parquet footer cannot be read: %w", err)
	}
	file, err := parquet.OpenFile(data, size, parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true), parquet.ReadBufferSize(readBuffer))
	if err != nil && encrypted {
		return nil, errEncrypted
	} else if err != nil {
		return nil, fmt.Errorf("the Parquet footer cannot be read: %w", err)
	}
	f = &File{file: file, data: data}
	elements := file.Metadata().Schema
	leaves := slices.DeleteFunc(slices.Clone(elements[1:]), func(e format.SchemaElement) bool { return !e.Type.Valid || e.NumChildren.V > 0 })
	for _, c := range file.Root().Columns() {
		f.addColumn(c, leaves)
	}
	f.addPartitions(path)
	if err := f.checkConcatenation(footer); err != nil {
		return nil, err
	}
	return f, f.findRowGroups()
}

var errEncrypted = errors.New("it is an encrypted Parquet file, which is not supported: write it again without encryption")

// findFooter returns the offset of the footer, or explains the common reasons why there is none.
func findFooter(data io.ReaderAt, size int64) (int64, error) {
	var head [4]byte
	var tail [8]byte
	if size < int64(len(head)+len(tail)) {
		return 0, fmt.Errorf("it has only %d bytes, so it is truncated or not a Parquet file", size)
	}
	if n, err := data.ReadAt(head[:], 0); n < len(head) {
		return 0, err
	}
	if n, err := data.ReadAt(tail[:], size-int64(len(tail))); n < len(tail) {
		return 0, err
	}
	footer := int64(binary.LittleEndian.Uint32(tail[:]))
	switch {
	case string(head[:]) == EncryptedMagic:
		return 0, errEncrypted
	case string(head[:]) != Magic:
		return 0, fmt.Errorf("it is not a Parquet file: it begins with %q instead of %q", head[:], Magic)
	case string(tail[4:]) != Magic:
		return 0, fmt.Errorf("the Parquet file is truncated: it ends at byte %d without a footer; copy it again, or wait until it is completely written", size)
	case footer > maxFooter:
		return 0, fmt.Errorf("the Parquet footer has %d bytes, but the limit is %d MiB: write smaller files or larger row groups", footer, maxFooter>>20)
	case footer > size-int64(len(head)+len(tail)):
		return 0, fmt.Errorf("the Parquet footer cannot be read: it declares %d bytes, but the file has %d", footer, size)
	}
	return size - int64(len(tail)) - footer, nil
}

// recoverCorruption turns a panic into an error, because the library panics on some invalid files.
func recoverCorruption(err *error) {
	if r := recover(); r != nil {
		*err = fmt.Errorf("the Parquet file is corrupt: %v", r)
	}
}

// addColumn adds a column. The fields of a struct become columns with dotted names.
func (f *File) addColumn(c *parquet.Column, leaves []format.SchemaElement) {
	out := column{Name: strings.Join(c.Path(), "."), leaf: c.Index()}
	switch {
	case c.Repeated() || slices.ContainsFunc(c.Columns(), (*parquet.Column).Repeated) && c.Type().LogicalType() != nil:
		out.refusal = "a list or map"
	case c.Leaf():
		out.Float = c.Type().Kind() == parquet.Float || c.Type().Kind() == parquet.Double
		if out.Type, out.format = formatterOf(&leaves[c.Index()], c.Type()); out.format == nil {
			out.refusal = "the type " + c.Type().String()
		}
	case c.Type().LogicalType() != nil:
		out.refusal = "the type " + c.Type().String()
	default:
		for _, child := range c.Columns() {
			f.addColumn(child, leaves)
		}
		return
	}
	f.columns = append(f.columns, out)
}

// nullPartitions are the names that Hive and DuckDB give to the partition for null.
var nullPartitions = []string{"__HIVE_DEFAULT_PARTITION__", "NULL"}

// addPartitions adds a column for each KEY=VALUE directory, unless the file stores it too. If
// several directories have the same key, the innermost counts.
func (f *File) addPartitions(path string) {
	dirs := strings.Split(path, "/")
	stored, outer := len(f.columns), false
	for _, dir := range slices.Backward(dirs[:len(dirs)-1]) {
		key, value, ok := strings.Cut(dir, "=")
		if !ok || key == "" {
			outer = true
			continue
		}
		c := column{Name: unescapePath(key), leaf: -1}
		if outer {
			c.Outer = dir
		}
		if value == "" {
			c.constant = []byte(table.EmptyString)
		} else if !slices.Contains(nullPartitions, value) {
			c.constant = table.AppendEscaped(nil, []byte(unescapePath(value)))
		}
		if _, err := f.Schema().Index(c.Name); err != nil {
			f.columns = slices.Insert(f.columns, stored, c)
		}
	}
}

func unescapePath(text string) string {
	if plain, err := url.PathUnescape(text); err == nil {
		return plain
	}
	return text // the writer did not escape its percent signs
}

// findRowGroups locates the row groups that have rows.
func (f *File) findRowGroups() error {
	rows := int64(0)
	for i, g := range f.file.Metadata().RowGroups {
		if g.NumRows == 0 {
			continue
		}
		start, end := f.file.Size(), int64(0)
		for _, c := range g.Columns {
			if c.FilePath != "" {
				return errors.New("it is a Parquet summary file, whose data is in other files: read those instead")
			}
			offset, length := chunkRange(&c.MetaData)
			if offset < 0 || length < 0 || length > f.file.Size()-offset {
				return fmt.Errorf("the Parquet file is truncated or corrupt: row group %d needs bytes %d to %d, but the file has %d",
					i+1, offset, offset+length, f.file.Size())
			}
			start, end = min(start, offset), max(end, offset+length)
		}
		n := len(f.groups)
		overlaps := n > 0 && start < f.groups[n-1].Offset+f.groups[n-1].Length
		if g.NumRows < 0 || end <= start || overlaps {
			return fmt.Errorf("the Parquet file is corrupt: row group %d has no data, or overlaps the previous one", i+1)
		}
		f.groups = append(f.groups, RowGroup{Offset: start, Length: end - start, FirstRow: rows, Rows: g.NumRows, index: i})
		rows += g.NumRows
	}
	return nil
}

// checkConcatenation detects files that were joined with cat. Only the last one's footer is read,
// and its offsets point into the first. The bytes that it does not account for are then exactly the
// earlier files.
func (f *File) checkConcatenation(footer int64) error {
	end := int64(len(Magic))
	for _, g := range f.file.Metadata().RowGroups {
		for _, c := range g.Columns {
			offset, length := chunkRange(&c.MetaData)
			end = max(end, offset+length, c.ColumnIndexOffset+int64(c.ColumnIndexLength), c.OffsetIndexOffset+int64(c.OffsetIndexLength))
		}
	}
	var seam [2 * len(Magic)]byte
	at := footer - end - int64(len(Magic))
	if at < 0 {
		return nil
	}
	if n, err := f.data.ReadAt(seam[:], at); n < len(seam) {
		return err
	}
	if string(seam[:]) == Magic+Magic {
		return errors.New("it consists of several Parquet files, which cannot be concatenated: read the original files instead")
	}
	return nil
}

// chunkRange returns the bytes of one column in one row group.
func chunkRange(m *format.ColumnMetaData) (offset, length int64) {
	if m.DictionaryPageOffset != 0 {
		return m.DictionaryPageOffset, m.TotalCompressedSize
	}
	return m.DataPageOffset, m.TotalCompressedSize
}

// RowGroups returns the row groups that have rows, in order.
func (f *File) RowGroups() []RowGroup { return f.groups }

// Schema returns all columns, including those that cannot be read.
func (f *File) Schema() table.Schema {
	s := make(table.Schema, len(f.columns))
	for i := range f.columns {
		s[i] = f.columns[i].Column
	}
	return s
}
