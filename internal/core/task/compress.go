package task

import (
	"io"

	"github.com/klauspost/compress/zstd"
)

// zstdWindow limits a decoder's memory. A merge has one decoder per source.
const zstdWindow = 256 << 10

// compressor compresses each partition as a separate stream, or passes it through if compression is
// off.
type compressor struct{ enc *zstd.Encoder }

func newCompressor(enabled bool) *compressor {
	if !enabled {
		return &compressor{}
	}
	enc, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(zstdWindow))
	if err != nil {
		panic(err) // the options are constant
	}
	return &compressor{enc}
}

// begin starts a partition that is written to w.
func (p *compressor) begin(w io.Writer) io.Writer {
	if p.enc == nil {
		return w
	}
	p.enc.Reset(w)
	return p.enc
}

// end finishes a partition. An empty partition produces no bytes.
func (p *compressor) end(written bool) error {
	if p.enc == nil || !written {
		return nil
	}
	return p.enc.Close()
}

// decompress reads a compressor's output. The result must be read to its end or closed.
func decompress(r io.Reader) (io.ReadCloser, error) {
	dec, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(zstdWindow))
	if err != nil {
		return nil, err
	}
	return dec.IOReadCloser(), nil
}
