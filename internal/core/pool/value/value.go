// Package value encodes the Go values that travel between nodes: items, results, messages and shared values.
//
// There is one rule: a value is sent only in a form that decodes to an equal value. The forms are JSON and CBOR, both
// with exported fields and their json tags. A [Format] says which to try first, because released nodes expect JSON
// from a map and CBOR from a pool. If neither keeps the value, encoding fails with an error that names its type.
//
// Neither form is enough alone. JSON cannot hold NaN or invalid UTF-8, and a worker of release 0.6.0 does not call
// UnmarshalJSON for CBOR. A third, exact encoding would not help: that worker could not read it, and a stored call must
// outlive its program's types.
//
// Equal means deeply equal, including unexported fields, with these exceptions:
//
//   - A type that encodes itself and has a method Equal or Cmp, such as time.Time, decides for itself.
//   - Protocol buffers are compared with proto.Equal.
//   - Nil and empty slices and maps are alike, and so are all NaNs.
//   - A field with the tag json:"-" is left out on purpose.
//
// All functions are safe for concurrent use. A value must not change while it is encoded, even under a lock of its own.
package value

import (
	"bytes"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"math"
	"reflect"

	"github.com/fxamacker/cbor/v2"
)

// Notation is JSON or CBOR.
type Notation uint8

// The notations.
const (
	JSON Notation = iota
	CBOR
	// objectCBOR is CBOR in which a map in an interface is a map[string]any, as in JSON. It is never a format's first.
	objectCBOR
)

func (n Notation) other() Notation { return 1 - n }

// Format is the way in which an API encodes its values.
type Format struct {
	First Notation
	// Loose keeps the habits of the released APIs. A receiver ignores fields that its type lacks. In the first
	// notation, a type that encodes itself is trusted, and the content of an interface may arrive as generic types,
	// such as a float64 for an int, if nothing is lost.
	Loose bool
}

// The formats of the APIs.
var (
	Exact  = Format{First: JSON}              // package call
	OfMap  = Format{First: JSON, Loose: true} // node.Map
	OfPool = Format{First: CBOR, Loose: true} // package pool
)

// A mark precedes a value that is not in its format's first notation. No mark is JSON or CBOR, so an earlier release
// fails on such a value.
const otherMark = 0xff

// objectMarks are the marks of objectCBOR, by the format's first notation.
var objectMarks = [...]byte{JSON: 0xfe, CBOR: 0xfd}

// Marshal encodes v. If the format's first notation would change it, Marshal marks and uses another one.
func Marshal[T any](f Format, v T) ([]byte, error) {
	data, err := Encode(f, v)
	if err == nil {
		return data, nil
	}
	if data, otherErr := Encode(Format{First: f.First.other()}, v); otherErr == nil {
		return append([]byte{otherMark}, data...), nil
	}
	if data, otherErr := Encode(Format{First: objectCBOR}, v); otherErr == nil {
		return append([]byte{objectMarks[f.First]}, data...), nil
	}
	return nil, err
}

// cutMark returns the notation of a result of Marshal, and the encoded value.
func cutMark(first Notation, data []byte) (used Notation, rest []byte) {
	switch {
	case len(data) == 0:
	case data[0] == otherMark:
		return first.other(), data[1:]
	case data[0] == objectMarks[first]:
		return objectCBOR, data[1:]
	}
	return first, data
}

// Notations returns the first notation of the format with which Marshal has encoded a struct, and the one that it has used.
func Notations(data []byte) (first, used Notation) {
	for _, first := range []Notation{JSON, CBOR} {
		if used, _ := cutMark(first, data); used == objectCBOR {
			return first, used
		}
	}

	rest, isOther := bytes.CutPrefix(data, []byte{otherMark})
	used = CBOR
	if len(rest) > 0 && rest[0] == '{' {
		used = JSON
	}
	if isOther {
		return used.other(), used
	}
	return used, used
}

// Unmarshal decodes the result of Marshal.
func Unmarshal[T any](f Format, data []byte) (T, error) {
	f.First, data = cutMark(f.First, data)
	return Decode[T](f, data)
}

