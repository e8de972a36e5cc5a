package sortkey

import "fmt"

// Fixed locates the key of a binary record of Size bytes: Length bytes at Offset. Keys compare
// bytewise.
type Fixed struct {
	Size   int `json:"size"`
	Offset int `json:"offset"`
	Length int `json:"length"`
}

// MaxSize bounds the size of a fixed-size record.
const MaxSize = 16 << 20

// Check returns an error if the size is invalid or the key is outside the record.
func (f Fixed) Check() error {
	switch {
	case f.Size < 1 || f.Size > MaxSize:
		return fmt.Errorf("the record size is %d bytes: it must be from 1 to %d", f.Size, MaxSize)
	case f.Offset < 0 || f.Offset >= f.Size:
		return fmt.Errorf("a key at offset %d of records of %d bytes: the offset must be from 0 to %d", f.Offset, f.Size, f.Size-1)
	case f.Length < 1 || f.Length > f.Size-f.Offset:
		return fmt.Errorf("a key of %d bytes at offset %d of records of %d bytes: the length must be from 1 to %d", f.Length, f.Offset, f.Size, f.Size-f.Offset)
	}
	return nil
}

// Key returns the key of record, which must have Size bytes. The result aliases record.
func (f Fixed) Key(record []byte) []byte {
	end := f.Offset + f.Length
	return record[f.Offset:end:end]
}
