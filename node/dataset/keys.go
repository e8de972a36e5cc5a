package dataset

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"reflect"
)

// keyCodec is an order-preserving codec for keys of one type.
type keyCodec[K any] struct {
	append func(dst []byte, k K) []byte
	decode func(src []byte) (K, error)
	// prefix appends an order-preserving encoding that is not a prefix of any other key's. It can
	// therefore be inverted or followed by more data.
	prefix func(dst []byte, k K) []byte
}

// keyCodecOf returns the key codec for K. It returns an error for types that have no
// order-preserving encoding.
func keyCodecOf[K any]() (keyCodec[K], error) {
	t := reflect.TypeFor[K]()
	within, err := keyCoderOf(t)
	if err != nil {
		return keyCodec[K]{}, fmt.Errorf("%s cannot be a key: %w; keys are strings, []byte, bools, numbers, and arrays, pairs and structs of those", t, err)
	}
	c := keyCodec[K]{prefix: appendKey[K](within)}
	if plain, ok := plainKeyCodec(c).(keyCodec[K]); ok {
		return plain, nil
	}
	whole := within
	if t.Kind() == reflect.String || t.Kind() == reflect.Slice {
		whole = bareTextCoder(t)
	}
	c.append, c.decode = appendKey[K](whole), typed[K](whole).decode
	return c, nil
}

func appendKey[K any](c coder) func([]byte, K) []byte {
	return func(dst []byte, k K) []byte {
		dst, _ = c.append(dst, reflect.ValueOf(&k).Elem()) // see keyCoderOf
		return dst
	}
}

// plainKeyCodec completes c if its type needs no reflection. Otherwise it returns nil.
func plainKeyCodec(c any) any {
	switch c := c.(type) {
	case keyCodec[string]:
		c.append = func(dst []byte, k string) []byte { return append(dst, k...) }
		c.decode = func(src []byte) (string, error) { return string(src), nil }
		return c
	case keyCodec[[]byte]:
		c.append = func(dst []byte, k []byte) []byte { return append(dst, k...) }
		c.decode = func(src []byte) ([]byte, error) { return bytes.Clone(src), nil }
		return c
	case keyCodec[int]:
		return wideKey(c)
	case keyCodec[int64]:
		return wideKey(c)
	case keyCodec[float64]:
		c.append = func(dst []byte, k float64) []byte { return binary.BigEndian.AppendUint64(dst, floatKey(k)) }
		c.decode = func(src []byte) (float64, error) {
			if len(src) != 8 {
				return 0, errEncoding
			}
			return keyFloat(binary.BigEndian.Uint64(src)), nil
		}
		return c
	case keyCodec[int32]:
		c.append = func(dst []byte, k int32) []byte { return binary.BigEndian.AppendUint32(dst, uint32(k)^1<<31) }
		c.decode = func(src []byte) (int32, error) {
			if len(src) != 4 {
				return 0, errEncoding
			}
			return int32(binary.BigEndian.Uint32(src) ^ 1<<31), nil
		}
		return c
	}
	return nil
}

func wideKey[K int | int64](c keyCodec[K]) keyCodec[K] {
	c.append = func(dst []byte, k K) []byte { return binary.BigEndian.AppendUint64(dst, uint64(k)^1<<63) }
	c.decode = func(src []byte) (K, error) {
		if len(src) != 8 {
			return 0, errEncoding
		}
		return K(binary.BigEndian.Uint64(src) ^ 1<<63), nil
	}
	return c
}

// keyCoderOf returns an order-preserving coder whose encodings are prefix-free. Its append never fails.
func keyCoderOf(t reflect.Type) (coder, error) {
	bits := func() int { return int(8 * t.Size()) }
	switch t.Kind() {
	case reflect.Bool:
		return fixedCoder(8, func(v reflect.Value) uint64 {
			if v.Bool() {
				return 1
			}
			return 0
		}, func(v reflect.Value, x uint64) { v.SetBool(x != 0) }), nil
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		shift := 64 - bits()
		return fixedCoder(bits(), func(v reflect.Value) uint64 { return (uint64(v.Int())<<shift ^ 1<<63) >> shift },
			func(v reflect.Value, x uint64) { v.SetInt(int64(x<<shift^1<<63) >> shift) }), nil
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return fixedCoder(bits(), reflect.Value.Uint, reflect.Value.SetUint), nil
	case reflect.Float32, reflect.Float64:
		return fixedCoder(64, func(v reflect.Value) uint64 { return floatKey(v.Float()) },
			func(v reflect.Value, x uint64) { v.SetFloat(keyFloat(x)) }), nil
	case reflect.String:
		return textCoder(reflect.Value.String, reflect.Value.SetString), nil
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return textCoder(func(v reflect.Value) string { return string(v.Bytes()) },
				func(v reflect.Value, text string) { v.SetBytes([]byte(text)) }), nil
		}
	case reflect.Array:
		elem, err := keyCoderOf(t.Elem())
		return partsCoder(t.Len(), func(int) coder { return elem }, reflect.Value.Index), err
	case reflect.Struct:
		return structKey(t)
	}
	return coder{}, fmt.Errorf("%s has no order", t)
}

