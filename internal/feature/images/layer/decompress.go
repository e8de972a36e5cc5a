package layer

import (
	"bufio"
	"bytes"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

const (
	// maxWindow limits the memory of the zstd decoder. It is what zstd(1) accepts by default.
	maxWindow = 128 << 20
	// The decompressor runs ahead of the disk by up to chunks buffers of chunkSize bytes.
	chunks    = 4
	chunkSize = 256 << 10
)

var (
	gzipMagic = []byte{0x1f, 0x8b, 0x08}
	zstdMagic = []byte{0x28, 0xb5, 0x2f, 0xfd}
	// skippableMagic follows a byte from 0x50 to 0x5f in a zstd frame that holds only metadata.
	skippableMagic = []byte{0x2a, 0x4d, 0x18}
)

// decompress returns the archive in a blob. It goes by the content, because media types are often wrong.
func decompress(blob io.Reader) (io.ReadCloser, error) {
	in := bufio.NewReaderSize(blob, chunkSize)
	head, _ := in.Peek(len(zstdMagic)) // a failed source fails again
	isSkippable := len(head) > 0 && head[0]&0xf0 == 0x50 && bytes.Equal(head[1:], skippableMagic)
	switch {
	case bytes.HasPrefix(head, gzipMagic):
		return gzip.NewReader(in)
	case bytes.Equal(head, zstdMagic), isSkippable:
		decoder, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
		if err != nil {
			return nil, err
		}
		return decoder.IOReadCloser(), nil
	}
	return io.NopCloser(in), nil
}

// readAhead reads a source in another goroutine, so that decompressing overlaps with hashing and writing.
type readAhead struct {
	full, empty chan []byte // each has room for all buffers
	stop        chan struct{}
	err         error // of the source; set before full is closed

	current, unread []byte
}

// startReadAhead starts reading. The caller must call Close.
func startReadAhead(source io.Reader) *readAhead {
	r := &readAhead{full: make(chan []byte, chunks), empty: make(chan []byte, chunks), stop: make(chan struct{})}
	for range chunks {
		r.empty <- nil
	}
	go r.run(source)
	return r
}

func (r *readAhead) run(source io.Reader) {
	defer close(r.full)
	for r.err == nil {
		select {
		case buffer := <-r.empty:
			r.full <- r.fill(buffer, source)
		case <-r.stop:
			return
		}
	}
}

// fill is like io.ReadFull, which would not tell the end of the source from a truncated stream.
func (r *readAhead) fill(buffer []byte, source io.Reader) []byte {
	if buffer == nil {
		buffer = make([]byte, chunkSize)
	}
	buffer = buffer[:chunkSize]
	filled := 0
	for filled < len(buffer) && r.err == nil {
		var n int
		n, r.err = source.Read(buffer[filled:])
		filled += n
	}
	return buffer[:filled]
}

func (r *readAhead) Read(p []byte) (int, error) {
	for len(r.unread) == 0 {
		if r.current != nil {
			r.empty <- r.current
		}
		var open bool
		if r.current, open = <-r.full; !open {
			return 0, r.err
		}
		r.unread = r.current
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

// Close returns when the source is no longer being read.
func (r *readAhead) Close() {
	close(r.stop)
	for range r.full {
	}
}
