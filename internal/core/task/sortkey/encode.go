package sortkey

import (
	"bytes"
	"encoding/binary"
	"strings"
)

// The first byte of a -n component, in sort order.
const (
	negative = 1 + iota
	zero
	positive
)

// append appends the component for text to dst. If it is the last component, text may be appended
// unescaped.
func (o order) append(dst, text []byte, last bool) []byte {
	start := len(dst)
	switch {
	case o.numeric:
		dst = appendNumber(dst, text)
	case o.human:
		dst = appendNumber(appendUnit(dst, text, o.fold), text)
	case o.version:
		if o.fold || o.dictionary || o.printing {
			text = o.appendFiltered(nil, text, true)
		}
		dst = appendVersion(dst, text)
	case o.general:
		dst = appendGeneral(dst, text)
	case o.fold || o.dictionary || o.printing:
		dst = o.appendFiltered(dst, text, last && !o.reverse)
	case last && !o.reverse:
		dst = append(dst, text...)
	default:
		dst = AppendText(dst, text)
	}
	if o.reverse {
		invert(dst[start:])
	}
	return dst
}

func invert(key []byte) {
	for i := range key {
		key[i] = ^key[i]
	}
}

// AppendText escapes and terminates text, so that no encoding is a prefix of another.
func AppendText(dst, text []byte) []byte {
	for {
		i := bytes.IndexByte(text, 0)
		if i < 0 {
			return append(append(dst, text...), 0, 1)
		}
		dst = append(append(dst, text[:i]...), 0, 0xff)
		text = text[i+1:]
	}
}

// appendFiltered appends the bytes of text that take part in comparisons. It folds letters to
// uppercase (-f), and keeps only letters, digits and blanks (-d) or printable characters (-i).
func (o order) appendFiltered(dst, text []byte, raw bool) []byte {
	for _, c := range text {
		if o.ignores(c) {
			continue
		}
		if o.fold && 'a' <= c && c <= 'z' {
			c -= 'a' - 'A'
		}
		dst = append(dst, c)
		if c == 0 && !raw {
			dst = append(dst, 0xff)
		}
	}
	if raw {
		return dst
	}
	return append(dst, 0, 1)
}

// ignores reports whether -d or -i leaves a byte out of comparisons. As in GNU sort, -d overrides -i.
func (o order) ignores(c byte) bool {
	if o.dictionary {
		return !isAlnum(c) && !isBlank(c)
	}
	return o.printing && (c < ' ' || c > '~')
}

// appendNumber encodes the number at the start of text: optional blanks, an optional minus sign,
// digits, and an optional fraction. Anything else counts as zero.
func appendNumber(dst, text []byte) []byte {
	text = text[skipBlanks(text, 0):]
	sign := byte(positive)
	if len(text) > 0 && text[0] == '-' {
		sign, text = negative, text[1:]
	}
	whole, rest := digits(text)
	var fraction []byte
	if len(rest) > 0 && rest[0] == '.' {
		fraction, _ = digits(rest[1:])
	}
	whole = bytes.TrimLeft(whole, "0")
	fraction = bytes.TrimRight(fraction, "0")
	if len(whole)+len(fraction) == 0 {
		return append(dst, zero)
	}
	dst = append(dst, sign)
	start := len(dst)
	dst = appendLength(dst, len(whole))
	dst = append(append(append(dst, whole...), fraction...), 0)
	if sign == negative {
		invert(dst[start:])
	}
	return dst
}

// units are the suffixes that -h understands, in ascending order.
const units = "KMGTPEZYRQ"

// appendUnit appends the rank of the suffix of the number at the start of text. GNU sort -h
// compares suffixes before numbers, so 2000K sorts before 1M. Zero has no suffix.
func appendUnit(dst, text []byte, fold bool) []byte {
	const noUnit = 0x80
	text, minus := bytes.CutPrefix(text[skipBlanks(text, 0):], []byte("-"))
	_, rest := digits(text)
	if len(rest) > 0 && rest[0] == '.' {
		_, rest = digits(rest[1:])
	}
	if len(rest) == 0 || !bytes.ContainsAny(text[:len(text)-len(rest)], "123456789") {
		return append(dst, noUnit)
	}
	suffix := rest[0]
	lowercase := 'a' <= suffix && suffix <= 'z'
	if suffix == 'k' || fold && lowercase {
		suffix -= 'a' - 'A'
	}
	rank := strings.IndexByte(units, suffix) + 1
	if minus {
		rank = -rank
	}
	return append(dst, byte(noUnit+rank))
}

// appendLength encodes n so that encodings compare bytewise. Common lengths take one byte.
func appendLength(dst []byte, n int) []byte {
	if n < 0xff {
		return append(dst, byte(n))
	}
	return binary.BigEndian.AppendUint64(append(dst, 0xff), uint64(n))
}

// digits splits off the leading digits of text.
func digits(text []byte) (digits, rest []byte) {
	i := 0
	for i < len(text) && isDigit(text[i]) {
		i++
	}
	return text[:i], text[i:]
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func isAlnum(c byte) bool { return isDigit(c) || 'a' <= c|0x20 && c|0x20 <= 'z' }
