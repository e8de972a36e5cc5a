package csvfile

import (
	"bytes"
	"encoding/binary"
	"math/bits"
)

const (
	// runBytes bounds a run of plain lines, and so the cost of looking for one in vain.
	runBytes = 16 << 10
	// After a run shorter than minRun, the next runBackoff rows are parsed one by one.
	minRun     = 512
	runBackoff = 64
)

// Projection describes the fields that [Reader.Project] copies.
type Projection struct {
	Header *Header // a row must have as many fields as this has names
	Fields []int
	// Keep, if set, reports whether to keep an output line.
	Keep func(line []byte) (bool, error)
}

// Project is a shortcut for the rows that most files consist of. It appends the chosen fields of
// the next few rows to dst as tab-separated lines, without looking at the other fields. It stops
// before any row that needs a decision, such as one with a misplaced quote, a line break, a tab, a
// backslash or the wrong width, one that may be blank or a header, and one for which Keep fails.
// The caller must then call Next.
func (r *Reader) Project(dst []byte, p Projection) []byte {
	plainDialect := !r.trim && r.page == nil && len(r.comma) <= 1
	if !plainDialect || !r.findRun() {
		return dst
	}
	for len(r.run) > 0 {
		line := r.run[:bytes.IndexByte(r.run, '\n')]
		if !r.runQuoted {
			r.ends = append(appendSeparators(r.ends[:0], r.run, 0, len(line), r.comma[0]), len(line))
		} else if !r.findEnds(line) {
			break
		}
		if len(r.ends) != len(p.Header.names) || !p.Header.isData(line[:r.ends[0]]) {
			break
		}
		start := len(dst)
		for _, i := range p.Fields {
			from := 0
			if i > 0 {
				from = r.ends[i-1] + 1
			}
			if field := line[from:r.ends[i]]; isQuoted(field) {
				dst = appendUnquoted(dst, field)
			} else {
				dst = append(dst, field...)
			}
			dst = append(dst, '\t')
		}
		dst[len(dst)-1] = '\n'
		if p.Keep != nil {
			if keep, err := p.Keep(dst[start : len(dst)-1]); err != nil {
				return dst[:start]
			} else if !keep {
				dst = dst[:start]
			}
		}
		r.run = r.run[len(line)+1:]
		r.read++
	}
	return dst
}

// findRun reports whether r.run has lines, and looks for more if it is empty.
func (r *Reader) findRun() bool {
	if len(r.run) > 0 {
		return true
	}
	if r.backoff > 0 {
		r.backoff--
		return false
	}
	r.wantRun = true
	if r.lines.Scan() {
		r.run = r.lines.Bytes()
		r.runQuoted = bytes.IndexByte(r.run, '"') >= 0
	}
	r.wantRun = false
	if len(r.run) < minRun {
		r.backoff = runBackoff
	}
	return len(r.run) > 0
}

// plainLines returns the whole lines at the start of data that have no CR, and nothing that
// tab-separated output would have to escape.
func plainLines(data []byte, comma byte) []byte {
	data = data[:min(len(data), runBytes)]
	for _, special := range []byte("\r\t\\") {
		if i := bytes.IndexByte(data, special); i >= 0 && (special != comma || special == '\\') {
			data = data[:i]
		}
	}
	return data[:bytes.LastIndexByte(data, '\n')+1]
}

// findEnds sets r.ends to the end of each field of the first line of r.run. It reports false unless
// every quote belongs to a field that is quoted from its first byte to its last.
func (r *Reader) findEnds(line []byte) bool {
	comma := r.comma[0]
	r.ends = r.ends[:0]
	for start := 0; ; { // of a field
		open := nextQuote(line, start)
		r.ends = appendSeparators(r.ends, r.run, start, open, comma)
		if open == len(line) {
			r.ends = append(r.ends, len(line))
			return true
		}
		beginsField := open == 0 || line[open-1] == comma
		if !beginsField || !r.quote.special() {
			return false
		}
		end := quotedEnd(line, open)
		if end < 0 || comma == '\t' && bytes.IndexByte(line[open:end], '\t') >= 0 {
			return false
		}
		r.ends = append(r.ends, end)
		if end == len(line) {
			return true
		}
		if line[end] != comma {
			return false
		}
		start = end + 1
	}
}

// appendSeparators appends the index of each separator in data[from:to]. It reads eight bytes at a
// time, even past to.
func appendSeparators(indexes []int, data []byte, from, to int, separator byte) []int {
	at := from
	for ; at < to && at+8 <= len(data); at += 8 {
		for found := matches(binary.LittleEndian.Uint64(data[at:]), separator); found != 0; found &= found - 1 {
			if i := at + bits.TrailingZeros64(found)/8; i < to {
				indexes = append(indexes, i)
			}
		}
	}
	for ; at < to; at++ {
		if data[at] == separator {
			indexes = append(indexes, at)
		}
	}
	return indexes
}

// matches returns the top bit of each byte of word that equals c.
func matches(word uint64, c byte) uint64 {
	const ones, low = 0x0101010101010101, 0x7f7f7f7f7f7f7f7f
	x := word ^ ones*uint64(c)
	return ^(x&low + low | x | low)
}
