package ops

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/internal/core/task/record"
	"github.com/meshnode/meshnode/internal/core/task/sortkey"
)

// Keys converts lines to pairs that sort as sort(1) does with Options.
type Keys struct {
	Options   RawStrings `json:"options"`
	Partition int        `json:"partition,omitempty"`
	Zero      bool       `json:"zero,omitempty"`
	Bare      bool       `json:"bare"`

	sort *sortkey.Keys
}

func (k *Keys) check() (err error) {
	if k.sort, err = sortkey.Parse(k.Options); err != nil {
		return err
	}
	if k.Partition < 0 || k.Partition > k.sort.Len() {
		return fmt.Errorf("partition is %d: it must be a number of sort keys from 1 to %d, or 0 for the whole key", k.Partition, k.sort.Len())
	}
	return nil
}

func (k *Keys) run(t Task, out *output, log io.Writer) error {
	in, err := t.only()
	if err != nil {
		return err
	}
	var r record.Record
	var value []byte
	var quotes quoteDetector
	if separator, given := k.sort.Separator(); given && k.sort.Len() > 0 {
		quotes.watch(separator)
	}
	err = splitLines(in, terminator(k.Zero), func(line []byte) error {
		quotes.scan(line)
		switch {
		case k.sort.IsLine():
			r.Key = line
		case k.Partition > 0:
			r.Key, r.Order = k.sort.Split(k.Partition, r.Key[:0], r.Order[:0], line)
		default:
			r.Key = k.sort.Append(r.Key[:0], line)
		}
		r.Value = line
		if k.Bare {
			value = bareValue(value[:0], line, k.sort.EndsInLine())
			r.Value = value
		}
		return out.record(record.Pairs, r)
	})
	if err != nil {
		return err
	}
	return quotes.report(log)
}

// bareValue appends the compact value for a line. If the key or order ends with the line, the value
// is the line's length plus one. Otherwise it is 0 followed by the line.
func bareValue(dst, line []byte, ends bool) []byte {
	if ends {
		return binary.AppendUvarint(dst, uint64(len(line))+1)
	}
	return append(append(dst, 0), line...)
}

// bareLine recovers the line from a record with a compact value.
func bareLine(r record.Record) ([]byte, error) {
	n, size := binary.Uvarint(r.Value)
	key := r.Key
	if len(r.Order) > 0 {
		key = r.Order
	}
	switch {
	case size > 0 && n == 0:
		return r.Value[size:], nil
	case size <= 0 || n-1 > uint64(len(key)) || size != len(r.Value):
		return nil, errors.New("the record was not written by the keys operation with bare")
	}
	return key[len(key)-int(n-1):], nil // n was checked against the key's length
}

// Values writes the values of pairs.
type Values struct {
	Raw  bool `json:"raw"`
	Zero bool `json:"zero,omitempty"`
	Bare bool `json:"bare"`
}

func (v *Values) run(t Task, out *output, _ io.Writer) error {
	end := terminator(v.Zero)
	return t.eachRecord(record.Pairs, func(r record.Record) (err error) {
		if v.Bare {
			if r.Value, err = bareLine(r); err != nil {
				return err
			}
		}
		out.buf = append(out.buf, r.Value...)
		if !v.Raw {
			if bytes.IndexByte(r.Value, end) >= 0 {
				return fmt.Errorf("the value %.40q contains a line terminator: set raw to write it", r.Value)
			}
			out.buf = append(out.buf, end)
		}
		return out.drain()
	})
}

// Fixed converts records of a fixed size to pairs.
type Fixed sortkey.Fixed

func (f *Fixed) check() error { return sortkey.Fixed(*f).Check() }

func (f *Fixed) run(t Task, out *output, _ io.Writer) error {
	r, err := t.only()
	if err != nil {
		return err
	}
	in := bufio.NewReaderSize(r, max(f.Size, pieceSize))
	for n := int64(1); ; n++ {
		one, err := in.Peek(f.Size)
		switch {
		case err == nil:
			err = out.record(record.Pairs, record.Record{Key: sortkey.Fixed(*f).Key(one), Value: one})
		case err == io.EOF && len(one) == 0: // readers return io.EOF unwrapped
			return nil
		case err == io.EOF:
			err = fmt.Errorf("truncated to %d bytes, but the record size is %d", len(one), f.Size)
		}
		if err == nil {
			_, err = in.Discard(f.Size)
		}
		if err != nil {
			return fmt.Errorf("record %d: %w", n, err)
		}
	}
}
