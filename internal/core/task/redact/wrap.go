package redact

import (
	"bytes"
	"strings"
	"unicode/utf8"
)

// A program that wraps a value puts a line break into it, often with margins: padding and a border before the
// break, and a border and indentation after it. Blank lines may follow, and pytest marks each line of an error.

const (
	// minWrapped is the length from which a value is also found across lines. Shorter ones would match ordinary
	// output.
	minWrapped = 6
	// maxShownStart is the length up to which the start of a wrapped value stays visible before the first break.
	// Many ordinary lines end with so little of a value, and must not wait for the next line.
	maxShownStart = 3
	// maxMarginBytes is how many bytes of breaks and margins may interrupt one value. It bounds what a Writer
	// holds back.
	maxMarginBytes = 16 << 10
	// maxBlankLines is how many lines with only a margin may separate two pieces. It bounds how often a Writer
	// scans such a line.
	maxBlankLines = 3
)

// errorPrefix starts the lines of an error in pytest's output.
var errorPrefix = []byte("E   ")

// span is the part of a view's text from start up to end.
type span struct{ start, end int }

// wrapped is an occurrence of a value, or of its start, that line breaks may divide.
type wrapped struct {
	pieces []span // one for each line
	state  matchState
}

type matchState int

const (
	mismatch  matchState = iota
	inPiece              // the text ends in the last piece
	inMargin             // the text ends after the last piece, in what may be a margin
	completed            // the pieces hold the value
)

func isWrappable(value []byte) bool {
	return len(value) >= minWrapped && !bytes.Contains(value, []byte("\n"))
}

// hideWrapped marks the bytes of the output that belong to a value that line breaks divide. If the output ends
// with what may be the start of one, begun is its offset, and undecided is that of the first byte that may yet be
// hidden. Otherwise both are the view's end.
func (v view) hideWrapped(value []byte, hidden []bool) (begun, undecided int) {
	first, firstToHide := len(v.text), len(v.text)
	for start := 0; ; start++ {
		skipped := bytes.IndexByte(v.text[start:], value[0])
		if skipped < 0 {
			return v.offset(first), v.offset(firstToHide)
		}
		start += skipped
		if hasLaterStart(v.text[start:], value) {
			continue
		}

		w := v.follow(value, start)
		switch {
		case w.state == mismatch:
		case w.state != completed && v.near(start, len(v.text)):
			first = min(first, start)
			if secret := w.secretPieces(); len(secret) > 0 {
				firstToHide = min(firstToHide, secret[0].start)
			}
		case w.state == completed && len(w.pieces) > 1 && v.near(start, w.pieces[len(w.pieces)-1].end-1):
			for _, piece := range w.secretPieces() {
				for i := piece.start; i < piece.end; i++ {
					hidden[v.offset(i)] = true
				}
			}
		}
	}
}

// hasLaterStart reports whether text starts with only the margin characters of a value, and the value can start
// again in the same margin. That start finds the same pieces on the next lines. Without this check, a value that
// begins with # would make each character of a progress bar scan the rest of the bar.
func hasLaterStart(text, value []byte) bool {
	matched := commonPrefix(text, value)
	if matched > marginSize(value, matched) {
		return false
	}
	first, length := utf8.DecodeRune(value)
	skipped := bytes.IndexRune(text[min(length, len(text)):], first)
	next := length + skipped
	return skipped >= 0 && marginSize(text, next) > next
}

// secretPieces returns the pieces that must not be shown if the value is completed.
func (w wrapped) secretPieces() []span {
	first := w.pieces[0]
	mayGrow := len(w.pieces) == 1 && w.state == inPiece
	if first.end-first.start <= maxShownStart && !mayGrow {
		return w.pieces[1:]
	}
	return w.pieces
}

// follow compares the text from start on with a value, and skips the line breaks in it.
func (v view) follow(value []byte, start int) wrapped {
	var pieces []span
	for at, margins := start, 0; ; {
		length := commonPrefix(v.text[at:], value)
		if length == 0 {
			return wrapped{}
		}
		piece := span{at, at + length}
		value = value[length:]
		if len(value) == 0 {
			return wrapped{append(pieces, piece), completed}
		}
		if piece.end == len(v.text) {
			return wrapped{append(pieces, piece), inPiece}
		}

		// The value's own spaces and bars cannot be told from a margin, and a program may drop a space.
		value = value[marginSize(value, len(value)):]
		mayEndInPrefix := bytes.HasPrefix(errorPrefix, value)
		size, hasBreak := lineBreaks(v.text[piece.end:], maxMarginBytes-margins, !mayEndInPrefix)
		at = piece.end + size
		margins += size
		isCutOff := isStartOfBorder(v.text[at:]) || hasBreak && isStartOfPrefix(v.text[at:], value)
		if margins > maxMarginBytes || !hasBreak && !isCutOff {
			return wrapped{}
		}
		pieces = append(pieces, piece)
		if isCutOff {
			return wrapped{pieces, inMargin}
		}
		if len(value) == 0 {
			return wrapped{pieces, completed}
		}
	}
}

func commonPrefix(a, b []byte) (length int) {
	for length < len(a) && length < len(b) && a[length] == b[length] {
		length++
	}
	return length
}

// lineBreaks measures the margin at the start of text, and the line breaks and the margins that may follow it. It
// stops once the size exceeds limit.
func lineBreaks(text []byte, limit int, skipsPrefix bool) (size int, hasBreak bool) {
	size = marginSize(text, limit)
	for range maxBlankLines + 1 {
		if size == len(text) || text[size] != '\n' {
			break
		}
		hasBreak = true
		size++
		size += marginSize(text[size:], limit-size)
		if skipsPrefix && bytes.HasPrefix(text[size:], errorPrefix) {
			size += len(errorPrefix)
			size += marginSize(text[size:], limit-size)
		}
	}
	return size, hasBreak
}

// isStartOfPrefix reports whether text has only the first bytes of errorPrefix, and cannot continue a value. If it
// can, it must be held back like any other piece.
func isStartOfPrefix(text, value []byte) bool {
	return bytes.HasPrefix(errorPrefix, text) && commonPrefix(text, value) == 0
}

// marginSize measures the padding, borders and marks of continuation at the start of text. It stops once the size
// exceeds limit.
func marginSize(text []byte, limit int) (size int) {
	for size <= limit {
		r, length := utf8.DecodeRune(text[size:])
		isBoxDrawing := r >= '\u2500' && r <= '\u257f'
		if !isBoxDrawing && !strings.ContainsRune(" \t\r|>#\\", r) {
			break
		}
		size += length
	}
	return size
}

// isStartOfBorder reports whether text is empty, or has only the first bytes of a box-drawing character.
func isStartOfBorder(text []byte) bool {
	if utf8.FullRune(text) {
		return false
	}
	return bytes.HasPrefix([]byte("\u2500"), text) || bytes.HasPrefix([]byte("\u257f"), text)
}
