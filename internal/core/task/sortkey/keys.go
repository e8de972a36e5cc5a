// Package sortkey converts lines to keys whose byte order is the order of sort(1), so that sorting
// and merging only need to compare bytes.
//
// [Parse] takes the ordering options of sort(1), and [Keys.Key] and [Keys.Append] build keys. The
// order is that of GNU sort with LC_ALL=C (https://www.gnu.org/software/coreutils/sort), which
// follows POSIX where POSIX defines one. [Hadoop] converts the options of Hadoop's
// KeyFieldBasedComparator. [Fixed] extracts keys from fixed-size binary records.
//
// A key has one component for each -k option:
//
//   - Text is written with 0x00 escaped as 0x00 0xFF, and ends with 0x00 0x01. No component is a
//     prefix of another, so later components only break ties.
//   - A number (-n) is its sign, the length of its integer part, its digits, and 0x00. For a
//     negative number, all bytes after the sign are inverted. Numbers can have any length and are
//     never rounded. A size (-h) is the rank of its suffix followed by such a number.
//   - A general number (-g) is rounded to an x86-64 long double, as GNU sort does there. It is
//     written as a sign, a binary exponent and 64 bits. Text that is not a number sorts first,
//     followed by NaNs, which are all equal.
//   - A version (-V) is a sequence of runs of non-digits and digits.
//   - A descending component (-r) is inverted.
//
// Unless -u or -s is given, the whole line follows as a last-resort component. Ascending text at
// the end of a key is not escaped, because nothing follows it.
//
// The package starts no goroutines and does no I/O. Keys and Fixed are safe for concurrent use.
package sortkey

import "math"

// Keys describes how lines compare. Use Parse to create one.
type Keys struct {
	fields    []field
	separator int  // the byte between fields, or blanks
	reverse   bool // reverses the last-resort comparison
	unique    bool
	stable    bool
}

// blanks is the separator without -t: a field ends before the blanks that follow it.
const blanks = -1

// field is one -k option.
type field struct {
	from, to position
	order    order
}

// position is a place in a line, given as the number of fields and then bytes to skip.
type position struct {
	fields, bytes int
	skipBlanks    bool // before counting bytes
}

// endOfLine is the end position of a key that does not specify one.
const endOfLine = math.MaxInt

// order describes how the text of a field compares. The zero value compares bytes.
type order struct {
	numeric, general     bool // -n and -g
	human, version       bool // -h and -V
	reverse, fold        bool // -r and -f
	dictionary, printing bool // -d and -i
}

// Len returns the number of components before the last resort. That is the number of -k options, or
// 1 if global options make the whole line a key.
func (k *Keys) Len() int { return len(k.fields) }

// Separator returns the field separator of -t, and whether that option was given.
func (k *Keys) Separator() (byte, bool) { return byte(k.separator), k.separator != blanks }

// Unique reports whether -u was given, which keeps only the first of the lines with equal keys.
func (k *Keys) Unique() bool { return k.unique }

// Key returns the key of a line. The line must not include its terminator.
func (k *Keys) Key(line []byte) []byte { return k.Append(nil, line) }

// Append appends the key of a line to dst.
func (k *Keys) Append(dst, line []byte) []byte {
	return k.components(dst, line, 0, len(k.fields), true)
}

// Split appends the first n components of a line's key to key, and the rest, including the last
// resort, to order. Comparing key and then order is equivalent to comparing the results of Key. The
// argument n must not exceed Len.
func (k *Keys) Split(n int, key, order, line []byte) ([]byte, []byte) {
	return k.components(key, line, 0, n, false), k.components(order, line, n, len(k.fields), true)
}

// IsLine reports whether the key of every line is that line, so that it need not be built.
func (k *Keys) IsLine() bool { return len(k.fields) == 0 && !k.reverse }

// EndsInLine reports whether the key, or the order from Split, ends with the unmodified line. The
// caller then need not store the line separately.
func (k *Keys) EndsInLine() bool { return k.lastResort() && !k.reverse }

// IsTotal reports whether only identical lines have equal keys, so that the order of the input does not matter.
func (k *Keys) IsTotal() bool { return k.lastResort() }

func (k *Keys) lastResort() bool { return len(k.fields) == 0 || !k.unique && !k.stable }

// components appends the components for k.fields[from:to], and the last resort if end is set.
func (k *Keys) components(dst, line []byte, from, to int, end bool) []byte {
	end = end && k.lastResort()
	for i, f := range k.fields[from:to] {
		dst = f.order.append(dst, k.cut(f, line), !end && from+i == to-1)
	}
	if end {
		dst = order{reverse: k.reverse}.append(dst, line, true)
	}
	return dst
}

// cut returns the text of field f in line. It is empty if the field ends before it begins.
func (k *Keys) cut(f field, line []byte) []byte {
	begin := k.skip(line, f.from.fields, true)
	begin = f.from.move(line, begin)
	if f.to.fields == endOfLine {
		return line[begin:]
	}
	var end int
	if f.to.bytes == 0 { // no byte position: the key extends to the end of the field
		end = k.skip(line, f.to.fields+1, false)
	} else {
		end = f.to.move(line, k.skip(line, f.to.fields, true))
	}
	return line[begin:max(begin, end)]
}

// skip returns the offset after n fields of line. If past is set, it also skips the separator that
// follows.
func (k *Keys) skip(line []byte, n int, past bool) int {
	at := 0
	for ; n > 0 && at < len(line); n-- {
		if k.separator == blanks {
			at = skipBlanks(line, at)
			for at < len(line) && !isBlank(line[at]) {
				at++
			}
			continue
		}
		for at < len(line) && int(line[at]) != k.separator {
			at++
		}
		if at < len(line) && (past || n > 1) {
			at++
		}
	}
	return at
}

// move returns the offset p.bytes after at, limited to the end of the line.
func (p position) move(line []byte, at int) int {
	if p.skipBlanks {
		at = skipBlanks(line, at)
	}
	return at + min(p.bytes, len(line)-at)
}

func skipBlanks(line []byte, at int) int {
	for at < len(line) && isBlank(line[at]) {
		at++
	}
	return at
}

// isBlank includes the newline, which can occur in NUL-terminated lines.
func isBlank(c byte) bool { return c == ' ' || c == '\t' || c == '\n' }
