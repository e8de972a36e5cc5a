package split

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/unixfs"
	"github.com/meshnode/meshnode/protocol"
)

// Open returns a reader of the split's records. See storage.Split.Open for details.
func (s Split) Open(ctx context.Context, g dag.Getter) io.ReadCloser {
	return s.reader(func(c protocol.CID) (*unixfs.File, error) { return unixfs.NewFile(ctx, g, c) })
}

func (s Split) reader(openFile func(protocol.CID) (*unixfs.File, error)) *splitReader {
	r := &splitReader{openFile: openFile, split: s, todo: s.Ranges, record: s.Record, text: s.Text, eol: '\n'}
	if s.ZeroTerminated {
		r.eol = 0
	}
	return r
}

type splitReader struct {
	openFile func(protocol.CID) (*unixfs.File, error)
	todo     []protocol.Range
	record   int64
	text     bool
	split    Split
	eol      byte // the line terminator

	stream io.Reader // the current range, unless it is plain lines
	unpack io.Closer // the decompressor under stream, if any

	file *unixfs.File // of the current range; nil between ranges
	// end is the end of the range. The last record is the one that contains byte end-1.
	end  int64
	last byte // the last byte returned from the current range
	err  error
}

// Read implements io.Reader.
func (s *splitReader) Read(p []byte) (int, error) {
	for len(p) > 0 && s.err == nil {
		if s.file == nil && s.stream == nil {
			s.err = s.open()
			continue
		}
		read := s.read
		if s.stream != nil {
			read = s.readStream
		}
		n, err := read(p)
		if err != nil {
			s.err = err
		}
		if n > 0 {
			return n, nil
		}
	}
	if len(p) == 0 {
		return 0, nil
	}
	return 0, s.err
}

// open starts the next range, or returns io.EOF.
func (s *splitReader) open() error {
	if len(s.todo) == 0 {
		return io.EOF
	}
	r := s.todo[0]
	s.todo = s.todo[1:]
	if r.Length == 0 {
		return nil
	}
	f, err := s.openFile(r.File)
	if err != nil {
		return err
	}
	if f.Size() != r.Size {
		return dag.Malformed("%s has %d bytes, its split says %d", r.File, f.Size(), r.Size)
	}
	s.end = r.Offset + r.Length
	f.ReadAheadUntil(s.end)
	switch {
	case s.text:
		return s.openText(f, r)
	case r.Pack != protocol.Plain || s.record != 0:
		return s.openStream(f, r)
	}
	return s.openLines(f, r)
}

// openLines positions an uncompressed file at the first line that starts in r.
func (s *splitReader) openLines(f *unixfs.File, r protocol.Range) error {
	if r.Offset > 0 {
		found, err := skipRecord(f, r.Offset-1, s.end-1, s.eol)
		if err != nil || !found {
			return err
		}
	}
	s.file, s.last = f, s.eol
	return nil
}

// skipRecord moves f past the first terminator eol in [from, end), and reports whether there is
// one. Without one, no record begins in the range.
func skipRecord(f *unixfs.File, from, end int64, eol byte) (bool, error) {
	f.SetOffset(from)
	for f.Offset() < end {
		b, err := f.Peek()
		if err != nil {
			return false, fmt.Errorf("looking for a record: %w", err)
		}
		b = b[:min(int64(len(b)), end-f.Offset())]
		if i := bytes.IndexByte(b, eol); i >= 0 {
			f.SetOffset(f.Offset() + int64(i) + 1)
			return true, nil
		}
		f.SetOffset(f.Offset() + int64(len(b)))
	}
	return false, nil
}

// read returns bytes from the current range of lines, and leaves the range at its end.
func (s *splitReader) read(p []byte) (int, error) {
	f := s.file
	b, err := f.Peek()
	if err == io.EOF {
		s.file = nil
		if s.last == s.eol {
			return 0, nil
		}
		p[0] = s.eol
		return 1, nil
	}
	if err != nil {
		return 0, err
	}
	n := copy(p, b)
	// The range ends with the first newline at or after its last byte.
	if from := max(0, s.end-1-f.Offset()); from < int64(n) {
		if i := bytes.IndexByte(p[from:n], s.eol); i >= 0 {
			n = int(from) + i + 1
			s.file = nil
		}
	}
	f.SetOffset(f.Offset() + int64(n))
	s.last = p[n-1]
	return n, nil
}

// openText starts a range of text. A whole file may have any encoding or be binary. A partial range
// is always from a file that the planner found safe to cut.
func (s *splitReader) openText(f *unixfs.File, r protocol.Range) error {
	if r.Length == r.Size {
		err := s.openStream(f, r)
		if err == nil {
			s.stream, err = newTextReader(s.stream, s.split.TextOnly)
		}
		if errors.Is(err, ErrBinary) {
			return binaryError(s.split.FileName(len(s.split.Ranges) - len(s.todo) - 1))
		}
		return err
	}
	lines := &splitReader{end: s.end, eol: s.eol}
	if err := lines.openLines(f, r); err != nil {
		return err
	}
	s.stream = &lineReader{r: lines, last: '\n'}
	if r.Offset > 0 {
		return nil
	}
	mark := make([]byte, len(utf8Mark))
	n, err := io.ReadFull(s.stream, mark)
	if string(mark[:n]) != utf8Mark {
		s.stream = io.MultiReader(bytes.NewReader(mark[:n]), s.stream)
	}
	if err == io.EOF || err == io.ErrUnexpectedEOF { // ReadFull returns them unwrapped
		err = nil
	}
	return err
}

// openStream starts a range that is returned verbatim or decompressed.
func (s *splitReader) openStream(f *unixfs.File, r protocol.Range) error {
	if _, err := f.Seek(r.Offset, io.SeekStart); err != nil {
		return err
	}
	s.last = s.eol
	s.stream = io.LimitReader(f, r.Length)
	if r.Pack == protocol.Plain {
		return nil
	}
	from := &sourceReader{r: s.stream, file: r.File}
	packed := bufio.NewReaderSize(from, decompressBuffer)
	s.stream = packed
	if s.text && !isCompressed(packed, r.Pack) {
		return nil // not compressed, despite its extension
	}
	unpacked, err := decompress(packed, r.Pack)
	if err != nil {
		return from.explain(err)
	}
	s.stream, s.unpack = decompressedReader{unpacked, from}, unpacked
	return nil
}

// readStream returns bytes from the current stream.
func (s *splitReader) readStream(p []byte) (int, error) {
	n, err := s.stream.Read(p)
	if n > 0 {
		s.last = p[n-1]
		return n, nil
	}
	if err != io.EOF { // readers return io.EOF unwrapped
		return 0, err
	}
	s.endStream()
	if s.record == 0 && !s.text && s.last != s.eol {
		p[0] = s.eol
		return 1, nil
	}
	return 0, nil
}

func (s *splitReader) endStream() {
	if s.unpack != nil {
		_ = s.unpack.Close() // Read has already reported any error
	}
	s.stream, s.unpack = nil, nil
}

// Close releases the reader's resources.
func (s *splitReader) Close() error {
	s.endStream()
	s.err = io.ErrClosedPipe
	return nil
}
