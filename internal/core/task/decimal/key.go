package decimal

import (
	"bytes"
	"encoding/binary"
)

// The first byte of a key, in sort order.
const (
	minusInfinity = 1 + iota
	negative
	zero
	positive
	plusInfinity
	notANumber

	// AfterNumbers is greater than the first byte of every key.
	AfterNumbers
)

// maxExponentDigits keeps the exponent of a key within 32 bits.
const maxExponentDigits = 4

// number is the value 0.digits * 10^exponent. Its digits may contain a decimal point, which is
// ignored.
type number struct {
	negative bool
	digits   []byte // without leading and trailing zeros
	exponent int
}

func parse(text []byte) (n number, ok bool) {
	n.negative, text = CutSign(text)
	point, end := -1, 0
	for ; end < len(text); end++ {
		if text[end] == '.' && point < 0 {
			point = end
		} else if text[end]-'0' > 9 {
			break
		}
	}
	onlyPoint := end == 1 && point == 0
	if end == 0 || onlyPoint || end > MaxDigits {
		return n, false
	}
	if point < 0 {
		point = end
	}
	if end < len(text) {
		if n.exponent, ok = parseExponent(text[end:]); !ok {
			return n, false
		}
	}
	first := 0
	for first < end && text[first] <= '0' { // a point is less than '0'
		first++
	}
	for end > first && text[end-1] <= '0' {
		end--
	}
	n.exponent += point - first
	if first > point {
		n.exponent++
	}
	n.digits = text[first:end]
	return n, true
}

// parseExponent parses text such as "e-7".
func parseExponent(text []byte) (exponent int, ok bool) {
	minus, digits := CutSign(text[1:])
	if text[0]|0x20 != 'e' || len(digits) == 0 || len(digits) > maxExponentDigits {
		return 0, false
	}
	for _, c := range digits {
		if c-'0' > 9 {
			return 0, false
		}
		exponent = 10*exponent + int(c-'0')
	}
	if minus {
		exponent = -exponent
	}
	return exponent, true
}

// Valid reports whether text is a finite number.
func Valid(text []byte) bool {
	_, ok := parse(text)
	return ok
}

// AppendKey appends bytes that compare as the number in text does. No key is a prefix of another.
// It accepts the infinities and NaN of AppendFloat, and orders NaN last. If text is not a number, it
// returns dst and false.
func AppendKey(dst, text []byte) ([]byte, bool) {
	n, ok := parse(text)
	switch {
	case ok:
	case string(text) == "-Infinity":
		return append(dst, minusInfinity), true
	case string(text) == "Infinity":
		return append(dst, plusInfinity), true
	case string(text) == "NaN":
		return append(dst, notANumber), true
	default:
		return dst, false
	}
	if len(n.digits) == 0 {
		return append(dst, zero), true
	}
	start := len(dst)
	dst = binary.BigEndian.AppendUint32(append(dst, positive), uint32(int64(n.exponent)+1<<31))
	whole, fraction, _ := bytes.Cut(n.digits, []byte("."))
	dst = append(append(append(dst, whole...), fraction...), 0)
	if n.negative {
		for i := start; i < len(dst); i++ {
			dst[i] = ^dst[i]
		}
		dst[start] = negative
	}
	return dst, true
}
