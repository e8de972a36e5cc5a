package dataset

import (
	"bytes"
	"encoding"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"

	"github.com/fxamacker/cbor/v2"
)

// coder is a reflection-based codec for settable values. Its encodings are self-delimiting.
type coder struct {
	append func(dst []byte, v reflect.Value) ([]byte, error)
	decode func(src []byte, v reflect.Value) (rest []byte, err error)
}

// coderOf returns the coder for t. Around lists the types that enclose t.
func coderOf(t reflect.Type, around []reflect.Type) (coder, error) {
	if marshals(t) || slices.Contains(around, t) { // a recursive type would recurse forever
		return generalCoder(), nil
	}
	around = append(around[:len(around):len(around)], t)
	switch t.Kind() {
	case reflect.Bool:
		return boolCoder(), nil
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return intCoder(), nil
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return uintCoder(), nil
	case reflect.Float32, reflect.Float64:
		return floatCoder(), nil
	case reflect.String:
		return stringCoder(), nil
	case reflect.Slice:
		return sliceCoder(t, around)
	case reflect.Array:
		return arrayCoder(t, around)
	case reflect.Struct:
		return structCoder(t, around)
	case reflect.Pointer:
		return pointerCoder(t, around)
	case reflect.Map:
		return mapCoder(t, around)
	}
	return coder{}, fmt.Errorf("%s is not a number, bool or string, or a slice, array, map, struct or pointer of those", t)
}

// marshals reports whether a type encodes itself.
func marshals(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(reflect.TypeFor[encoding.BinaryMarshaler]()) && p.Implements(reflect.TypeFor[encoding.BinaryUnmarshaler]()) ||
		p.Implements(reflect.TypeFor[cbor.Marshaler]()) && p.Implements(reflect.TypeFor[cbor.Unmarshaler]())
}

func boolCoder() coder {
	return coder{
		func(dst []byte, v reflect.Value) ([]byte, error) {
			if v.Bool() {
				return append(dst, 1), nil
			}
			return append(dst, 0), nil
		},
		func(src []byte, v reflect.Value) ([]byte, error) {
			if len(src) == 0 || src[0] > 1 {
				return nil, errEncoding
			}
			v.SetBool(src[0] == 1)
			return src[1:], nil
		},
	}
}

func intCoder() coder {
	return coder{
		func(dst []byte, v reflect.Value) ([]byte, error) { return binary.AppendVarint(dst, v.Int()), nil },
		func(src []byte, v reflect.Value) ([]byte, error) {
			x, n := binary.Varint(src)
			if n <= 0 || v.OverflowInt(x) {
				return nil, errEncoding
			}
			v.SetInt(x)
			return src[n:], nil
		},
	}
}

func uintCoder() coder {
	return coder{
		func(dst []byte, v reflect.Value) ([]byte, error) { return binary.AppendUvarint(dst, v.Uint()), nil },
		func(src []byte, v reflect.Value) ([]byte, error) {
			x, n := binary.Uvarint(src)
			if n <= 0 || v.OverflowUint(x) {
				return nil, errEncoding
			}
			v.SetUint(x)
			return src[n:], nil
		},
	}
}

func floatCoder() coder {
	return coder{
		func(dst []byte, v reflect.Value) ([]byte, error) { return appendFloat(dst, v.Float()), nil },
		func(src []byte, v reflect.Value) ([]byte, error) {
			x, rest, err := cutFloat(src)
			v.SetFloat(x)
			return rest, err
		},
	}
}

func stringCoder() coder {
	return coder{
		func(dst []byte, v reflect.Value) ([]byte, error) {
			return append(binary.AppendUvarint(dst, uint64(v.Len())), v.String()...), nil
		},
		func(src []byte, v reflect.Value) ([]byte, error) {
			part, rest, err := cutSized(src)
			v.SetString(string(part))
			return rest, err
		},
	}
}

