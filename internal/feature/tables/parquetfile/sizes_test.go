package parquetfile_test

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"

	"github.com/meshnode/meshnode/internal/feature/tables/parquetfile"
)

func TestDeclaredSizesAreCheckedFirst(t *testing.T) {
	const huge, start = 1 << 30, len(parquetfile.Magic)
	file := write(t, []place{{new(strings.Repeat("x", 100))}}, parquet.Compression(&parquet.Uncompressed))
	protocol := new(thrift.CompactProtocol)
	withHeader := func(change func(*format.PageHeader)) []byte {
		var h format.PageHeader
		if err := thrift.NewDecoder(protocol.NewReader(bytes.NewReader(file[start:]))).Decode(&h); err != nil {
			t.Fatal(err)
		}
		change(&h)
		header, err := thrift.Marshal(protocol, &h)
		if err != nil {
			t.Fatal(err)
		}
		return slices.Concat(file[:start], header, file[start+len(header):])
	}
	// In Thrift's compact encoding, these begin a list of structs in field 2, and a string in field 1
	// of field 5 of field 5. Those are the schema of a file and the maximum of a page.
	schema := binary.AppendUvarint([]byte{0x29, 0xfc}, huge)
	maximum := binary.AppendUvarint([]byte{0x5c, 0x5c, 0x18}, huge)
	magic := []byte(parquetfile.Magic)
	for name, damaged := range map[string][]byte{
		"stored size": withHeader(func(h *format.PageHeader) { h.CompressedPageSize = huge }),
		"full size":   withHeader(func(h *format.PageHeader) { h.UncompressedPageSize = huge }),
		"values":      withHeader(func(h *format.PageHeader) { h.DataPageHeaderV2.V.NumValues = huge }),
		"dictionary": withHeader(func(h *format.PageHeader) {
			h.DictionaryPageHeader = thrift.New(format.DictionaryPageHeader{NumValues: huge})
		}),
		"statistics": slices.Concat(magic, maximum, file[start+len(maximum):]),
		"schema":     slices.Concat(magic, binary.LittleEndian.AppendUint32(schema, uint32(len(schema))), magic),
	} {
		if _, _, err := read("x", damaged, "city"); err == nil || !strings.Contains(err.Error(), "declares") {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
