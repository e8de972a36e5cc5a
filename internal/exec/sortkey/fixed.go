package sortkey

import "fmt"

// Fixed is where the key of a binary record stands: Length bytes at Offset of
// Size. Keys compare as bytes.
type Fixed struct {
	Size, Offset, Length int
}

// MaxSize bounds a record of a fixed size.
const MaxSize = 16 << 20

// Check reports whether there can be such records.
func (f Fixed) Check() error {
	switch {
	case f.Size < 1 || f.Size > MaxSize:
		return fmt.Errorf("records of %d bytes: their size is from 1 to %d", f.Size, MaxSize)
	case f.Offset < 0 || f.Offset >= f.Size:
		return fmt.Errorf("a key at offset %d of records of %d bytes: it is from 0 to %d", f.Offset, f.Size, f.Size-1)
	case f.Length < 1 || f.Length > f.Size-f.Offset:
		return fmt.Errorf("a key of %d bytes at offset %d of records of %d bytes: its length is from 1 to %d", f.Length, f.Offset, f.Size, f.Size-f.Offset)
	}
	return nil
}

// Key is the key of record, which has Size bytes. It shares memory with it.
func (f Fixed) Key(record []byte) []byte {
	end := f.Offset + f.Length
	return record[f.Offset:end:end]
}
