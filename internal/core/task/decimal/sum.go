// Package decimal adds and compares decimal numbers exactly, so that a result depends neither on
// the order of its terms nor on the machine. A number has an optional sign, fraction and exponent.
//
// The package starts no goroutines. A Sum must be used by one goroutine at a time.
package decimal

import (
	"bytes"
	"fmt"
	"math"
	"math/big"
	"math/bits"
	"slices"
	"strconv"
)

const (
	// MaxDigits bounds the length of a number, because parsing takes quadratic time.
	MaxDigits = 100_000
	// smallDigits is the number of decimal digits that always fit in an int64.
	smallDigits = 18
)

// Sum is an exact sum of decimal numbers, so it does not depend on the order of its terms.
// The zero value is 0.
type Sum struct {
	// small[i] is a partial sum in units of 10^-i. Terms that fit are added here without
	// allocating or rescaling. Bit i of used is set if small[i] has had a term.
	small [smallDigits + 1]int64
	used  uint32
	// large holds the remaining terms in units of 10^-scale. It may be nil.
	large *big.Int
	scale int
}

// Add adds a number with an optional sign, fraction and exponent.
func (d *Sum) Add(text []byte) error {
	n, scale, ok := ParseSmall(text)
	if !ok {
		return d.addLong(text)
	}
	if sum := d.small[scale] + n; (sum > d.small[scale]) == (n > 0) {
		d.small[scale], d.used = sum, d.used|1<<scale
	} else {
		d.addLarge(big.NewInt(n), scale)
	}
	return nil
}

// ParseSmall parses a number of at most 18 digits without an exponent, as n * 10^-scale.
func ParseSmall(text []byte) (n int64, scale int, ok bool) {
	negative, text := CutSign(text)
	digits, point := 0, false
	for _, c := range text {
		switch {
		case c-'0' <= 9 && digits < smallDigits:
			n, digits = 10*n+int64(c-'0'), digits+1
			if point {
				scale++
			}
		case c == '.' && !point:
			point = true
		default:
			return 0, 0, false
		}
	}
	if negative {
		n = -n
	}
	return n, scale, digits > 0
}

// CutSign removes an initial + or - from text.
func CutSign(text []byte) (negative bool, rest []byte) {
	if len(text) > 0 && (text[0] == '-' || text[0] == '+') {
		return text[0] == '-', text[1:]
	}
	return false, text
}

// addLong adds a number that has many digits or an exponent.
func (d *Sum) addLong(text []byte) error {
	if len(text) > MaxDigits {
		return fmt.Errorf("a number has %d digits, and the limit is %d", len(text), MaxDigits)
	}
	negative, mantissa := CutSign(text)
	exponent := 0
	var err error
	if at := bytes.IndexAny(mantissa, "eE"); at >= 0 {
		exponent, err = strconv.Atoi(string(mantissa[at+1:]))
		mantissa = mantissa[:at]
	}
	whole, fraction, _ := bytes.Cut(mantissa, []byte("."))
	digits := append(bytes.Clone(whole), fraction...)
	if err != nil || len(digits) == 0 || len(bytes.TrimLeft(digits, "0123456789")) > 0 {
		return fmt.Errorf("%.40q is not a decimal number such as -1234.5", text)
	}
	if exponent != 0 { // the range of a float64 bounds the digits that an exponent can add
		f, err := strconv.ParseFloat(string(text), 64)
		if err != nil {
			return fmt.Errorf("%.40q is too large", text)
		}
		if f == 0 {
			return nil
		}
	}
	n, _ := new(big.Int).SetString(string(digits), 10) // the digits were checked above
	if negative {
		n.Neg(n)
	}
	d.addLarge(n, len(fraction)-exponent)
	return nil
}

// addLarge adds n * 10^-scale. It may modify n.
func (d *Sum) addLarge(n *big.Int, scale int) {
	if d.large == nil {
		d.large = new(big.Int)
	}
	if scale > d.scale {
		shiftDecimal(d.large, scale-d.scale)
		d.scale = scale
	}
	d.large.Add(d.large, shiftDecimal(n, d.scale-scale))
}

// shiftDecimal multiplies n by 10^places in place.
func shiftDecimal(n *big.Int, places int) *big.Int {
	if places == 0 {
		return n
	}
	return n.Mul(n, new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(places)), nil))
}

// Append appends the sum to dst, without an exponent or trailing zeros.
func (d *Sum) Append(dst []byte) []byte {
	start := len(dst)
	if d.large == nil && bits.OnesCount32(d.used) == 1 {
		scale := bits.TrailingZeros32(d.used)
		return PlacePoint(strconv.AppendInt(dst, d.small[scale], 10), start, scale)
	}
	d.collect()
	return PlacePoint(d.large.Append(dst, 10), start, d.scale)
}

// collect moves all partial sums into d.large.
func (d *Sum) collect() {
	for scale, n := range d.small {
		if n != 0 || scale == 0 {
			d.addLarge(big.NewInt(n), scale)
		}
	}
	clear(d.small[:])
}

// PlacePoint divides the integer in dst[start:] by 10^scale.
func PlacePoint(dst []byte, start, scale int) []byte {
	if scale == 0 {
		return dst
	}
	if dst[start] == '-' {
		start++
	}
	if missing := scale + 1 - (len(dst) - start); missing > 0 {
		dst = slices.Insert(dst, start, bytes.Repeat([]byte("0"), missing)...)
	}
	dst = slices.Insert(dst, len(dst)-scale, '.')
	return bytes.TrimSuffix(bytes.TrimRight(dst, "0"), []byte("."))
}

// Mean returns the float64 that is nearest to the sum divided by n, which must be positive.
func (d *Sum) Mean(n int64) float64 {
	const exact = 1 << 53 // integers up to here are float64 values, whose quotient is rounded once
	if d.large == nil && bits.OnesCount32(d.used) == 1 {
		scale := bits.TrailingZeros32(d.used)
		sum, divisor := float64(d.small[scale]), float64(n)*math.Pow10(scale)
		if math.Abs(sum) < exact && divisor < exact {
			return sum / divisor
		}
	}
	d.collect()
	mean, _ := new(big.Rat).SetFrac(d.large, shiftDecimal(big.NewInt(n), d.scale)).Float64()
	return mean
}

// AppendFloat appends the shortest text that identifies a float of 32 or 64 bits. As in JSON, only
// very large and very small numbers have an exponent.
func AppendFloat(dst []byte, f float64, bitSize int) []byte {
	switch abs := math.Abs(f); {
	case f == 0:
		return append(dst, '0') // also for negative zero, which must group with zero
	case math.IsInf(f, 1):
		return append(dst, "Infinity"...)
	case math.IsInf(f, -1):
		return append(dst, "-Infinity"...)
	case abs < 1e-6 || abs >= 1e21:
		return strconv.AppendFloat(dst, f, 'e', -1, bitSize)
	}
	return strconv.AppendFloat(dst, f, 'f', -1, bitSize)
}
