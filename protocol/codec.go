package protocol

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/fxamacker/cbor/v2"
)

// ErrTooLarge is returned for a message that exceeds its size limit.
var ErrTooLarge = errors.New("message too large")

// encoding is the core deterministic encoding of RFC 8949. Equal values have equal bytes, so a
// document can be identified by its hash. Times have microsecond precision.
var encoding = must(encodingOptions().EncMode())

func encodingOptions() cbor.EncOptions {
	o := cbor.CoreDetEncOptions()
	o.Time = cbor.TimeUnixMicro // some jobs last only milliseconds
	return o
}

// decoding rejects what an honest peer never sends: duplicate keys, deep nesting, indefinite
// lengths and huge collections.
var decoding = must(decodingOptions().DecMode())

func decodingOptions() cbor.DecOptions {
	return cbor.DecOptions{
		DupMapKey:        cbor.DupMapKeyEnforcedAPF,
		IndefLength:      cbor.IndefLengthForbidden,
		MaxNestedLevels:  16,
		MaxArrayElements: 1 << 17,
		MaxMapPairs:      1 << 12,
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err) // the options are constants
	}
	return v
}

// Encode returns the deterministic encoding of v. It panics if v's type cannot be encoded, which is
// a programming error.
func Encode(v any) []byte { return must(encoding.Marshal(v)) }

// Decode decodes one value from b into v. It returns an error for malformed input.
func Decode(b []byte, v any) error {
	if err := decoding.Unmarshal(b, v); err != nil {
		return fmt.Errorf("decoding a %T: %w", v, err)
	}
	return nil
}

// WriteFrame writes b, prefixed by its length as an unsigned varint.
func WriteFrame(w io.Writer, b []byte) error {
	if len(b) > MaxMessage {
		return fmt.Errorf("%w: %d bytes to send", ErrTooLarge, len(b))
	}
	frame := make([]byte, 0, len(b)+binary.MaxVarintLen32)
	frame = append(binary.AppendUvarint(frame, uint64(len(b))), b...)
	_, err := w.Write(frame)
	return err
}

// ReadFrame reads a frame of at most limit bytes that WriteFrame wrote. It returns io.EOF at a
// clean end of the stream, and ErrTooLarge without reading a frame that is too long.
func ReadFrame(r *bufio.Reader, limit int) ([]byte, error) {
	n, err := binary.ReadUvarint(r)
	if err != nil {
		return nil, err
	}
	if n > uint64(limit) {
		return nil, fmt.Errorf("%w: %d bytes announced, %d allowed", ErrTooLarge, n, limit)
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(r, b); err != nil {
		if err == io.EOF { // the stream ended right after the length
			err = io.ErrUnexpectedEOF
		}
		return nil, fmt.Errorf("reading a frame: %w", err)
	}
	return b, nil
}

// Some documents are encoded as arrays and have gained fields over time. Fields that an older
// encoding lacks are decoded as null, which leaves their zero values.

// null is CBOR's null, and arrayHead is the first byte of an empty array. An array of up to 23
// elements has its length in the low bits of that byte (RFC 8949, section 3).
const (
	null      = 0xf6
	arrayHead = 0x80
)

// DecodeGrown is like [Decode] for a struct that is encoded as an array and has grown over time. It
// accepts any length between the original number of fields, was, and the current number, is, which
// must be at most 23.
func DecodeGrown(b []byte, was, is int, v any) error {
	if len(b) > 0 && b[0] >= arrayHead+byte(was) && b[0] < arrayHead+byte(is) {
		lacking := is - int(b[0]-arrayHead)
		b = append(bytes.Clone(b), bytes.Repeat([]byte{null}, lacking)...)
		b[0] = arrayHead + byte(is)
	}
	return Decode(b, v)
}

// messageDecoding decodes data from a stream, whose lists are shorter than those in documents.
var messageDecoding = must(messageOptions().DecMode())

func messageOptions() cbor.DecOptions {
	o := decodingOptions()
	o.MaxArrayElements = MaxList
	o.TextUnmarshaler = cbor.TextUnmarshalerTextString // otherwise any text would pass for a peer ID
	return o
}

// DecodeMessageInto decodes data received from a peer into v, with the same limits as DecodeMessage.
// The caller must check the bounds of v's fields.
func DecodeMessageInto(b []byte, v any) error {
	// The decoder allocates a whole list before any element can be validated, so count first.
	if n := countItems(b, MaxItems); n > MaxItems {
		return fmt.Errorf("decoding a %T: %w: more than %d items", v, ErrBounds, MaxItems)
	}
	if err := messageDecoding.Unmarshal(b, v); err != nil {
		return fmt.Errorf("decoding a %T: %w", v, err)
	}
	return nil
}

// Cut truncates text to at most the given number of bytes and drops invalid UTF-8, which would make
// a peer reject the whole message.
func Cut(text string, maxBytes int) string {
	return strings.ToValidUTF8(text[:min(len(text), maxBytes)], "")
}
