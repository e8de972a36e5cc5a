package exchange

import (
	"fmt"
	"sync"

	"github.com/klauspost/compress/zstd"
)

const (
	// minCompressed is the size below which a chunk fits in one packet anyway.
	minCompressed = 1 << 10
	// maxSkipped limits the chunks that are sent as they are after one that did not compress.
	maxSkipped = 64
	// maxCodecs limits the chunks that are compressed at once, and those that are decompressed.
	maxCodecs = 4
)

// codec compresses and decompresses single chunks. It allocates its tables when they are first
// needed, and is safe for concurrent use.
type codec struct {
	encoder func() *zstd.Encoder
	decoder func() *zstd.Decoder
}

func newCodec() codec {
	return codec{
		encoder: sync.OnceValue(func() *zstd.Encoder {
			return must(zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(maxCodecs),
				zstd.WithWindowSize(maxChunk), zstd.WithEncoderCRC(false), zstd.WithAllLitEntropyCompression(true)))
		}),
		decoder: sync.OnceValue(func() *zstd.Decoder {
			return must(zstd.NewReader(nil, zstd.WithDecoderConcurrency(maxCodecs), zstd.WithDecoderMaxMemory(maxChunk)))
		}),
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err) // the options are constant
	}
	return v
}

// decompress returns the content of a chunk, reusing buf. It fails if there are more than maxChunk
// bytes.
func (c codec) decompress(chunk, buf []byte) ([]byte, error) {
	content, err := c.decoder().DecodeAll(chunk, buf[:0])
	if err != nil {
		return nil, fmt.Errorf("decompressing a chunk: %w", err)
	}
	return content, nil
}

// compressor compresses the chunks of one response. It backs off exponentially while they do not
// compress.
type compressor struct {
	codec
	buf           []byte
	skip, backoff int // chunks to skip now, and after the next failure
}

// compress returns the compressed form of p if that saves an eighth, and otherwise p. The result is
// valid until the next call.
func (c *compressor) compress(p []byte) (chunk []byte, compressed bool) {
	if len(p) < minCompressed {
		return p, false
	}
	if c.skip > 0 {
		c.skip--
		return p, false
	}
	if c.buf = c.encoder().EncodeAll(p, c.buf[:0]); len(c.buf) > len(p)-len(p)/8 {
		c.backoff = min(2*c.backoff+1, maxSkipped)
		c.skip = c.backoff
		return p, false
	}
	c.backoff = 0
	return c.buf, true
}
