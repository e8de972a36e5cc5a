package redact

import (
	"bytes"
	"regexp"
)

const escape = 0x1b

// maxColorBytes is how many bytes of color codes may interrupt one value. It bounds what a Writer holds back.
const maxColorBytes = 4096

var (
	// colorCode matches the sequences that set a color or clear the line, with which programs highlight text.
	colorCode = regexp.MustCompile(`\x1b\[[0-9;:]{0,64}[mK]`)
	// unfinishedCode matches the start of a color code.
	unfinishedCode = regexp.MustCompile(`^\x1b(\[[0-9;:]{0,64})?$`)
)

// view is one reading of some output, in which values are looked for.
type view struct {
	text []byte
	// offsets has the offset in the output of each byte of text, and then that of the view's end. It is nil if
	// text is the output itself.
	offsets []int
}

// views returns the output as it is and, if that may differ, as a terminal shows it.
func views(output []byte) []view {
	last := bytes.LastIndexByte(output, escape)
	if last < 0 {
		return []view{{text: output}}
	}
	end := len(output)
	if unfinishedCode.Match(output[last:]) {
		end = last
	}
	return []view{{text: output}, withoutColors(output[:end])}
}

func withoutColors(output []byte) view {
	v := view{text: make([]byte, 0, len(output)), offsets: make([]int, 0, len(output)+1)}
	codes := colorCode.FindAllIndex(output, -1)
	for i := 0; i < len(output); {
		if len(codes) > 0 && codes[0][0] == i {
			i = codes[0][1]
			codes = codes[1:]
			continue
		}
		v.text = append(v.text, output[i])
		v.offsets = append(v.offsets, i)
		i++
	}
	v.offsets = append(v.offsets, len(output))
	return v
}

// outsideCode returns offset, or the start of the color code that offset would divide.
func outsideCode(output []byte, offset int) int {
	start := bytes.LastIndexByte(output[:offset], escape)
	if start >= 0 && unfinishedCode.Match(output[start:offset]) {
		return start
	}
	return offset
}

func (v view) offset(i int) int {
	if v.offsets == nil {
		return i
	}
	return v.offsets[i]
}

// near reports whether few enough color codes separate two positions of the text for them to be in one value.
func (v view) near(i, j int) bool {
	return v.offset(j)-v.offset(i) <= j-i+maxColorBytes
}

// hide marks the bytes of the output that belong to any occurrence of a value. Occurrences may overlap.
func (v view) hide(value []byte, hidden []bool) {
	done := 0 // the end of the previous occurrence
	for start := 0; ; start++ {
		skipped := bytes.Index(v.text[start:], value)
		if skipped < 0 {
			return
		}
		start += skipped
		end := start + len(value)
		if !v.near(start, end-1) {
			continue
		}

		for i := max(start, done); i < end; i++ {
			hidden[v.offset(i)] = true
		}
		done = end
	}
}

// undecided returns the offset of the output's longest ending that more data could complete to a value.
func (v view) undecided(value []byte) int {
	end := len(v.text)
	for i := max(0, end-len(value)+1); i < end; i++ {
		if v.text[i] == value[0] && bytes.HasPrefix(value, v.text[i:]) && v.near(i, end) {
			return v.offset(i)
		}
	}
	return v.offset(end)
}
