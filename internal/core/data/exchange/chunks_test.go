package exchange

import (
	"bytes"
	"io"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// readChunks returns the content of a chunked response, and the acknowledgments.
func readChunks(x *Exchange, chunks []byte) (content, acks []byte, err error) {
	var sent bytes.Buffer
	r, err := x.openResponse(struct {
		io.Reader
		io.Writer
	}{bytes.NewReader(append([]byte{chunkedMark}, chunks...)), &sent}, new(link))
	if err == nil {
		content, err = io.ReadAll(r)
	}
	return content, sent.Bytes(), err
}

func plainChunk(content []byte) []byte {
	return append(frames(chunkHeader{Size: len(content)}), content...)
}

func compressedChunk(x *Exchange, content []byte) []byte {
	chunk := x.codec.encoder().EncodeAll(content, nil)
	return append(frames(chunkHeader{Size: len(chunk), Compressed: true}), chunk...)
}

func TestChunkReader(t *testing.T) {
	x, text := New(Config{}), bytes.Repeat([]byte("text"), maxChunk/4)
	content, acks, err := readChunks(x, slices.Concat(plainChunk(text), compressedChunk(x, text), plainChunk(text[:1])))
	if err != nil || !bytes.Equal(content, slices.Concat(text, text, text[:1])) || len(acks) != 3 {
		t.Errorf("read %d bytes with %d acknowledgments: %v", len(content), len(acks), err)
	}
	bomb := slices.Repeat(x.codec.encoder().EncodeAll(text, nil), 2)
	for name, chunk := range map[string][]byte{
		"empty":            plainChunk(nil),
		"negative":         frames(chunkHeader{Size: -1}),
		"too large":        plainChunk(append(text, 0)),
		"too much content": compressedChunk(x, append(text, 0)),
		"two full frames":  append(frames(chunkHeader{Size: len(bomb), Compressed: true}), bomb...),
		"not zstd":         append(frames(chunkHeader{Size: 4, Compressed: true}), "text"...),
	} {
		if content, _, err := readChunks(x, chunk); err == nil || len(content) > 0 {
			t.Errorf("%s: read %d bytes: %v", name, len(content), err)
		}
	}
}

// FuzzChunks checks that no chunk yields more than maxChunk bytes.
func FuzzChunks(f *testing.F) {
	x := New(Config{})
	f.Add(plainChunk([]byte("text")))
	f.Add(compressedChunk(x, make([]byte, maxChunk)))
	f.Fuzz(func(t *testing.T, b []byte) {
		if content, acks, _ := readChunks(x, b); len(content) > (len(acks)+1)*maxChunk {
			t.Fatalf("%d bytes in %d chunks", len(content), len(acks))
		}
	})
}

func TestCompressorBacksOff(t *testing.T) {
	c, tried := compressor{codec: newCodec()}, 0
	for i := range uint64(4 * maxSkipped) {
		if c.skip == 0 {
			tried++
		}
		if _, compressed := c.compress(noise(i, slowChunk)); compressed {
			t.Fatal("noise was compressed")
		}
	}
	if tried > 10 {
		t.Errorf("tried to compress noise %d times", tried)
	}
	compressed := false
	for range maxSkipped + 1 {
		_, compressed = c.compress(make([]byte, slowChunk))
	}
	if !compressed {
		t.Error("compression did not resume")
	}
}

func TestUplinkYield(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := newUplink()
		check := func(when string, wantLimited bool, want time.Duration) {
			began := time.Now()
			if limited := u.yield(); limited != wantLimited || time.Since(began) != want {
				t.Errorf("%s: waited %s, limited %t", when, time.Since(began), limited)
			}
		}
		check("idle", false, 0)
		end := u.begin()
		u.sent(turnBytes)
		check("with a turn", true, 0)
		check("stalled foreground", true, maxYield)
		time.AfterFunc(time.Millisecond, end)
		check("the foreground ends", true, time.Millisecond)
		check("idle again", false, 0)
	})
}

func TestCompressionMustGainTime(t *testing.T) {
	for name, c := range map[string]struct {
		encoder int // bytes per second
		age     time.Duration
		link    float64
		want    bool
	}{
		"a slow link":              {150e6, 0, 25e6, true},
		"a fast link":              {150e6, 0, fastRate, false},
		"a slow CPU":               {15e6, 0, 10e6, false},
		"a still slower link":      {15e6, 0, 2e6, true},
		"a CPU that was once slow": {15e6, 2 * speedTTL, 10e6, true},
	} {
		var s encoderSpeed
		now := time.Unix(1e9, 0)
		s.add(now.Add(-time.Second), now, c.encoder)
		if got := s.gainsTime(now.Add(c.age), c.link); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestChunkPrefixHoldsAnyHeader(t *testing.T) {
	if n := len(frames(chunkHeader{Size: maxChunk, Rate: math.MaxUint64, Compressed: true})); n >= chunkPrefix {
		t.Errorf("a header of %d bytes leaves no room for the mark", n)
	}
}
