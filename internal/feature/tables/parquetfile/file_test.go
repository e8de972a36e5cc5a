package parquetfile_test

import (
	"bytes"
	"io"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"
	"github.com/parquet-go/parquet-go/deprecated"

	"github.com/meshnode/meshnode/internal/feature/tables/parquetfile"
)

func write[T any](t testing.TB, rows []T, options ...parquet.WriterOption) []byte {
	t.Helper()
	var file bytes.Buffer
	if err := parquet.Write(&file, rows, options...); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

// countingReader counts the bytes that are read.
type countingReader struct {
	*bytes.Reader
	n int
}

func (c *countingReader) ReadAt(p []byte, offset int64) (int, error) {
	c.n += len(p)
	return c.Reader.ReadAt(p, offset)
}

// read returns the rows of some columns, and the number of bytes that it took.
func read(path string, data []byte, columns ...string) (string, int, error) {
	r := &countingReader{Reader: bytes.NewReader(data)}
	f, err := parquetfile.Open(path, r, r.Size())
	if err != nil {
		return "", 0, err
	}
	rows, err := f.Select(columns)
	if err != nil {
		return "", 0, err
	}
	var out []byte
	open := func(offset, length int64) io.ReadCloser { return io.NopCloser(io.NewSectionReader(r, offset, length)) }
	for _, g := range f.RowGroups() {
		if err := rows.Scan(g, open, func(line []byte) error { out = append(append(out, line...), '\n'); return nil }); err != nil {
			return "", 0, err
		}
	}
	return string(out), r.n, nil
}

type place struct {
	City *string `parquet:"city"`
}

type typed struct {
	Text     *string          `parquet:"text"`
	Unsigned uint64           `parquet:"unsigned"`
	Float    float32          `parquet:"float"`
	Double   float64          `parquet:"double"`
	Flag     bool             `parquet:"flag"`
	Price    int64            `parquet:"price,decimal(2:12)"`
	Wide     [16]byte         `parquet:"wide,decimal(4:38)"`
	Day      int32            `parquet:"day,date"`
	At       int64            `parquet:"at,timestamp(microsecond)"`
	Legacy   deprecated.Int96 `parquet:"legacy"`
	Place    *place           `parquet:"place"`
	Tags     []string         `parquet:"tags,list"`
}

func typedRows() []typed {
	minusOne := [16]byte(bytes.Repeat([]byte{0xff}, 16))
	return []typed{
		{Text: new("a\tb\n\\"), Unsigned: math.MaxUint64, Float: 0.1, Double: 1e-7, Flag: true, Price: -5, Wide: [16]byte{7: 1}, Day: 19723,
			At: 1_704_164_645_500_000, Legacy: deprecated.Int96{1000, 0, 2440589}, Place: &place{new("Oslo")}, Tags: []string{"x", "y"}},
		{Text: new(""), Double: math.Inf(-1), Price: 1250, Wide: minusOne, Day: -1, At: -1, Legacy: deprecated.Int96{0, 0, 2440587}, Place: &place{}},
		{Wide: [16]byte{0: 0xff}, Legacy: deprecated.Int96{0, 0, 2440588}},
	}
}

func TestValues(t *testing.T) {
	want := map[string]string{
		"text": `a\tb\n\\|\e||`, "unsigned": "18446744073709551615|0|0|", "float": "0.1|0|0|", "double": "1e-07|-Infinity|0|",
		"flag": "true|false|false|", "price": "-0.05|12.5|0|", "day": "2024-01-01|1969-12-31|1970-01-01|",
		"wide":       "1844674407370955.1616|-0.0001|-132922799578491587290380706028034.4576|",
		"at":         "2024-01-02 03:04:05.5|1969-12-31 23:59:59.999999|1970-01-01 00:00:00|",
		"legacy":     "1970-01-02 00:00:00.000001|1969-12-31 00:00:00|1970-01-01 00:00:00|",
		"place.city": "Oslo|||", "zone": "a/b|a/b|a/b|", "year": "|||", "run": "1|1|1|", "month": "|||",
	}
	const path = "/run=1/zone=far/sales/zone=a%2Fb/month=NULL/year=__HIVE_DEFAULT_PARTITION__/flag=no/part.parquet"
	for _, codec := range []compress.Codec{&parquet.Uncompressed, &parquet.Snappy, &parquet.Gzip, &parquet.Brotli, &parquet.Zstd, &parquet.Lz4Raw} {
		data := write(t, typedRows(), parquet.Compression(codec), parquet.MaxRowsPerRowGroup(2))
		for column, want := range want {
			if got, _, err := read(path, data, column); strings.ReplaceAll(got, "\n", "|") != want {
				t.Errorf("%v, %s: got %q, %v; want %q", codec, column, got, err, want)
			}
		}
	}
}

func TestRefusals(t *testing.T) {
	data := write(t, typedRows())
	plainFooter := parquet.WithEncryption(&parquet.EncryptionConfig{FooterKey: make([]byte, 16)})
	for _, c := range []struct {
		data         []byte
		column, want string
	}{
		{data, "tags", `column "tags" holds a list or map`},
		{data, "sales", `there is no column "sales": the columns are text, unsigned,`},
		{data[:len(data)/2], "text", "truncated: it ends at byte"},
		{nil, "text", "it has only 0 bytes"},
		{[]byte("city,amount\nOslo,1\n"), "city", "not a Parquet file"},
		{append([]byte("PARE"), data[4:]...), "text", "encrypted"},
		{write(t, typedRows(), plainFooter), "text", "it is an encrypted Parquet file"},
	} {
		if _, _, err := read("run=1/sales/x.parquet", c.data, c.column); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want an error with %q", err, c.want)
		}
	}
}

func TestOnlySelectedColumnsAreRead(t *testing.T) {
	type row struct {
		Small int32 `parquet:"small"`
		Large int64 `parquet:"large"`
	}
	rows := make([]row, 200_000)
	data := write(t, rows, parquet.Compression(&parquet.Uncompressed))
	for column, size := range map[string]int{"small": 4, "large": 8} { // the large one is streamed
		got, n, err := read("x", data, column)
		if err != nil || got != strings.Repeat("0\n", len(rows)) || n > size*len(rows)+100_000 {
			t.Errorf("%s: read %d of %d bytes for %d bytes of rows: %v", column, n, len(data), len(got), err)
		}
	}
}

// TestDamageLosesNoRows flips bits in the pages and their headers.
func TestDamageLosesNoRows(t *testing.T) {
	data := write(t, typedRows(), parquet.Compression(&parquet.Snappy))
	rng := rand.New(rand.NewPCG(1, 1))
	for range 300 {
		damaged := bytes.Clone(data)
		damaged[rng.IntN(len(data)/3)] ^= 1 << rng.IntN(8)
		if got, _, err := read("x", damaged, "text", "price", "wide", "at"); err == nil && strings.Count(got, "\n") != 3 {
			t.Fatalf("a damaged file gave %q", got)
		}
	}
}
