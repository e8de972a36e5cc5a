package parquetfile

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/format"

	"github.com/meshnode/meshnode/internal/core/task/decimal"
	"github.com/meshnode/meshnode/internal/core/task/table"
)

// formatter appends a value that is not null as a field.
type formatter func(dst []byte, v parquet.Value) []byte

// maxScale bounds the decimal places, each of which takes a byte in every row.
const maxScale = 1000

// formatterOf returns the type and formatter of a column, or nil if it is not supported. The
// library's type is consulted only for its translation of the annotations of old writers.
func formatterOf(e *format.SchemaElement, t parquet.Type) (table.Type, formatter) {
	logical := e.LogicalType.Value
	if logical == nil && e.ConvertedType.Valid {
		if e.ConvertedType.V == deprecated.Interval || t.LogicalType() == nil {
			return table.Untyped, nil
		}
		logical = t.LogicalType().Value
	}
	switch l := logical.(type) {
	case nil:
		return physicalFormatter(e.Type.V)
	case *format.NullType:
		return table.Untyped, func(dst []byte, _ parquet.Value) []byte { return dst }
	case *format.StringType, *format.EnumType, *format.JsonType:
		return table.Text, appendString
	case *format.UUIDType:
		return table.Text, appendUUID
	case *format.IntType:
		if l.IsSigned {
			return table.Number, appendInteger
		}
		return table.Number, appendUnsigned
	case *format.Float16Type:
		return table.Number, appendFloat16
	case *format.DecimalType:
		if l.Scale >= 0 && l.Scale <= maxScale {
			return table.Number, decimalFormatter(int(l.Scale))
		}
	case *format.DateType:
		return table.Date, timeFormatter(24*time.Hour, table.DateLayout)
	case *format.TimeType:
		return table.Time, timeFormatter(l.Unit.Value.Duration(), table.TimeLayout)
	case *format.TimestampType:
		return table.Timestamp, timeFormatter(l.Unit.Value.Duration(), table.TimestampLayout)
	}
	return table.Untyped, nil
}

func physicalFormatter(t format.Type) (table.Type, formatter) {
	switch t {
	case format.Boolean:
		return table.Boolean, func(dst []byte, v parquet.Value) []byte { return strconv.AppendBool(dst, v.Boolean()) }
	case format.Int32, format.Int64:
		return table.Number, appendInteger
	case format.Int96:
		return table.Timestamp, appendInt96
	case format.Float:
		return table.Number, func(dst []byte, v parquet.Value) []byte { return decimal.AppendFloat(dst, float64(v.Float()), 32) }
	case format.Double:
		return table.Number, func(dst []byte, v parquet.Value) []byte { return decimal.AppendFloat(dst, v.Double(), 64) }
	}
	return table.Text, appendString
}

func integer(v parquet.Value) int64 {
	if v.Kind() == parquet.Int32 {
		return int64(v.Int32())
	}
	return v.Int64()
}

func appendInteger(dst []byte, v parquet.Value) []byte { return strconv.AppendInt(dst, integer(v), 10) }

func appendUnsigned(dst []byte, v parquet.Value) []byte {
	if v.Kind() == parquet.Int32 {
		return strconv.AppendUint(dst, uint64(v.Uint32()), 10)
	}
	return strconv.AppendUint(dst, v.Uint64(), 10)
}

func appendString(dst []byte, v parquet.Value) []byte {
	if text := v.ByteArray(); len(text) > 0 {
		return table.AppendEscaped(dst, text)
	}
	return append(dst, table.EmptyString...)
}

func appendUUID(dst []byte, v parquet.Value) []byte {
	b := v.ByteArray()
	return fmt.Appendf(dst, "%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

// appendFloat16 appends an IEEE 754 half-precision number.
func appendFloat16(dst []byte, v parquet.Value) []byte {
	bits := binary.LittleEndian.Uint16(v.ByteArray())
	exponent, fraction := int(bits>>10&0x1f), float64(bits&0x3ff)
	f := math.Ldexp(1<<10+fraction, exponent-25)
	switch {
	case exponent == 0:
		f = math.Ldexp(fraction, -24)
	case exponent == 0x1f && fraction == 0:
		f = math.Inf(1)
	case exponent == 0x1f:
		f = math.NaN()
	}
	if bits>>15 == 1 {
		f = -f
	}
	return decimal.AppendFloat(dst, f, 32)
}

// decimalFormatter omits trailing zeros, so that equal numbers of different scales are equal keys.
func decimalFormatter(scale int) formatter {
	return func(dst []byte, v parquet.Value) []byte {
		if k := v.Kind(); k == parquet.Int32 || k == parquet.Int64 {
			return decimal.PlacePoint(appendInteger(dst, v), len(dst), scale)
		}
		return decimal.PlacePoint(appendBigEndian(dst, v.ByteArray()), len(dst), scale)
	}
}

// appendBigEndian appends an integer of any length in two's complement.
func appendBigEndian(dst, b []byte) []byte {
	n := int64(0)
	if len(b) > 0 && b[0] >= 0x80 {
		n = -1
	}
	for _, c := range b {
		if n<<8>>8 != n {
			large := new(big.Int).SetBytes(b)
			if n < 0 {
				large.Sub(large, new(big.Int).Lsh(big.NewInt(1), uint(8*len(b))))
			}
			return large.Append(dst, 10)
		}
		n = n<<8 | int64(c)
	}
	return strconv.AppendInt(dst, n, 10)
}

// timeFormatter formats a number of units since 1970 in UTC, whatever the node's time zone.
func timeFormatter(unit time.Duration, layout string) formatter {
	return func(dst []byte, v parquet.Value) []byte {
		n := integer(v)
		if unit >= time.Second {
			return time.Unix(n*int64(unit/time.Second), 0).UTC().AppendFormat(dst, layout)
		}
		perSecond := int64(time.Second / unit)
		return time.Unix(n/perSecond, n%perSecond*int64(unit)).UTC().AppendFormat(dst, layout)
	}
}

// appendInt96 appends a timestamp as Spark and Impala write it: nanoseconds and a Julian day.
func appendInt96(dst []byte, v parquet.Value) []byte {
	const epochDay, daySeconds = 2440588, 24 * 60 * 60
	words := v.Int96()
	nanoseconds := int64(words[1])<<32 | int64(words[0])
	return time.Unix((int64(int32(words[2]))-epochDay)*daySeconds, nanoseconds).UTC().AppendFormat(dst, table.TimestampLayout)
}
