package parquetfile

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"math"
	"sync"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/encoding"
	"github.com/parquet-go/parquet-go/encoding/delta"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

// The library misreads or refuses some pages of common writers, and its decoders cannot be replaced.
// pageStream therefore labels such pages with these private encodings.
const (
	wideDeltasCode format.Encoding = 1000 + iota
	paddedInt96Code
)

var registerEncodings = sync.OnceFunc(func() {
	parquet.RegisterEncoding(new(wideDeltas))
	parquet.RegisterEncoding(new(paddedInt96))
})

// wideDeltas decodes 32-bit integers whose deltas may have 33 bits, as DuckDB writes them.
type wideDeltas struct{ delta.BinaryPackedEncoding }

func (*wideDeltas) Encoding() format.Encoding { return wideDeltasCode }

func (e *wideDeltas) DecodeInt32(dst []int32, src []byte) ([]int32, error) {
	wide, err := e.DecodeInt64(nil, src)
	dst = dst[:0]
	for _, n := range wide {
		dst = append(dst, int32(n)) // other writers rely on overflow
	}
	return dst, err
}

// paddedInt96 ignores the bytes that fastparquet adds after the values.
type paddedInt96 struct{ encoding.NotSupported }

func (*paddedInt96) Encoding() format.Encoding { return paddedInt96Code }

func (*paddedInt96) DecodeInt96(dst []deprecated.Int96, src []byte) ([]deprecated.Int96, error) {
	const size = 12
	return parquet.Plain.DecodeInt96(dst, src[:len(src)-len(src)%size])
}

// pageStream is an io.ReaderAt for the sequential reads of one column chunk. It corrects the header
// of each page.
type pageStream struct {
	r     *bufio.Reader
	chunk format.ColumnMetaData
	at    int64
	page  io.Reader // the rest of the current page
}

// openPages returns the pages of a column in a row group, whose bytes r holds.
func (f *File) openPages(group, leaf int, r io.Reader) *parquet.FilePages {
	registerEncodings()
	m := &f.file.Metadata().RowGroups[group].Columns[leaf].MetaData
	offset, length := chunkRange(m)
	pages := &pageStream{r: bufio.NewReader(r), chunk: *m, at: offset, page: bytes.NewReader(nil)}
	m.TotalCompressedSize = math.MaxInt64 - offset // headers may grow, so r must decide where the chunk ends
	defer func() { m.TotalCompressedSize = length }()
	return f.file.RowGroups()[group].ColumnChunks()[leaf].(*parquet.FileColumnChunk).PagesFrom(pages)
}

// ReadAt stops at the end of a page, which the library's buffer accepts.
func (s *pageStream) ReadAt(p []byte, offset int64) (int, error) {
	if offset != s.at {
		return 0, errors.New("its pages are out of order")
	}
	for {
		n, err := s.page.Read(p)
		s.at += int64(n)
		if n > 0 || err != io.EOF {
			return n, err
		}
		if err := s.nextPage(); err != nil {
			return 0, err
		}
	}
}

func (s *pageStream) nextPage() error {
	var h format.PageHeader
	if err := decodeThrift(s.r, s.chunk.TotalCompressedSize, &h); err != nil {
		return err
	}
	if err := checkPage(&h, &s.chunk); err != nil {
		return err
	}
	v2 := &h.DataPageHeaderV2.V
	for _, e := range []*format.Encoding{&h.DataPageHeader.V.Encoding, &v2.Encoding} {
		if s.chunk.Type == format.Int32 && *e == format.DeltaBinaryPacked {
			*e = wideDeltasCode
		} else if s.chunk.Type == format.Int96 && *e == format.Plain {
			*e = paddedInt96Code
		}
	}
	if h.CompressedPageSize == v2.DefinitionLevelsByteLength+v2.RepetitionLevelsByteLength {
		v2.IsCompressed = thrift.New(false) // for a page of nulls, Spark writes no compressed data at all
	}
	header, err := thrift.Marshal(new(thrift.CompactProtocol), &h)
	s.page = io.MultiReader(bytes.NewReader(header), io.LimitReader(s.r, int64(h.CompressedPageSize)))
	return err
}
