package split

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

// ErrPacked is wrapped by errors from reading a compressed file that cannot be decompressed. See
// storage.ErrPacked for details.
var ErrPacked = errors.New("it has the extension of a compressed file but cannot be decompressed")

// isCompressed reports whether r starts with the magic number of the given format.
func isCompressed(r *bufio.Reader, how protocol.Pack) bool {
	head, _ := r.Peek(4) // the next read reports any error
	switch how {
	case protocol.Gzip:
		return bytes.HasPrefix(head, []byte("\x1f\x8b"))
	case protocol.Bzip2:
		return bytes.HasPrefix(head, []byte("BZh"))
	}
	// A Zstandard frame or a skippable frame; see https://www.rfc-editor.org/rfc/rfc8878.
	isFrame := bytes.Equal(head, []byte("\x28\xb5\x2f\xfd"))
	isSkippable := len(head) == 4 && head[0]&0xf0 == 0x50 && bytes.Equal(head[1:], []byte("\x2a\x4d\x18"))
	return isFrame || isSkippable
}

// decompress returns a reader of the decompressed content of r, which may have several members.
func decompress(r io.Reader, how protocol.Pack) (io.ReadCloser, error) {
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
	decompressBuffer = 64 << 10
	// lineBuffer is the smallest read that a lineReader makes.
	lineBuffer = 256
	// maxWindow limits the decompressor's memory, whatever the file requests.
	maxWindow = 128 << 20
)

// sourceReader records errors from reading a compressed file, to distinguish them from
// decompression errors.
type sourceReader struct {
	r    io.Reader
	file protocol.CID
	err  error // other than io.EOF
}

func (s *sourceReader) Read(p []byte) (int, error) {
	n, err := s.r.Read(p)
	if err != nil && err != io.EOF { // readers return io.EOF unwrapped
		s.err = err
	}
	return n, err
}

// explain returns the read error if there was one, and otherwise wraps err in ErrPacked.
func (s *sourceReader) explain(err error) error {
	if s.err != nil {
		return s.err
	}
	return fmt.Errorf("file %s: %w: %w", s.file, ErrPacked, err)
}

type decompressedReader struct {
	io.Reader
	from *sourceReader
}

func (u decompressedReader) Read(p []byte) (int, error) {
	n, err := u.Reader.Read(p)
	if err != nil && err != io.EOF { // readers return io.EOF unwrapped
		err = u.from.explain(err)
	}
	return n, err
}
