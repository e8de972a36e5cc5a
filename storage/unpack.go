package storage

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"compress/gzip"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"

	"github.com/meshnode/meshnode/protocol"
)

// ErrPacked is wrapped by errors of reading a split that has a packed file which cannot be
// unpacked: it was cut short or damaged before it was added, so every node fails alike.
var ErrPacked = errors.New("its name says that it is packed, and it cannot be unpacked")

// isPacked reports whether what r has begins as files do that are packed so.
func isPacked(r *bufio.Reader, how protocol.Pack) bool {
	head, _ := r.Peek(4) // whoever reads on learns what is wrong
	switch how {
	case protocol.Gzip:
		return bytes.HasPrefix(head, []byte("\x1f\x8b"))
	case protocol.Bzip2:
		return bytes.HasPrefix(head, []byte("BZh"))
	}
	// A frame, or one to be skipped: https://www.rfc-editor.org/rfc/rfc8878.
	return bytes.Equal(head, []byte("\x28\xb5\x2f\xfd")) || len(head) == 4 && head[0]&0xf0 == 0x50 && bytes.Equal(head[1:], []byte("\x2a\x4d\x18"))
}

// unpack gives what is packed in r, of however many members.
func unpack(r io.Reader, how protocol.Pack) (io.ReadCloser, error) {
	switch how {
	case protocol.Gzip:
		return gzip.NewReader(r)
	case protocol.Zstd:
		unpacked, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxWindow))
		if err != nil {
			return nil, err
		}
		return unpacked.IOReadCloser(), nil
	}
	return io.NopCloser(bzip2.NewReader(r)), nil
}

const (
	unpackBuffer = 64 << 10
	// lineBuffer is the least that a reader of lines reads at once.
	lineBuffer = 256
	// maxWindow bounds what unpacking may hold, whatever the file says.
	maxWindow = 128 << 20
)

// sourceReader remembers why a packed file could not be read on, which is something else
// than a file that cannot be unpacked.
type sourceReader struct {
	r    io.Reader
	file protocol.CID // that is read
	err  error        // other than io.EOF
}

func (s *sourceReader) Read(p []byte) (int, error) {
	n, err := s.r.Read(p)
	if err != nil && err != io.EOF { // readers end with io.EOF itself
		s.err = err
	}
	return n, err
}

// explain says whose fault an error of unpacking is.
func (s *sourceReader) explain(err error) error {
	if s.err != nil {
		return s.err
	}
	return fmt.Errorf("file %s: %w: %w", s.file, ErrPacked, err)
}

type unpackedReader struct {
	io.Reader
	from *sourceReader
}

func (u unpackedReader) Read(p []byte) (int, error) {
	n, err := u.Reader.Read(p)
	if err != nil && err != io.EOF { // readers end with io.EOF itself
		err = u.from.explain(err)
	}
	return n, err
}
