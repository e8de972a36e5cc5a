package exchange

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/meshnode/meshnode/protocol"
)

// If a request asks for it, the response travels in chunks, and the client acknowledges each with one
// byte. The server measures the link from the acknowledgments, and reports the rate in later chunks.
// Chunks are also the unit of compression and of priority. They know nothing of the headers and blocks
// inside them.

// chunkedMark is the first byte of a chunked response. A server that does not know chunks starts with
// the length of a header, which is never zero.
const chunkedMark = 0

// The acknowledgments.
const (
	ackRead    = 0 // the client has read the next chunk
	ackDelayed = 1 // the same, but the client's disk had kept it from reading; see pace
)

const (
	// A chunk holds what the link carries in chunkTime, between slowChunk and maxChunk bytes. Large
	// chunks cost less, but a message may wait for one chunk of each stream.
	chunkTime = 5 * time.Millisecond
	slowChunk = 32 << 10
	maxChunk  = 256 << 10
	// chunkPrefix is the room for chunkedMark and a chunk's header.
	chunkPrefix = 32
	// fullChunk is the most that this node puts in a chunk. With its prefix it fills four of the
	// multiplexer's frames, where maxChunk would need a fifth write for a few bytes.
	fullChunk = maxChunk - 128
	// fastRate is the rate in bytes per second from which a link is fast: 300 Mbit/s. Compression
	// would no longer keep up with it.
	fastRate = 300e6 / 8
	// maxReadPause is less than a full block takes at fastRate, so that a slow disk does not make a
	// fast link look slow.
	maxReadPause = 25 * time.Millisecond
)

// chunkHeader precedes the Size bytes of a chunk.
type chunkHeader struct {
	Size int `cbor:"1,keyasint"`
	// Rate is the server's estimate in bytes per second, if it has changed during this response.
	Rate uint64 `cbor:"2,keyasint,omitempty"`
	// Compressed means that the bytes are a zstd frame of at most maxChunk bytes of content.
	Compressed bool `cbor:"3,keyasint,omitempty"`
}

// chunkBuffers holds the buffers in which chunks are assembled, so that each takes one write.
var chunkBuffers = sync.Pool{New: func() any { return new([]byte) }}

// chunkWriter is the server's end of a chunked response. It buffers one chunk. One goroutine writes,
// flushes and then calls finish.
type chunkWriter struct {
	stream     *idleStream
	link       *link
	uplink     *uplink
	background bool
	compressor compressor
	marked     bool          // chunkedMark has been sent
	reported   time.Time     // the time of the last estimate that the client need not be told
	unacked    []int         // the sizes of the chunks in flight, oldest first; guarded by link.mu
	done       chan struct{} // closed when readAcks returns

	// The open chunk:
	buf      *[]byte // chunkPrefix bytes and then the content; nil if no chunk is open
	room     int     // for further content
	compress bool
}

func (x *Exchange) newChunkWriter(stream *idleStream, background bool) *chunkWriter {
	w := &chunkWriter{
		stream: stream, link: x.link(stream.Conn().RemotePeer()), uplink: x.uplink, background: background,
		compressor: compressor{codec: x.codec}, reported: time.Now(), done: make(chan struct{}),
	}
	_ = stream.SetReadDeadline(time.Time{}) // a client that stops reading makes a write time out
	go w.readAcks(stream.Stream)
	return w
}

func (w *chunkWriter) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		if w.buf == nil {
			w.open()
		}
		n := min(len(p)-written, w.room)
		*w.buf = append(*w.buf, p[written:written+n]...)
		written += n
		w.room -= n
		if w.room == 0 {
			err = w.Flush()
		}
	}
	return written, err
}

// open waits for the response's turn, and begins a chunk that suits the link.
func (w *chunkWriter) open() {
	limited := w.background && w.marked && w.uplink.yield() // the first chunk shows that the response has begun

	now := time.Now()
	w.link.mu.Lock()
	measured := w.link.out.estimate.get(now)
	rate := max(measured, w.link.bursts.rate(now))
	w.link.mu.Unlock()

	w.compress = measured > 0 && w.compressor.speed.gainsTime(now, rate)
	w.room = slowChunk
	if !limited {
		w.room = int(min(max(rate*chunkTime.Seconds(), slowChunk), fullChunk))
	}
	w.buf = chunkBuffers.Get().(*[]byte)
	*w.buf = slices.Grow((*w.buf)[:0], chunkPrefix)[:chunkPrefix]
}

// Flush sends the open chunk, if there is one.
func (w *chunkWriter) Flush() error {
	if w.buf == nil {
		return nil
	}
	defer chunkBuffers.Put(w.buf)
	chunk := w.seal(*w.buf)
	w.buf = nil

	w.link.mu.Lock()
	w.unacked = append(w.unacked, len(chunk))
	w.link.bursts.sending(time.Now(), w.link.out.inFlight)
	w.link.out.sent(len(chunk))
	w.link.mu.Unlock()
	if !w.background {
		w.uplink.sent(len(chunk))
	}
	_, err := w.stream.Write(chunk)
	return err
}