// cutLength decodes an element count, which is stored plus one so that 0 can mean nil. The count is
// bounded even for elements that take no bytes.
func cutLength(src []byte) (n int, rest []byte, err error) {
	x, size := binary.Uvarint(src)
	if size <= 0 || x > math.MaxInt32 {
		return 0, nil, errEncoding
	}
	return int(x) - 1, src[size:], nil
}

func sliceCoder(t reflect.Type, around []reflect.Type) (coder, error) {
	elem, err := coderOf(t.Elem(), around)
	appendOf := func(dst []byte, v reflect.Value) (_ []byte, err error) {
		for i := range v.Len() {
			if dst, err = elem.append(dst, v.Index(i)); err != nil {
				return dst, err
			}
		}
		return dst, nil
	}
	decodeOf := func(src []byte, v reflect.Value, n int) (_ []byte, err error) {
		one := reflect.New(t.Elem()).Elem()
		for range n { // grow gradually, because n is untrusted
			one.SetZero()
			if src, err = elem.decode(src, one); err != nil {
				return nil, err
			}
			v.Set(reflect.Append(v, one))
		}
		return src, nil
	}
	switch t {
	case reflect.TypeFor[[]byte]():
		appendOf = func(dst []byte, v reflect.Value) ([]byte, error) { return append(dst, v.Bytes()...), nil }
		decodeOf = func(src []byte, v reflect.Value, n int) ([]byte, error) {
			if n > len(src) {
				return nil, errEncoding
			}
			v.SetBytes(bytes.Clone(src[:n]))
			return src[n:], nil
		}
	case reflect.TypeFor[[]float64]():
		appendOf = func(dst []byte, v reflect.Value) ([]byte, error) {
			return appendFloats(dst, *v.Addr().Interface().(*[]float64)), nil
		}
		decodeOf = func(src []byte, v reflect.Value, n int) ([]byte, error) {
			if n > len(src)/8 {
				return nil, errEncoding
			}
			all, err := cutFloats(src[:8*n])
			*v.Addr().Interface().(*[]float64) = all
			return src[8*n:], err
		}
	}
	return coder{
		func(dst []byte, v reflect.Value) ([]byte, error) {
			if v.IsNil() {
				return append(dst, 0), nil
			}
			return appendOf(binary.AppendUvarint(dst, uint64(v.Len())+1), v)
		},
		func(src []byte, v reflect.Value) ([]byte, error) {
			n, rest, err := cutLength(src)
			if err != nil || n < 0 {
				v.SetZero()
				return rest, err
			}
			v.Set(reflect.MakeSlice(t, 0, min(n, len(src))))
			return decodeOf(rest, v, n)
		},
	}, err
}

func arrayCoder(t reflect.Type, around []reflect.Type) (coder, error) {
	elem, err := coderOf(t.Elem(), around)
	return partsCoder(t.Len(), func(int) coder { return elem }, reflect.Value.Index), err
}

func structCoder(t reflect.Type, around []reflect.Type) (coder, error) {
	var fields []coder
	var at []int
	for i := range t.NumField() {
		f := t.Field(i)
		if f.Name == "_" {
			continue
		}
		if !f.IsExported() {
			return coder{}, fmt.Errorf("the field %s of %s is not exported, and would be lost; "+
				"export it, or give the type MarshalBinary and UnmarshalBinary", f.Name, t)
		}
		c, err := coderOf(f.Type, around)
		if err != nil {
			return coder{}, fmt.Errorf("the field %s of %s: %w", f.Name, t, err)
		}
		fields, at = append(fields, c), append(at, i)
	}
	return partsCoder(len(fields), func(i int) coder { return fields[i] }, func(v reflect.Value, i int) reflect.Value { return v.Field(at[i]) }), nil
}

// partsCoder returns the coder for n consecutive values.
func partsCoder(n int, coderOf func(i int) coder, part func(v reflect.Value, i int) reflect.Value) coder {
	return coder{
		func(dst []byte, v reflect.Value) (_ []byte, err error) {
			for i := range n {
				if dst, err = coderOf(i).append(dst, part(v, i)); err != nil {
					return dst, err
				}
			}
			return dst, nil
		},
		func(src []byte, v reflect.Value) (_ []byte, err error) {
			for i := range n {
				if src, err = coderOf(i).decode(src, part(v, i)); err != nil {
					return nil, err
				}
			}
			return src, nil
		},
	}
}

