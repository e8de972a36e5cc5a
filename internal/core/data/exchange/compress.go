package exchange

import (
	"fmt"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"
)

const (
	// minCompressed is the size below which a chunk fits in one packet anyway.
	minCompressed = 1 << 10
	// maxSkipped limits the chunks that are sent as they are after one that did not compress.
	maxSkipped = 64
	// maxCodecs limits the chunks that are compressed at once, and those that are decompressed.
	maxCodecs = 4
	// speedSample is the time in the encoder after which its speed is known. It spans several periods
	// of a CPU quota. speedTTL is how long the speed is remembered.
	speedSample = 200 * time.Millisecond
	speedTTL    = 30 * time.Second
	// minLead is how many times faster than a link the encoder must be, because reading and encrypting
	// need the same CPU.
	minLead = 2
)

// codec compresses and decompresses single chunks. It allocates its tables when they are first
// needed, and is safe for concurrent use.
type codec struct {
	encoder func() *zstd.Encoder
	decoder func() *zstd.Decoder
	speed   *encoderSpeed
}

func newCodec() codec {
	return codec{
		speed: new(encoderSpeed),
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

// encoderSpeed measures compression in elapsed time, so that it includes the waits for a CPU. It is safe
// for concurrent use.
type encoderSpeed struct {
	mu       sync.Mutex
	bytes    int // of the open sample
	spent    time.Duration
	estimate estimate
}

// add records the compression of n bytes.
func (s *encoderSpeed) add(began, ended time.Time, n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bytes += n
	s.spent += ended.Sub(began)
	if s.spent >= speedSample {
		s.estimate = estimate{float64(s.bytes) / s.spent.Seconds(), ended}
		s.bytes, s.spent = 0, 0
	}
}

// gainsTime reports whether to compress for a link that carries some bytes per second.
func (s *encoderSpeed) gainsTime(now time.Time, rate float64) bool {
	if rate >= fastRate {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	unknown := now.Sub(s.estimate.at) > speedTTL
	return unknown || s.estimate.rate > minLead*rate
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
	encoder := c.encoder()
	began := time.Now()
	c.buf = encoder.EncodeAll(p, c.buf[:0])
	c.speed.add(began, time.Now(), len(p))
	if len(c.buf) > len(p)-len(p)/8 {
		c.backoff = min(2*c.backoff+1, maxSkipped)
		c.skip = c.backoff
		return p, false
	}
	c.backoff = 0
	return c.buf, true
}
