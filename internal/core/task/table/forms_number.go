package table

import (
	"bytes"
	"strconv"

	"github.com/meshnode/meshnode/internal/core/task/decimal"
)

// maxMagnitude clamps the powers of ten that forms tell apart, so that each takes one byte in a fact.
const maxMagnitude = 60

// countDigits returns the number of ASCII digits with which text begins.
func countDigits(text []byte) int {
	for i, c := range text {
		if c-'0' > 9 {
			return i
		}
	}
	return len(text)
}

// isPlainInteger reports whether text, which must not be empty, is written like 1234.
func isPlainInteger(text []byte) bool { return text[0] != '0' && countDigits(text) == len(text) }

// expandIntegers gives the other traits what the trait integers stands for. That one alone is much
// cheaper to record and to report, and its values are the most common keys.
func (f *forms) expandIntegers() {
	if !f.has(integers) {
		return
	}
	f.either(numberOrText, false)
	f.style(blanks, 0)
	for _, length := range []uint32{^f[integers].notLeast, f[integers].greatest} {
		f.seeNumber(bytes.Repeat([]byte("1"), int(max(1, min(length, decimal.MaxDigits)))))
	}
}

// seeNumber records the spelling of a valid number.
func (f *forms) seeNumber(text []byte) {
	_, unsigned := decimal.CutSign(text)
	whole := unsigned[:countDigits(unsigned)]
	tail := unsigned[len(whole):] // the point and the fraction
	var fraction, exponent []byte
	if len(tail) > 0 && tail[0] == '.' {
		fraction = tail[1:][:countDigits(tail[1:])]
		exponent = tail[1+len(fraction):]
	} else {
		exponent = tail
	}
	tail = tail[:len(tail)-len(exponent)]

	significant := len(bytes.TrimLeft(whole, "0"))
	leadingZeros := len(fraction) - len(bytes.TrimLeft(fraction, "0"))
	isInteger := leadingZeros == len(fraction)
	isZero := significant == 0 && isInteger
	magnitude := significant // as in 0.DIGITS * 10^magnitude
	switch {
	case isZero:
		magnitude = 1
		f.style(zeroSign, bytes.IndexByte([]byte("+-"), text[0])+1)
	case significant == 0:
		magnitude = -leadingZeros
	}
	if !isZero && text[0] != '-' {
		f.either(plusSign, text[0] == '+')
	}

	endsInPadding := len(tail) > 0 && (len(fraction) == 0 || fraction[len(fraction)-1] == '0')
	if len(exponent) > 0 {
		f.width(mantissaDigits, len(tail), endsInPadding)
		f.seeExponent(exponent, isZero, len(whole) == 1 && magnitude == 1)
		return
	}
	f.width(wholeDigits, len(whole), significant < len(whole) && len(unsigned) > 1)
	if isInteger {
		f.style(integerTail, len(tail))
	} else {
		f.width(fractionDigits, len(fraction), endsInPadding)
	}
	f.lower(smallNumbers, rank(magnitude))
	f.raise(largeNumbers, rank(magnitude)+1)
}

// seeExponent records an exponent such as e-07. A mantissa is normal if it has one digit before its point.
//
// Many programs write an exponent only for very small and very large numbers. It therefore conflicts
// with plain numbers only if some of those are as small or as large.
func (f *forms) seeExponent(exponent []byte, isZero, isNormal bool) {
	negative, digits := decimal.CutSign(exponent[1:])
	power, _ := strconv.Atoi(string(exponent[1:])) // the number is valid
	isScaledZero := isZero && power != 0
	isMinusZero := negative && power == 0
	if !isNormal || isScaledZero || isMinusZero {
		f.flag(oddExponent)
		return
	}
	f.style(exponentMark, int(exponent[0]))
	f.width(exponentDigits, len(digits), len(digits) > 1 && digits[0] == '0')
	if negative {
		f.raise(smallNumbers, rank(power+1)+1)
		return
	}
	f.either(exponentSign, exponent[1] == '+')
	f.lower(largeNumbers, rank(power+1))
}

// rank converts a magnitude to a number of a trait.
func rank(magnitude int) uint32 {
	return uint32(max(-maxMagnitude, min(magnitude, maxMagnitude)) + maxMagnitude)
}