// seal turns the buffer of the open chunk into the bytes to send, in place.
func (w *chunkWriter) seal(buf []byte) []byte {
	var h chunkHeader
	if w.compress {
		if smaller, ok := w.compressor.compress(buf[chunkPrefix:]); ok {
			buf = append(buf[:chunkPrefix], smaller...)
			h.Compressed = true
		}
	}
	h.Size = len(buf) - chunkPrefix

	w.link.mu.Lock()
	estimate := w.link.out.estimate
	w.link.mu.Unlock()
	if estimate.at.After(w.reported) { // repeating an old estimate would keep it from expiring
		h.Rate = uint64(estimate.get(time.Now()))
		w.reported = estimate.at
	}

	var prefix bytes.Buffer
	if !w.marked {
		w.marked = true
		prefix.WriteByte(chunkedMark)
	}
	_ = protocol.WriteFrame(&prefix, protocol.Encode(h)) // a buffer takes any header
	buf = buf[chunkPrefix-prefix.Len():]
	copy(buf, prefix.Bytes())
	return buf
}

// readAcks passes the acknowledgments to the meter until the client closes the stream.
func (w *chunkWriter) readAcks(s network.Stream) {
	defer close(w.done)
	acks := make([]byte, 64)
	for {
		n, err := s.Read(acks)
		if !w.acked(acks[:n]) || err != nil {
			return
		}
	}
}

// acked records acknowledgments. It reports false if there are more of them than chunks.
func (w *chunkWriter) acked(acks []byte) bool {
	w.link.mu.Lock()
	defer w.link.mu.Unlock()
	if len(acks) > len(w.unacked) {
		return false
	}
	now := time.Now()
	for _, ack := range acks {
		if ack == ackDelayed {
			w.link.out.interrupt()
		}
		w.link.out.acked(now, w.unacked[0])
		w.link.bursts.acked(now, w.unacked[0])
		w.unacked = w.unacked[1:]
	}
	return true
}

// finish waits for the last acknowledgments of a complete response, and abandons the others.
func (w *chunkWriter) finish(complete bool) {
	deadline := time.Now()
	if complete && w.stream.CloseWrite() == nil {
		deadline = deadline.Add(w.stream.idle)
	}
	_ = w.stream.SetReadDeadline(deadline)
	<-w.done
	w.link.mu.Lock()
	defer w.link.mu.Unlock()
	for _, n := range w.unacked {
		w.link.out.abandoned(n)
	}
}

// chunkReader is the client's end of a chunked response.
type chunkReader struct {
	in    *bufio.Reader
	acks  io.Writer
	link  *link
	codec codec

	left    int    // the bytes of the current chunk that are still to be received
	content []byte // the unread content of a compressed chunk, in buf
	buf     []byte
	pace    pace
	ack     byte // for the current chunk
}

// openResponse returns the content of the response that arrives on s, whether it is chunked or not.
func (x *Exchange) openResponse(s io.ReadWriter, l *link) (io.Reader, error) {
	in := bufio.NewReaderSize(s, maxHeader)
	first, err := in.Peek(1)
	if err != nil {
		return nil, closedEarly(err)
	}
	if first[0] != chunkedMark {
		return in, nil
	}
	_, _ = in.Discard(1)
	return &chunkReader{in: in, acks: s, link: l, codec: x.codec, pace: pace{returned: time.Now()}}, nil
}

func (r *chunkReader) Read(p []byte) (n int, err error) {
	if r.pace.begin(time.Now()) {
		r.ack = ackDelayed
	}
	defer func() { r.pace.end(time.Now(), n) }()
	if r.left == 0 && len(r.content) == 0 {
		if err := r.next(); err != nil {
			return 0, err
		}
	}
	if len(r.content) == 0 {
		return r.receive(p)
	}
	n = copy(p, r.content)
	r.content = r.content[n:]
	return n, nil
}

// receive reads bytes of the current chunk, and acknowledges it after the last.
func (r *chunkReader) receive(p []byte) (int, error) {
	n, err := r.in.Read(p[:min(len(p), r.left)])
	if r.left -= n; r.left == 0 {
		_, _ = r.acks.Write([]byte{r.ack}) // if the stream is broken, a read will report it
		r.ack = ackRead
	}
	return n, err
}

// next reads the header of a chunk, and the whole chunk if it is compressed.
func (r *chunkReader) next() error {
	b, err := protocol.ReadFrame(r.in, maxHeader)
	if err != nil {
		return err
	}
	var h chunkHeader
	if err := protocol.Decode(b, &h); err != nil {
		return err
	}
	if h.Size <= 0 || h.Size > maxChunk {
		return fmt.Errorf("the peer sent a chunk of %d bytes", h.Size)
	}
	if h.Rate > 0 {
		r.link.mu.Lock()
		r.link.in = estimate{float64(h.Rate), time.Now()}
		r.link.mu.Unlock()
	}
	r.left = h.Size
	if !h.Compressed {
		return nil
	}
	chunk := make([]byte, h.Size)
	for r.left > 0 {
		if _, err := r.receive(chunk[h.Size-r.left:]); err != nil {
			return err
		}
	}
	if r.buf, err = r.codec.decompress(chunk, r.buf); err == nil && len(r.buf) == 0 {
		err = errors.New("the peer sent an empty chunk")
	}
	r.content = r.buf
	return err
}