func structKey(t reflect.Type) (coder, error) {
	var fields []coder
	for f := range t.Fields() {
		if !f.IsExported() {
			return coder{}, fmt.Errorf("the field %s of %s is not exported", f.Name, t)
		}
		c, err := keyCoderOf(f.Type)
		if err != nil {
			return coder{}, err
		}
		fields = append(fields, c)
	}
	return partsCoder(len(fields), func(i int) coder { return fields[i] }, reflect.Value.Field), nil
}

// fixedCoder returns the big-endian coder for numbers of the given width.
func fixedCoder(bits int, get func(reflect.Value) uint64, set func(reflect.Value, uint64)) coder {
	n := bits / 8
	return coder{
		func(dst []byte, v reflect.Value) ([]byte, error) {
			x := get(v)
			for i := n - 1; i >= 0; i-- {
				dst = append(dst, byte(x>>(8*i)))
			}
			return dst, nil
		},
		func(src []byte, v reflect.Value) ([]byte, error) {
			if len(src) < n {
				return nil, errEncoding
			}
			var x uint64
			for _, b := range src[:n] {
				x = x<<8 | uint64(b)
			}
			set(v, x)
			return src[n:], nil
		},
	}
}

// floatKey maps floats to integers with the same order. Both zeros map to one key. All NaNs map to
// one key, which sorts last.
func floatKey(f float64) uint64 {
	switch {
	case f == 0:
		f = 0 // normalize -0
	case f != f:
		return math.MaxUint64
	}
	x := math.Float64bits(f)
	if x>>63 == 1 {
		return ^x
	}
	return x | 1<<63
}

func keyFloat(x uint64) float64 {
	if x == math.MaxUint64 {
		return math.NaN()
	}
	if x>>63 == 1 {
		return math.Float64frombits(x &^ (1 << 63))
	}
	return math.Float64frombits(^x)
}

// A string inside a key ends with textEnd, and its NULs are escaped as textNUL. The terminator
// sorts before any continuation.
const (
	textEnd = "\x00\x01"
	textNUL = "\x00\xff"
)

func textCoder(get func(reflect.Value) string, set func(reflect.Value, string)) coder {
	return coder{
		func(dst []byte, v reflect.Value) ([]byte, error) {
			text := get(v)
			for i := range len(text) {
				dst = append(dst, text[i])
				if text[i] == 0 {
					dst = append(dst, textNUL[1])
				}
			}
			return append(dst, textEnd...), nil
		},
		func(src []byte, v reflect.Value) ([]byte, error) {
			var text []byte
			for {
				i := bytes.IndexByte(src, 0)
				if i < 0 || i+1 == len(src) {
					return nil, errEncoding
				}
				text = append(text, src[:i]...)
				mark := src[i+1]
				src = src[i+2:]
				switch mark {
				case textEnd[1]:
					set(v, string(text))
					return src, nil
				case textNUL[1]:
					text = append(text, 0)
				default:
					return nil, errEncoding
				}
			}
		},
	}
}

// bareTextCoder returns the coder for a string that is the whole key and needs no terminator.
func bareTextCoder(t reflect.Type) coder {
	get := reflect.Value.Bytes
	set := func(v reflect.Value, text []byte) { v.SetBytes(bytes.Clone(text)) }
	if t.Kind() == reflect.String {
		get = func(v reflect.Value) []byte { return []byte(v.String()) }
		set = func(v reflect.Value, text []byte) { v.SetString(string(text)) }
	}
	return coder{
		func(dst []byte, v reflect.Value) ([]byte, error) { return append(dst, get(v)...), nil },
		func(src []byte, v reflect.Value) ([]byte, error) { set(v, src); return nil, nil },
	}
}

// inverted appends an encoding that sorts in reverse order.
func (c keyCodec[K]) inverted(dst []byte, k K) []byte {
	at := len(dst)
	dst = c.prefix(dst, k)
	for i := at; i < len(dst); i++ {
		dst[i] = ^dst[i]
	}
	return dst
}
