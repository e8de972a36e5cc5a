package split

import (
	"bufio"
	"bytes"
	"io"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

// newTextReader returns the content of a whole file as UTF-8 without a byte-order mark, with a
// newline after every line. It returns binary data unchanged, or ErrBinary if textOnly is set.
func newTextReader(r io.Reader, textOnly bool) (io.Reader, error) {
	buffered := bufio.NewReaderSize(r, sniffLen)
	head, err := buffered.Peek(sniffLen)
	if err != nil && err != io.EOF { // Peek passes on the error from Read
		return nil, err
	}
	form, mark := detectFormat(head)
	if form == binaryData && textOnly {
		return nil, ErrBinary
	}
	if form == binaryData {
		return buffered, nil
	}
	if _, err := buffered.Discard(mark); err != nil {
		return nil, err
	}
	var text io.Reader = buffered
	if decoder := decoderOf(form); decoder != nil {
		text = decoder.Reader(buffered)
	}
	return &lineReader{r: text, loneCR: form == crText, last: '\n'}, nil
}

// decoderOf returns a decoder to UTF-8, or nil if the format needs none.
func decoderOf(f textFormat) *encoding.Decoder {
	switch f {
	case utf16LE:
		return unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewDecoder()
	case utf16BE:
		return unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM).NewDecoder()
	case utf32LE:
		return utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM).NewDecoder()
	case utf32BE:
		return utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM).NewDecoder()
	}
	return nil
}

// lineReader converts CRLF line endings to LF and adds a missing final newline.
type lineReader struct {
	r      io.Reader
	loneCR bool // a lone CR also ends a line

	buf  []byte // the first byte is reserved for a CR that was held back
	rest []byte // the unread part of buf
	held bool   // the last byte was a CR, whose meaning depends on the next byte
	last byte   // the last byte returned
	err  error
}

func (l *lineReader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	for len(l.rest) == 0 {
		if l.err != nil {
			return 0, l.err
		}
		l.fill(len(p))
	}
	n := copy(p, l.rest)
	l.rest = l.rest[n:]
	return n, nil
}

// fill reads about as many bytes as requested, because a small task reads only one line.
func (l *lineReader) fill(want int) {
	if want = min(max(want, lineBuffer), decompressBuffer); len(l.buf) <= want {
		l.buf = make([]byte, 1+want)
	}
	n, err := l.r.Read(l.buf[1:])
	l.err = err
	data := l.buf[1 : 1+n]
	if l.held && (n > 0 || err != nil) {
		l.buf[0], l.held = '\r', false
		data = l.buf[:1+n]
	}
	if err == nil && len(data) > 0 && data[len(data)-1] == '\r' {
		data, l.held = data[:len(data)-1], true
	}
	data = l.normalize(data)
	if len(data) > 0 {
		l.last = data[len(data)-1]
	}
	if err == io.EOF && l.last != '\n' { // readers return io.EOF unwrapped
		if l.last == '\r' { // the file ends in the middle of a CRLF
			data = data[:len(data)-1]
		}
		data, l.last = append(data, '\n'), '\n'
	}
	l.rest = data
}

// normalize converts the line endings of data in place.
func (l *lineReader) normalize(data []byte) []byte {
	at := bytes.IndexByte(data, '\r')
	if at < 0 {
		return data
	}
	out := data[:at]
	for i := at; i < len(data); i++ {
		c := data[i]
		if c == '\r' {
			switch {
			case i+1 < len(data) && data[i+1] == '\n':
				continue
			case l.loneCR:
				c = '\n'
			}
		}
		out = append(out, c)
	}
	return out
}
