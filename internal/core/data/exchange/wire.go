package exchange

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// The kinds of requests.
const (
	reqDAG    = 1 // every block under the given ones, depth-first
	reqBlocks = 2 // only the given blocks
	reqRange  = 3 // a byte range of the given file
	reqTail   = 4 // the given leaf from Offset on; see tailproof.Prove
)

// purpose determines a request's priority, and how eagerly it is redirected.
type purpose int

const (
	forUse        purpose = iota // a task or a reader waits for the blocks
	forCopy                      // the client is to be one of several holders
	forBackground                // the same, and other transfers go first
)

// request is the first frame of a stream.
type request struct {
	Kind   int            `cbor:"1,keyasint"`
	CIDs   []protocol.CID `cbor:"2,keyasint"`
	Offset int64          `cbor:"3,keyasint,omitempty"`
	Length int64          `cbor:"4,keyasint,omitempty"`
	// Checked asks the server to verify blocks before sending them, because an earlier response was
	// corrupt. Otherwise only the receiver verifies them.
	Checked bool `cbor:"5,keyasint,omitempty"`
	// Shared means that the client stores and forwards the blocks, and follows redirects. See
	// tree.go.
	Shared bool `cbor:"6,keyasint,omitempty"`
	// Chunked asks for a chunked response, and means that the client will acknowledge the chunks. See
	// chunks.go.
	Chunked bool `cbor:"16,keyasint,omitempty"`
	// Purpose is why the client wants the blocks.
	Purpose purpose `cbor:"17,keyasint,omitempty"`
	// Guess means that the client has further sources, and was not redirected here. The server then does
	// not wait for a download of its own that has yet to start, whose source may be waiting for the client.
	Guess bool `cbor:"18,keyasint,omitempty"`
}

func (r *request) check() error {
	if len(r.CIDs) == 0 || len(r.CIDs) > maxWanted {
		return fmt.Errorf("a request for %d blocks, 1 to %d", len(r.CIDs), maxWanted)
	}
	for _, c := range r.CIDs {
		if !c.Defined() {
			return errors.New("a request for an empty CID")
		}
	}
	switch r.Kind {
	case reqDAG, reqBlocks:
	case reqRange, reqTail:
		negative := r.Offset < 0 || r.Length < 0
		overflows := r.Offset+r.Length < 0
		if len(r.CIDs) != 1 || negative || overflows {
			return fmt.Errorf("a request for the range %d+%d", r.Offset, r.Length)
		}
	default:
		return fmt.Errorf("a request of kind %d", r.Kind)
	}
	return nil
}

// The kinds of response headers.
const (
	respBlock    = 1 // a block of Size bytes follows
	respMissing  = 2 // the server lacks the block
	respEnd      = 3 // the end of the response
	respBusy     = 4 // the server is overloaded; retry later
	respFailed   = 5 // the request failed, and Text says why
	respRange    = 6 // the Size bytes of the range follow
	respRedirect = 7 // ask Peers, which have the content or are receiving it
	respComing   = 8 // the server is downloading the next block and will then send it
)

// header precedes everything that the server sends.
type header struct {
	Kind  int          `cbor:"1,keyasint"`
	CID   protocol.CID `cbor:"2,keyasint"`
	Size  int64        `cbor:"3,keyasint,omitempty"`
	Text  string       `cbor:"4,keyasint,omitempty"`
	Peers []peer.ID    `cbor:"5,keyasint,omitempty"`
}

// maxTextSent bounds the Text of a header, well below maxHeader.
const maxTextSent = 512

func readHeader(r *bufio.Reader) (header, error) {
	var h header
	b, err := protocol.ReadFrame(r, maxHeader)
	if err != nil {
		return h, closedEarly(err)
	}
	return h, protocol.Decode(b, &h)
}

// closedEarly replaces io.EOF, where the response should have continued.
func closedEarly(err error) error {
	if errors.Is(err, io.EOF) {
		return errors.New("the peer closed the stream early")
	}
	return err
}

func writeHeader(w io.Writer, h header) error {
	return protocol.WriteFrame(w, protocol.Encode(h))
}

// idleStream is a stream that fails when it makes no progress for the idle duration. One read and
// one write may run concurrently.
type idleStream struct {
	network.Stream
	idle          time.Duration
	backlog       *backlog
	read, written int // bytes since the deadline was renewed
	started       bool
	writing       bool
}

func (m *idleStream) Read(p []byte) (int, error) {
	if !m.started || m.read >= idleBytes {
		m.started, m.read = true, 0
		if err := m.SetReadDeadline(time.Now().Add(m.idle)); err != nil {
			return 0, err
		}
	}
	n, err := m.Stream.Read(p)
	m.read += n
	m.backlog.add(time.Now(), n)
	return n, err
}

func (m *idleStream) Write(p []byte) (int, error) {
	total := 0
	for {
		if !m.writing || m.written >= idleBytes {
			m.writing, m.written = true, 0
			if err := m.SetWriteDeadline(time.Now().Add(writeIdleFactor * m.idle)); err != nil {
				return total, err
			}
		}
		// Write in pieces, so that a slow but live peer gets the full timeout for each.
		n, err := m.Stream.Write(p[:min(len(p), writePiece)])
		total += n
		m.written += n
		m.backlog.add(time.Now(), n)
		p = p[n:]
		if err != nil || len(p) == 0 {
			return total, err
		}
	}
}

// The peer must accept writePiece bytes within writeIdleFactor idle timeouts. A writer needs more
// time than a reader, because flow control reports progress only in steps of 128 KiB or more.
const (
	writePiece      = 256 << 10
	writeIdleFactor = 12
)
