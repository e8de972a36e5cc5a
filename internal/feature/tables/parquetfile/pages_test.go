package parquetfile_test

import (
	"bytes"
	"fmt"
	"math"
	"testing"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress/snappy"
	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/encoding"
	"github.com/parquet-go/parquet-go/encoding/delta"
)

// duckDBDeltas computes the deltas of 32-bit integers in 64 bits.
type duckDBDeltas struct{ delta.BinaryPackedEncoding }

func (e *duckDBDeltas) EncodeInt32(dst []byte, src []int32) ([]byte, error) {
	wide := make([]int64, len(src))
	for i, n := range src {
		wide[i] = int64(n)
	}
	return e.EncodeInt64(dst, wide)
}

type anyEncoding = encoding.Encoding

// fastparquetPlain adds eight bytes to each page.
type fastparquetPlain struct{ anyEncoding }

func (e fastparquetPlain) EncodeInt96(dst []byte, src []deprecated.Int96) ([]byte, error) {
	dst, err := e.anyEncoding.EncodeInt96(dst, src)
	return append(dst, make([]byte, 8)...), err
}

// sparkSnappy compresses nothing to nothing, which is not valid Snappy.
type sparkSnappy struct{ snappy.Codec }

func (c *sparkSnappy) Encode(dst, src []byte) ([]byte, error) {
	if len(src) == 0 {
		return dst[:0], nil
	}
	return c.Codec.Encode(dst, src)
}

func TestPagesOfOtherWriters(t *testing.T) {
	extreme := func(i int) int32 { return []int32{math.MinInt32, math.MaxInt32, int32(i)}[min(i%50, 2)] }
	integers := func(i int) (any, string) { return extreme(i), fmt.Sprint(extreme(i)) }
	for name, c := range map[string]struct {
		node  parquet.Node
		value func(row int) (any, string)
	}{
		"deltas of 33 bits":    {parquet.Encoded(parquet.Leaf(parquet.Int32Type), new(duckDBDeltas)), integers},
		"deltas that overflow": {parquet.Encoded(parquet.Leaf(parquet.Int32Type), &parquet.DeltaBinaryPacked), integers},
		"padded INT96": {
			parquet.Encoded(parquet.Leaf(parquet.Int96Type), fastparquetPlain{&parquet.Plain}),
			func(int) (any, string) { return deprecated.Int96{0, 0, 2440589}, "1970-01-02 00:00:00" },
		},
		"empty pages": {parquet.Optional(parquet.Leaf(parquet.FloatType)), func(int) (any, string) { return nil, "" }},
	} {
		var rows []parquet.Row
		want := ""
		for i := range 1000 {
			value, text := c.value(i)
			rows, want = append(rows, parquet.Row{parquet.ValueOf(value)}), want+text+"\n"
		}
		for _, version := range []int{1, 2} {
			var file bytes.Buffer
			w := parquet.NewWriter(&file, parquet.NewSchema("t", parquet.Group{"x": c.node}),
				parquet.DataPageVersion(version), parquet.PageBufferSize(1000), parquet.Compression(new(sparkSnappy)))
			if _, err := w.WriteRows(rows); err != nil || w.Close() != nil {
				t.Fatalf("%s cannot be written: %v", name, err)
			}
			if got, _, err := read("x", file.Bytes(), "x"); got != want {
				t.Errorf("%s in pages of version %d: got %.60q, %v; want %.60q", name, version, got, err, want)
			}
		}
	}
}
