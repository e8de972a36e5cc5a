package sortkey

import "bytes"

// Classes of version strings (-V), in sort order.
const (
	emptyName = 1 + iota
	dotName
	dotDotName
	hiddenName
	ordinaryName
)

// Codes of the non-digit bytes of a version. A tilde sorts before the end of a run of such bytes,
// letters (which encode themselves) sort after it, and all other bytes sort last.
const (
	tildeCode = 1
	endCode   = 2
	otherCode = 0xff
)

// appendVersion appends a component that orders text as GNU sort -V does. File name extensions
// matter only if the rest is equal. See "Version sort ordering" in the coreutils manual.
func appendVersion(dst, text []byte) []byte {
	switch {
	case len(text) == 0:
		return append(dst, emptyName)
	case string(text) == ".":
		return append(dst, dotName)
	case string(text) == "..":
		return append(dst, dotDotName)
	case text[0] == '.':
		dst = append(dst, hiddenName)
	default:
		dst = append(dst, ordinaryName)
	}
	return appendRuns(appendRuns(dst, trimExtensions(text)), text)
}

// appendRuns encodes text as alternating runs of non-digits and digits. A missing number counts
// as 0.
func appendRuns(dst, text []byte) []byte {
	for {
		for ; len(text) > 0 && !isDigit(text[0]); text = text[1:] {
			switch c := text[0]; {
			case c == '~':
				dst = append(dst, tildeCode)
			case isAlnum(c):
				dst = append(dst, c)
			default:
				dst = append(dst, otherCode, c)
			}
		}
		var number []byte
		number, text = digits(text)
		number = bytes.TrimLeft(number, "0")
		dst = append(appendLength(append(dst, endCode), len(number)), number...)
		if len(text) == 0 {
			return append(dst, endCode)
		}
	}
}

// trimExtensions removes the longest suffix that matches (\.[A-Za-z~][A-Za-z0-9~]*)*.
func trimExtensions(text []byte) []byte {
	for {
		i := len(text)
		for i > 0 && (isAlnum(text[i-1]) || text[i-1] == '~') {
			i--
		}
		afterDot := i > 0 && text[i-1] == '.'
		validStart := i < len(text) && !isDigit(text[i])
		if !afterDot || !validStart {
			return text
		}
		text = text[:i-1]
	}
}
