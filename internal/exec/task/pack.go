package task

import (
	"io"

	"github.com/klauspost/compress/zstd"
)

// packWindow bounds what a decoder holds: a merge has one for each of its
// sources.
const packWindow = 256 << 10

// packer compresses partitions, each as a stream of its own, or leaves them as
// they are.
type packer struct{ enc *zstd.Encoder }

func newPacker(packed bool) *packer {
	if !packed {
		return &packer{}
	}
	enc, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(packWindow))
	if err != nil {
		panic(err) // constant options
	}
	return &packer{enc}
}

// begin begins a partition that is written to w.
func (p *packer) begin(w io.Writer) io.Writer {
	if p.enc == nil {
		return w
	}
	p.enc.Reset(w)
	return p.enc
}

// end ends a partition. An empty one has no bytes at all.
func (p *packer) end(written bool) error {
	if p.enc == nil || !written {
		return nil
	}
	return p.enc.Close()
}

// unpacked reads what a packer wrote. It must be read to its end, or closed.
func unpacked(r io.Reader) (io.ReadCloser, error) {
	dec, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(packWindow))
	if err != nil {
		return nil, err
	}
	return dec.IOReadCloser(), nil
}
