package protocol

// The documents that tasks exchange through blocks. Each is one block under
// CodecDagCBOR, so that its links are followed like any other's.

// Range is a piece of a file that a task reads: the bytes from Offset to
// Offset+Length, except that the reader moves both ends to the record
// boundaries that follow them.
type Range struct {
	_      struct{} `cbor:",toarray"`
	File   CID
	Offset int64
	Length int64
	Size   int64 // of the whole file
	Pack   Pack  // how the file is compressed; then the range is the whole of it
}

// rangeV1 is a Range of a file that is not compressed: all there were at first. It is
// still written so, since what a program draws at random follows from what it reads,
// as it is encoded.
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

// Pack says how a file is compressed.
type Pack uint8

const (
	Plain Pack = iota
	Gzip
	Zstd
	Bzip2
)

// SplitTable is the root of the splits that a stage reads: split i stands in page
// i/SplitsPerPage.
type SplitTable struct {
	Count int   `cbor:"count"`
	Bytes int64 `cbor:"bytes"` // of all inputs
	Pages []CID `cbor:"pages"`
	// Record is how long each record is, in bytes. Records of length 0 are lines;
	// with WholeFiles, a file is one record, given as it is.
	Record int64 `cbor:"record,omitempty"`
	// Text has lines be read as people, Windows and spreadsheets save them, and
	// files that are no text as they are.
	Text bool `cbor:"text,omitempty"`
	// TextOnly makes reading a binary file an error. It requires Text.
	TextOnly bool `cbor:"text_only,omitempty"`
	// ZeroTerminated means that lines end with a NUL byte instead of a newline.
	ZeroTerminated bool `cbor:"zero,omitempty"`
}

// WholeFiles is SplitTable.Record where files are not cut.
const WholeFiles = -1

// SplitPage holds up to SplitsPerPage splits; each is a list of ranges.
type SplitPage struct {
	Splits [][]Range `cbor:"splits"`
	// Names are those of the files that the splits lie in, if each lies in one
	// and programs are told which.
	Names []string `cbor:"names,omitempty"`
	// Files maps the index of each text split that spans several files to the file names of its
	// ranges. The names are only for messages and may be shortened.
	Files map[int][]string `cbor:"files,omitempty"`
}

// SplitsPerPage is how many splits one page holds, unless they hold so many
// ranges that a page ends earlier; see SplitTable's pages.
const SplitsPerPage = 64

// Shuffle is the result of a partitioned task: one file that holds all
// partitions one after another, each sorted by key, and where each begins. The
// hash lets one partition be checked without its neighbours.
type Shuffle struct {
	File  CID         `cbor:"file"` // the zero CID when every partition is empty
	Parts []Partition `cbor:"parts"`
}

// Size is how many bytes all partitions have.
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