func pointerCoder(t reflect.Type, around []reflect.Type) (coder, error) {
	elem, err := coderOf(t.Elem(), around)
	return coder{
		func(dst []byte, v reflect.Value) ([]byte, error) {
			if v.IsNil() {
				return append(dst, 0), nil
			}
			return elem.append(append(dst, 1), v.Elem())
		},
		func(src []byte, v reflect.Value) ([]byte, error) {
			if len(src) == 0 || src[0] > 1 {
				return nil, errEncoding
			}
			if src[0] == 0 {
				v.SetZero()
				return src[1:], nil
			}
			v.Set(reflect.New(t.Elem()))
			return elem.decode(src[1:], v.Elem())
		},
	}, err
}

// mapCoder returns the coder for a map. Entries are sorted by their encoding.
func mapCoder(t reflect.Type, around []reflect.Type) (coder, error) {
	key, err := coderOf(t.Key(), around)
	elem, err2 := coderOf(t.Elem(), around)
	settable := func(t reflect.Type, v reflect.Value) reflect.Value {
		out := reflect.New(t).Elem()
		out.Set(v)
		return out
	}
	return coder{
		func(dst []byte, v reflect.Value) ([]byte, error) {
			if v.IsNil() {
				return append(dst, 0), nil
			}
			var entries [][]byte
			for it := v.MapRange(); it.Next(); {
				e, err := key.append(nil, settable(t.Key(), it.Key()))
				if err == nil {
					e, err = elem.append(e, settable(t.Elem(), it.Value()))
				}
				if err != nil {
					return dst, err
				}
				entries = append(entries, e)
			}
			slices.SortFunc(entries, bytes.Compare)
			dst = binary.AppendUvarint(dst, uint64(len(entries))+1)
			return append(dst, bytes.Join(entries, nil)...), nil
		},
		func(src []byte, v reflect.Value) ([]byte, error) {
			n, rest, err := cutLength(src)
			if err != nil || n < 0 {
				v.SetZero()
				return rest, err
			}
			v.Set(reflect.MakeMap(t))
			for range n {
				k, e := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
				if rest, err = key.decode(rest, k); err != nil {
					return nil, err
				}
				if rest, err = elem.decode(rest, e); err != nil {
					return nil, err
				}
				v.SetMapIndex(k, e)
			}
			return rest, nil
		},
	}, errors.Join(err, err2)
}

// generalCoder returns the coder for self-encoding and recursive types. It writes length-prefixed
// CBOR.
func generalCoder() coder {
	return coder{
		func(dst []byte, v reflect.Value) ([]byte, error) {
			return appendSized(dst, func(dst []byte) ([]byte, error) {
				data, err := general.encode.Marshal(v.Interface())
				return append(dst, data...), err
			})
		},
		func(src []byte, v reflect.Value) ([]byte, error) {
			part, rest, err := cutSized(src)
			if err != nil {
				return nil, err
			}
			return rest, general.decode.Unmarshal(part, v.Addr().Interface())
		},
	}
}

// general holds the CBOR modes. Encoding is deterministic, and decoding restores what was written.
var general = func() (out struct {
	encode cbor.EncMode
	decode cbor.DecMode
}) {
	var err, err2 error
	out.encode, err = cbor.EncOptions{Sort: cbor.SortBytewiseLexical, Time: cbor.TimeRFC3339NanoUTC, TimeTag: cbor.EncTagNone}.EncMode()
	out.decode, err2 = cbor.DecOptions{
		UTF8: cbor.UTF8DecodeInvalid, MaxArrayElements: math.MaxInt32, MaxMapPairs: math.MaxInt32, MaxNestedLevels: 1000,
	}.DecMode()
	if err := errors.Join(err, err2); err != nil {
		panic(err) // the options are constants
	}
	return out
}()
