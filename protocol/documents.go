package protocol

// This file defines the documents that tasks exchange. Each is a single dag-cbor block, so its
// links are followed like those of any other block.

// Range is a part of a file that a task reads: the bytes from Offset to Offset+Length. The reader
// moves both ends forward to the next record boundary.
type Range struct {
	_      struct{} `cbor:",toarray"`
	File   CID
	Offset int64
	Length int64
	Size   int64 // of the whole file
	Pack   Pack  // the file's compression; a compressed file is always a single range
}

// rangeV1 is the original encoding of a Range, without Pack. It is still used for uncompressed
// files, because a program's random seed derives from the encoding of its input.
type rangeV1 struct {
	_      struct{} `cbor:",toarray"`
	File   CID
	Offset int64
	Length int64
	Size   int64
}

// plainRange is a Range without its methods.
type plainRange Range

// MarshalCBOR implements cbor.Marshaler.
func (r Range) MarshalCBOR() ([]byte, error) {
	if r.Pack == Plain {
		return encoding.Marshal(rangeV1{File: r.File, Offset: r.Offset, Length: r.Length, Size: r.Size})
	}
	return encoding.Marshal(plainRange(r))
}

// UnmarshalCBOR implements cbor.Unmarshaler.
func (r *Range) UnmarshalCBOR(b []byte) error { return DecodeGrown(b, 4, 5, (*plainRange)(r)) }

// Pack is a file's compression format.
type Pack uint8

const (
	Plain Pack = iota
	Gzip
	Zstd
	Bzip2
)

// SplitTable is the root of the splits that a stage reads. Split i is in page i/SplitsPerPage.
type SplitTable struct {
	Count int   `cbor:"count"`
	Bytes int64 `cbor:"bytes"` // of all inputs
	Pages []CID `cbor:"pages"`
	// Record is the length of each record in bytes. Zero means lines, and WholeFiles means that
	// each file is one unmodified record.
	Record int64 `cbor:"record,omitempty"`
	// Text normalizes the encodings and line endings that editors, Windows and spreadsheets write.
	// Binary files are read unmodified.
	Text bool `cbor:"text,omitempty"`
	// TextOnly makes reading a binary file an error. It requires Text.
	TextOnly bool `cbor:"text_only,omitempty"`
	// ZeroTerminated means that lines end with a NUL byte instead of a newline.
	ZeroTerminated bool `cbor:"zero,omitempty"`
}

// WholeFiles is the value of SplitTable.Record for files that are not cut.
const WholeFiles = -1

// SplitPage holds up to SplitsPerPage splits; each is a list of ranges.
type SplitPage struct {
	Splits [][]Range `cbor:"splits"`
	// Names holds the file name of each split, if splits are confined to one file and programs are
	// told its name.
	Names []string `cbor:"names,omitempty"`
	// Files maps the index of each text split that spans several files to the file names of its
	// ranges. Those names are only for messages and may be shortened. Splits of Parquet files always
	// have their full names, which can hold the values of partition columns.
	Files map[int][]string `cbor:"files,omitempty"`
}

// SplitsPerPage is the number of splits in each page of a SplitTable but the last.
const SplitsPerPage = 64

// Shuffle is the result of a partitioned task: one file with all partitions in sequence, each
// sorted by key, and an index of them. Each partition has its own checksum, so it can be verified
// alone.
type Shuffle struct {
	File  CID         `cbor:"file"` // the zero CID when every partition is empty
	Parts []Partition `cbor:"parts"`
}

// Size returns the total size of all partitions.
func (s *Shuffle) Size() int64 {
	if len(s.Parts) == 0 {
		return 0
	}
	last := s.Parts[len(s.Parts)-1]
	return last.Offset + last.Length
}

// Partition is one partition of a shuffle file.
type Partition struct {
	_      struct{} `cbor:",toarray"`
	Offset int64
	Length int64
	Sum    Digest // see type Sum
}
