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
// before any row that needs a decision, such as one with a quote, a tab, a backslash or the wrong
// width, one that may be blank or a header, and one for which Keep fails. The caller must then
// call Next.
func (r *Reader) Project(dst []byte, p Projection) []byte {
	plainDialect := !r.trim && r.page == nil && len(r.comma) <= 1
	if !plainDialect || !r.findRun() {
		return dst
	}
	for len(r.run) > 0 {
		line := r.run[:bytes.IndexByte(r.run, '\n')]
		r.ends = appendEnds(r.ends[:0], r.run, len(line), r.comma[0])
		if len(r.ends) != len(p.Header.names) || !p.Header.isData(line[:r.ends[0]]) {
			break
		}
		start := len(dst)
		for _, i := range p.Fields {
			from := 0
			if i > 0 {
				from = r.ends[i-1] + 1
			}
			dst = append(append(dst, line[from:r.ends[i]]...), '\t')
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
	}
	if r.wantRun = false; len(r.run) < minRun {
		r.backoff = runBackoff
	}
	return len(r.run) > 0
}

// plainLines returns the whole lines at the start of data that have no special characters.
func plainLines(data []byte, comma byte) []byte {
	data = data[:min(len(data), runBytes)]
	for _, special := range []byte("\"\r\t\\") {
		if i := bytes.IndexByte(data, special); i >= 0 && (special != comma || special == '\\') {
			data = data[:i]
		}
	}
	return data[:bytes.LastIndexByte(data, '\n')+1]
}

// appendEnds appends the end of each field in the first n bytes of data. It reads eight bytes at a
// time, even past n.
func appendEnds(ends []int, data []byte, n int, separator byte) []int {
	at := 0
	for ; at < n && at+8 <= len(data); at += 8 {
		for found := matches(binary.LittleEndian.Uint64(data[at:]), separator); found != 0; found &= found - 1 {
			if end := at + bits.TrailingZeros64(found)/8; end < n {
				ends = append(ends, end)
			}
		}
	}
	for ; at < n; at++ {
		if data[at] == separator {
			ends = append(ends, at)
		}
	}
	return append(ends, n)
}

// matches returns the top bit of each byte of word that equals c.
func matches(word uint64, c byte) uint64 {
	const ones, low = 0x0101010101010101, 0x7f7f7f7f7f7f7f7f
	x := word ^ ones*uint64(c)
	return ^(x&low + low | x | low)
}
