package parquetfile

import (
	"bufio"
	"fmt"
	"io"

	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

// The library allocates whatever size a file declares before it reads the data. One damaged byte could
// therefore exhaust the node's memory, which recoverCorruption cannot catch. These checks come first.

// trustedPage is the uncompressed size up to which a page is accepted even if the footer disagrees,
// because a writer may have miscounted.
const trustedPage = 16 << 20

// boundedThrift refuses strings and lists that are longer than the data that contains them.
type boundedThrift struct {
	thriftReader
	limit int64
}

// thriftReader is embedded under another name, because it has a method Reader.
type thriftReader = thrift.Reader

// decodeThrift decodes a value of at most limit bytes.
func decodeThrift(r *bufio.Reader, limit int64, v any) error {
	return thrift.NewDecoder(boundedThrift{new(thrift.CompactProtocol).NewReader(r), limit}).Decode(v)
}

func (b boundedThrift) check(n int64, err error) error {
	if err == nil && n > b.limit {
		return fmt.Errorf("it declares a length of %d in %d bytes", n, b.limit)
	}
	return err
}

func (b boundedThrift) ReadBytes() ([]byte, error) {
	n, err := b.ReadLength()
	if err := b.check(int64(n), err); err != nil {
		return nil, err
	}
	data := make([]byte, n)
	_, err = io.ReadFull(b.Reader(), data)
	return data, err
}

func (b boundedThrift) ReadList() (thrift.List, error) {
	list, err := b.thriftReader.ReadList()
	return list, b.check(int64(list.Size), err)
}

// checkFooter checks that the footer holds all the elements that it declares, without keeping any. It
// reports whether the footer names an encryption algorithm.
func checkFooter(data io.ReaderAt, offset, length int64) (encrypted bool, err error) {
	var footer struct {
		Encryption *struct{} `thrift:"8,optional"` // format.FileMetaData.EncryptionAlgorithm
	}
	err = decodeThrift(bufio.NewReaderSize(io.NewSectionReader(data, offset, length), readBuffer), length, &footer)
	return footer.Encryption != nil, err
}

// checkPage checks that a page is no larger than the column chunk that contains it.
func checkPage(h *format.PageHeader, chunk *format.ColumnMetaData) error {
	values := max(h.DataPageHeader.V.NumValues, h.DataPageHeaderV2.V.NumValues)
	size := int64(h.UncompressedPageSize)
	switch {
	case int64(h.CompressedPageSize) > chunk.TotalCompressedSize, size > max(chunk.TotalUncompressedSize, trustedPage):
		return fmt.Errorf("a page declares %d bytes, or %d after decompression, which is more than its column has", h.CompressedPageSize, size)
	case int64(values) > chunk.NumValues:
		return fmt.Errorf("a page declares %d values, but its column has %d", values, chunk.NumValues)
	case int64(h.DictionaryPageHeader.V.NumValues) > 8*size: // a value takes at least one bit
		return fmt.Errorf("a dictionary declares %d values in %d bytes", h.DictionaryPageHeader.V.NumValues, size)
	}
	return nil
}
