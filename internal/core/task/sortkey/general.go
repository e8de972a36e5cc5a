package sortkey

import (
	"bytes"
	"encoding/binary"
	"math/big"

	"github.com/meshnode/meshnode/internal/core/task/decimal"
)

// The first byte of a -g component, in sort order.
const (
	noNumber = 1 + iota
	notANumber
	minusInfinity
	negativeGeneral
	zeroGeneral
	positiveGeneral
	plusInfinity
)

// The x86-64 long double has 64 bits of precision. These are the exponents of its highest and
// lowest bit.
const (
	precision  = 64
	greatest   = 16383
	least      = -16445
	maxDigits  = 12000 // the midpoint between two adjacent long doubles has fewer digits
	maxDecimal = 5000  // numbers above 10^maxDecimal are infinite, and those below its inverse are zero
	maxBinary  = 20000 // the same bound as a power of 2
)

// appendGeneral encodes the number at the start of text, as strtold(3) parses it: blanks, a sign,
// and then a decimal number, a hexadecimal number, an infinity or a NaN.
func appendGeneral(dst, text []byte) []byte {
	minus, text := decimal.CutSign(bytes.TrimLeft(text, " \t\n\v\f\r"))
	signed := func(without, with byte) byte {
		if minus {
			return with
		}
		return without
	}
	switch {
	case hasWord(text, "inf"):
		return append(dst, signed(plusInfinity, minusInfinity))
	case hasWord(text, "nan"):
		return append(dst, notANumber)
	}
	n, ok := parseNumeral(text)
	if !ok {
		return append(dst, noNumber)
	}
	exponent, mantissa := n.round()
	switch {
	case mantissa == 0:
		return append(dst, zeroGeneral)
	case exponent > greatest:
		return append(dst, signed(plusInfinity, minusInfinity))
	}
	dst = append(dst, signed(positiveGeneral, negativeGeneral))
	start := len(dst)
	dst = binary.BigEndian.AppendUint16(dst, uint16(exponent-least))
	dst = binary.BigEndian.AppendUint64(dst, mantissa)
	if minus {
		invert(dst[start:])
	}
	return dst
}

func hasWord(text []byte, word string) bool {
	return len(text) >= len(word) && bytes.EqualFold(text[:len(word)], []byte(word))
}

// numeral represents digits * base^exponent. The base is 10, or 2 for hexadecimal digits.
type numeral struct {
	digits   []byte
	hex      bool
	exponent int
}

// parseNumeral parses the number at the start of text, and reports whether there is one.
func parseNumeral(text []byte) (numeral, bool) {
	if len(text) > 2 && text[0] == '0' && text[1]|0x20 == 'x' {
		if n, ok := scanNumeral(text[2:], true); ok {
			return n, true
		}
	}
	return scanNumeral(text, false)
}

func scanNumeral(text []byte, hex bool) (numeral, bool) {
	isValidDigit, mark, digitWeight := isDigit, byte('e'), 1
	if hex {
		isValidDigit, mark, digitWeight = isHexDigit, 'p', 4
	}
	n := numeral{hex: hex}
	i, seen, point := 0, 0, false
	for ; i < len(text); i++ {
		c := text[i]
		if c == '.' && !point {
			point = true
			continue
		}
		if !isValidDigit(c) {
			break
		}
		seen++
		if point {
			n.exponent -= digitWeight
		}
		n.add(c, digitWeight)
	}
	if seen == 0 {
		return n, false
	}
	if i < len(text) && text[i]|0x20 == mark {
		n.exponent += exponentOf(text[i+1:])
	}
	return n, true
}

// add appends a digit. Beyond maxDigits it records only whether any digit is nonzero, which is all
// that rounding needs.
func (n *numeral) add(c byte, digitWeight int) {
	switch {
	case c == '0' && len(n.digits) == 0: // a leading zero
	case len(n.digits) < maxDigits:
		n.digits = append(n.digits, c)
	default:
		n.exponent += digitWeight
		if last := &n.digits[maxDigits-1]; c != '0' && *last == '0' {
			*last = '1' // a sticky digit, far below the retained bits
		}
	}
}

// exponentOf parses the text after an e or p. It returns 0 if there are no digits.
func exponentOf(text []byte) int {
	minus, text := decimal.CutSign(text)
	n := int64(0)
	ds, _ := digits(text)
	for _, c := range ds {
		n = min(10*n+int64(c-'0'), 1<<30) // no line has enough digits to offset a larger exponent
	}
	if minus {
		n = -n
	}
	return int(n)
}

// round rounds to the nearest long double, with ties to even. It returns the exponent of the
// leading bit and the normalized mantissa. Both are 0 for zero, and the exponent exceeds greatest
// for infinity.
func (n numeral) round() (exponent int, mantissa uint64) {
	base, digitWeight, beyond := 10, 1, maxDecimal
	if n.hex {
		base, digitWeight, beyond = 16, 4, maxBinary
	}
	size := len(n.digits)*digitWeight + n.exponent // the number is less than base^size
	switch {
	case len(n.digits) == 0 || size < -beyond:
		return 0, 0
	case size > beyond:
		return greatest + 1, 1
	}
	num, _ := new(big.Int).SetString(string(n.digits), base)
	den := big.NewInt(1)
	scaled, by := num, n.exponent
	if by < 0 {
		scaled, by = den, -by
	}
	if n.hex {
		scaled.Lsh(scaled, uint(by))
	} else {
		scaled.Mul(scaled, new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(by)), nil))
	}
	return nearest(num, den)
}

// nearest rounds num/den, which must be positive.
func nearest(num, den *big.Int) (exponent int, mantissa uint64) {
	exponent = num.BitLen() - den.BitLen() // or one less
	if shifted := new(big.Int).Lsh(den, uint(max(exponent, 0))); num.Cmp(shifted) < 0 && exponent >= 0 {
		exponent--
	} else if exponent < 0 && new(big.Int).Lsh(num, uint(-exponent)).Cmp(den) < 0 {
		exponent--
	}
	last := max(exponent-precision+1, least) // the exponent of the last retained bit
	if last < 0 {
		num = new(big.Int).Lsh(num, uint(-last))
	} else {
		den = new(big.Int).Lsh(den, uint(last))
	}
	q, r := new(big.Int).QuoRem(num, den, new(big.Int))
	if c := r.Lsh(r, 1).Cmp(den); c > 0 || c == 0 && q.Bit(0) == 1 {
		q.Add(q, big.NewInt(1))
	}
	if q.Sign() == 0 {
		return 0, 0
	}
	bits := q.BitLen()
	if bits > precision { // rounded up to a power of two
		q.Rsh(q, 1)
		last++
		bits--
	}
	return last + bits - 1, q.Uint64() << (precision - bits)
}

func isHexDigit(c byte) bool { return isDigit(c) || 'a' <= c|0x20 && c|0x20 <= 'f' }