// Encode encodes v in the format's first notation only.
func Encode[T any](f Format, v T) (data []byte, err error) {
	t := reflect.TypeFor[T]()
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("one of its methods panicked: %v", p)
		}
		if err != nil {
			data, err = nil, fmt.Errorf("a value of type %s cannot be sent unchanged: %w", t, err)
		}
	}()

	switch plain := isPlain(t); {
	case plain && f.First == JSON:
		return jsonv2.Marshal(&v, validText)
	case plain:
		return encodeMode.Marshal(&v)
	case f.First != JSON && isTooDeep(reflect.ValueOf(&v), 0): // that encoder would follow a cycle for ever
		return nil, errors.New("it contains itself, or is nested too deeply")
	}

	if data, err = f.First.encode(&v); err != nil {
		return nil, err
	}
	var copied T
	if err := f.decode(data, &copied); err != nil {
		return nil, err
	}
	return data, compare(f, &v, &copied)
}

// EncodeText encodes v as JSON for any reader, so the result need not decode to the type T. It fails like Encode if JSON
// cannot hold v, or would replace bytes of it.
func EncodeText[T any](loose bool, v T) ([]byte, error) {
	if data, err := marshalUnchanged(v); err == nil {
		return data, nil
	}
	return Encode(Format{First: JSON, Loose: loose}, v)
}

// Decode decodes a value in the format's first notation.
func Decode[T any](f Format, data []byte) (v T, err error) {
	err = f.decode(data, &v)
	if err == nil && !f.Loose {
		err = f.First.checkNumbers(data, &v)
	}
	if err != nil {
		var none T
		return none, fmt.Errorf("not a value of type %s: %w", reflect.TypeFor[T](), err)
	}
	return v, nil
}

func (n Notation) encode(v any) ([]byte, error) {
	if n == JSON {
		return json.Marshal(v)
	}
	return encodeMode.Marshal(v)
}

func (f Format) decode(data []byte, v any) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("one of its methods panicked: %v", p)
		}
	}()

	switch {
	case f.First != JSON:
		return decodeModes[f].Unmarshal(data, v)
	case f.Loose:
		return json.Unmarshal(data, v)
	}
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return err
	}
	if len(bytes.TrimSpace(data[d.InputOffset():])) > 0 {
		return errors.New("further data follows it")
	}
	return nil
}

// maxDepth bounds the nesting of a value in CBOR.
const maxDepth = 1000

// maxSteps bounds a walk through a value. One level may take three steps: an interface, a pointer and a struct.
const maxSteps = 3 * maxDepth

// The modes of CBOR match each other.
var (
	encodeMode = must(cbor.EncOptions{
		Time: cbor.TimeRFC3339Nano, TimeTag: cbor.EncTagRequired, TextMarshaler: cbor.TextMarshalerTextString,
	}.EncMode())
	decodeModes = newDecodeModes()
)

func newDecodeModes() map[Format]cbor.DecMode {
	modes := map[Format]cbor.DecMode{}
	for _, f := range []Format{{CBOR, false}, {CBOR, true}, {objectCBOR, false}, {objectCBOR, true}} {
		options := cbor.DecOptions{
			UTF8: cbor.UTF8DecodeInvalid, MaxArrayElements: math.MaxInt32, MaxMapPairs: math.MaxInt32, MaxNestedLevels: maxDepth,
			TextUnmarshaler: cbor.TextUnmarshalerTextString,
		}
		if !f.Loose {
			options.ExtraReturnErrors = cbor.ExtraDecErrorUnknownField
		}
		if f.First == objectCBOR {
			options.DefaultMapType = reflect.TypeFor[map[string]any]()
		}
		modes[f] = must(options.DecMode())
	}
	return modes
}

func must[Mode any](mode Mode, err error) Mode {
	if err != nil {
		panic(err) // the options are constants
	}
	return mode
}

// Raw holds a part of a value without decoding it.
type Raw []byte

// UnmarshalJSON implements json.Unmarshaler.
func (r *Raw) UnmarshalJSON(data []byte) error {
	*r = bytes.Clone(data)
	return nil
}

// UnmarshalCBOR implements cbor.Unmarshaler.
func (r *Raw) UnmarshalCBOR(data []byte) error { return r.UnmarshalJSON(data) }
