package dataset

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
)

// codec encodes and decodes values of one type. Equal values have equal encodings. Decoded values
// share no memory with their encoding.
type codec[T any] struct {
	append func(dst []byte, v T) ([]byte, error)
	decode func(src []byte) (T, error)
}

// errEncoding is returned for bytes that do not encode a value of the type.
var errEncoding = errors.New("invalid encoding for this type")

// selfCoded is a generic type of this package that builds its codec from those of its parts.
type selfCoded interface {
	codec() (any, error)
}

// codecOf returns the codec for T, or an error if T cannot be encoded. It depends only on the type,
// because other programs may read a result.
func codecOf[T any]() (codec[T], error) {
	var zero T
	if self, ok := any(zero).(selfCoded); ok {
		made, err := self.codec()
		if c, ok := made.(codec[T]); ok || err != nil { // a struct that embeds such a type has a different codec
			return c, err
		}
	}
	if c, ok := plainCodec(any(zero)).(codec[T]); ok {
		return c, nil
	}
	return reflected[T]()
}

// plainCodec returns the codec for a type that needs no reflection, or nil.
func plainCodec(zero any) any {
	switch zero.(type) {
	case string:
		return codec[string]{
			func(dst []byte, v string) ([]byte, error) { return append(dst, v...), nil },
			func(src []byte) (string, error) { return string(src), nil },
		}
	case []byte:
		return codec[[]byte]{
			func(dst []byte, v []byte) ([]byte, error) { return append(dst, v...), nil },
			func(src []byte) ([]byte, error) { return slices.Clone(src), nil },
		}
	case int:
		return integer[int]()
	case int32:
		return integer[int32]()
	case int64:
		return integer[int64]()
	case float64:
		return codec[float64]{
			func(dst []byte, v float64) ([]byte, error) { return appendFloat(dst, v), nil },
			func(src []byte) (float64, error) { v, _, err := cutFloat(src); return v, err },
		}
	case []float64:
		return codec[[]float64]{
			func(dst []byte, v []float64) ([]byte, error) { return appendFloats(dst, v), nil },
			cutFloats,
		}
	case []int:
		return integers[int]()
	case []int32:
		return integers[int32]()
	case []int64:
		return integers[int64]()
	}
	return nil
}

type signed interface{ int | int32 | int64 }

func integer[T signed]() codec[T] {
	return codec[T]{
		func(dst []byte, v T) ([]byte, error) { return binary.AppendVarint(dst, int64(v)), nil },
		func(src []byte) (T, error) {
			v, n := binary.Varint(src)
			if n <= 0 || int64(T(v)) != v {
				return 0, errEncoding
			}
			return T(v), nil
		},
	}
}

func integers[T signed]() codec[[]T] {
	return codec[[]T]{
		func(dst []byte, v []T) ([]byte, error) {
			for _, x := range v {
				dst = binary.AppendVarint(dst, int64(x))
			}
			return dst, nil
		},
		func(src []byte) ([]T, error) {
			n := 0
			for _, b := range src {
				if b < 0x80 { // only the last byte of a varint is below 0x80
					n++
				}
			}
			out := make([]T, 0, n)
			for len(src) > 0 {
				v, n := binary.Varint(src)
				if n <= 0 || int64(T(v)) != v {
					return nil, errEncoding
				}
				out, src = append(out, T(v)), src[n:]
			}
			return out, nil
		},
	}
}

func appendFloat(dst []byte, v float64) []byte {
	return binary.LittleEndian.AppendUint64(dst, math.Float64bits(v))
}

func cutFloat(src []byte) (v float64, rest []byte, err error) {
	if len(src) < 8 {
		return 0, nil, errEncoding
	}
	return math.Float64frombits(binary.LittleEndian.Uint64(src)), src[8:], nil
}

func appendFloats(dst []byte, v []float64) []byte {
	dst = slices.Grow(dst, 8*len(v))
	for _, x := range v {
		dst = appendFloat(dst, x)
	}
	return dst
}

func cutFloats(src []byte) ([]float64, error) {
	if len(src)%8 != 0 {
		return nil, errEncoding
	}
	out := make([]float64, len(src)/8)
	for i := range out {
		out[i] = math.Float64frombits(binary.LittleEndian.Uint64(src[8*i:]))
	}
	return out, nil
}

// reflected returns a codec that uses reflection.
func reflected[T any]() (codec[T], error) {
	t := reflect.TypeFor[T]()
	c, err := coderOf(t, nil)
	if err != nil {
		return codec[T]{}, fmt.Errorf("values of type %s cannot be passed between tasks: %w", t, err)
	}
	return typed[T](c), nil
}

// typed converts a coder for T to a codec.
func typed[T any](c coder) codec[T] {
	return codec[T]{
		func(dst []byte, v T) ([]byte, error) { return c.append(dst, reflect.ValueOf(&v).Elem()) },
		func(src []byte) (T, error) {
			var v T
			rest, err := c.decode(src, reflect.ValueOf(&v).Elem())
			if err == nil && len(rest) > 0 {
				err = errEncoding
			}
			return v, err
		},
	}
}

// both returns the codec for two values. The first is prefixed with its length.
func both[T, A, B any](parts func(T) (A, B), join func(A, B) T) (any, error) {
	a, errA := codecOf[A]()
	b, errB := codecOf[B]()
	return codec[T]{
		func(dst []byte, v T) ([]byte, error) {
			x, y := parts(v)
			dst, err := appendSized(dst, func(dst []byte) ([]byte, error) { return a.append(dst, x) })
			if err != nil {
				return dst, err
			}
			return b.append(dst, y)
		},
		func(src []byte) (T, error) {
			var none T
			first, rest, err := cutSized(src)
			if err != nil {
				return none, err
			}
			x, err := a.decode(first)
			if err != nil {
				return none, err
			}
			y, err := b.decode(rest)
			if err != nil {
				return none, err
			}
			return join(x, y), nil
		},
	}, cmp.Or(errA, errB)
}

// appendSized appends the output of add, prefixed with its length. It reserves one byte for the
// length, which is usually enough.
func appendSized(dst []byte, add func([]byte) ([]byte, error)) ([]byte, error) {
	at := len(dst)
	dst, err := add(append(dst, 0))
	if err != nil {
		return dst, err
	}
	n := len(dst) - at - 1
	if n < 0x80 {
		dst[at] = byte(n)
		return dst, nil
	}
	var size [binary.MaxVarintLen64]byte
	return slices.Replace(dst, at, at+1, size[:binary.PutUvarint(size[:], uint64(n))]...), nil
}

// cutSized splits a length-prefixed part off src.
func cutSized(src []byte) (part, rest []byte, err error) {
	n, size := binary.Uvarint(src)
	if size <= 0 || n > uint64(len(src)-size) {
		return nil, nil, errEncoding
	}
	end := size + int(n) // n was checked against len(src)
	return src[size:end:end], src[end:], nil
}
