package parquetfile_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net/url"
	"runtime"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"

	"github.com/meshnode/meshnode/internal/core/task/table"
	"github.com/meshnode/meshnode/internal/feature/tables/parquetfile"
)

// FuzzFile checks that a file is either refused or gives the rows that its footer declares, and that a
// size in a damaged file does not decide how much memory it takes.
func FuzzFile(f *testing.F) {
	for i, codec := range []compress.Codec{&parquet.Uncompressed, &parquet.Snappy} {
		f.Add(write(f, typedRows(), parquet.Compression(codec), parquet.DataPageVersion(i+1)))
		f.Add(write(f, []place{{new("Oslo")}, {}, {new("Rome")}}, parquet.Compression(codec), parquet.MaxRowsPerRowGroup(2)))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		const limit = 256 << 20
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		scanAll(t, data)
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; used > limit {
			t.Fatalf("a file of %d bytes took %d MiB", len(data), used>>20)
		}
	})
}

// scanAll reads the start of each column in each row group.
func scanAll(t *testing.T, data []byte) {
	const enoughRows = 1000
	r := bytes.NewReader(data)
	file, err := parquetfile.Open("x", r, r.Size())
	if err != nil {
		return
	}
	open := func(offset, length int64) io.ReadCloser { return io.NopCloser(io.NewSectionReader(r, offset, length)) }
	end := int64(0)
	for _, g := range file.RowGroups() {
		if g.Offset < end || g.Offset+g.Length > r.Size() || g.Rows <= 0 {
			t.Fatalf("the row group %+v is empty, or outside of bytes %d to %d", g, end, r.Size())
		}
		end = g.Offset + g.Length
		for _, name := range file.Schema().Names() {
			scanner, err := file.Select([]string{name})
			if err != nil {
				continue
			}
			rows := int64(0)
			err = scanner.Scan(g, open, func(line []byte) error {
				if bytes.ContainsAny(line, "\t\r\n") {
					t.Fatalf("column %q has the unescaped field %q", name, line)
				}
				if rows++; rows == enoughRows {
					return errors.New("enough")
				}
				return nil
			})
			if err == nil && rows != g.Rows {
				t.Fatalf("column %q has %d of %d rows", name, rows, g.Rows)
			}
		}
	}
}

// FuzzValues checks that text, partition values and decimals of any size are read as they were written.
func FuzzValues(f *testing.F) {
	f.Add("a\tb\\", "a/b=%", []byte{0xff})
	f.Add("", "", []byte{0x80, 0, 0, 0, 0, 0, 0, 0, 0})
	f.Add(`\e`, "\n", []byte{0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, text, partition string, digits []byte) {
		type row struct {
			Text string   `parquet:"text"`
			Wide [16]byte `parquet:"wide,decimal(4:38)"`
		}
		if len(digits) == 0 || len(digits) > 16 || partition == "NULL" || partition == "__HIVE_DEFAULT_PARTITION__" {
			return
		}
		in, unscaled := row{Text: text}, new(big.Int).SetBytes(digits)
		if digits[0] >= 0x80 {
			in.Wide = [16]byte(bytes.Repeat([]byte{0xff}, 16))
			unscaled.Sub(unscaled, new(big.Int).Lsh(big.NewInt(1), uint(8*len(digits))))
		}
		copy(in.Wide[16-len(digits):], digits)
		number := new(big.Rat).SetFrac(unscaled, big.NewInt(10_000)).FloatString(4)
		number = strings.TrimSuffix(strings.TrimRight(number, "0"), ".")
		want := fmt.Sprintf("%s\t%s\t%s\n", field(text), field(partition), number)
		got, _, err := read("key="+url.PathEscape(partition)+"/x", write(t, []row{in}), "text", "key", "wide")
		if got != want {
			t.Fatalf("got %q, %v; want %q", got, err, want)
		}
	})
}

// field returns text, which is not null, as a field.
func field(text string) string {
	if text == "" {
		return table.EmptyString
	}
	return string(table.AppendEscaped(nil, []byte(text)))
}
