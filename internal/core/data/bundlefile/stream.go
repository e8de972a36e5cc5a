package bundlefile

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"

	"github.com/meshnode/meshnode/api"
)

// On its way to the node, a member is a sequence of frames, so that its size need not be known in
// advance. A frame is a length of four bytes, most significant first, and that many bytes. An empty
// frame ends the member.
const (
	headerSize = 4
	frameSize  = 256 << 10 // of an Encoder; any size is valid
)

// Encoder is an Adder that writes the stream that Store reads.
type Encoder struct {
	w     *bufio.Writer
	frame []byte
	size  int64
}

// NewEncoder returns an Encoder that writes to w.
func NewEncoder(w io.Writer) *Encoder {
	return &Encoder{w: bufio.NewWriterSize(w, frameSize), frame: make([]byte, headerSize+frameSize)}
}

// Add implements Adder.
func (e *Encoder) Add(r io.Reader) (api.Piece, error) {
	start := e.size
	for n := frameSize; n == frameSize; e.size += int64(n) {
		var err error
		n, err = io.ReadFull(r, e.frame[headerSize:])
		switch {
		case err == io.EOF: // ReadFull does not wrap it
		case err == nil || err == io.ErrUnexpectedEOF:
			if err := e.writeFrame(n); err != nil {
				return api.Piece{}, err
			}
		default:
			return api.Piece{}, err
		}
	}
	return api.Piece{start, e.size - start}, e.writeFrame(0)
}

// writeFrame writes a frame whose n bytes are in e.frame.
func (e *Encoder) writeFrame(n int) error {
	binary.BigEndian.PutUint32(e.frame, uint32(n))
	_, err := e.w.Write(e.frame[:headerSize+n])
	return err
}

// Flush writes any buffered data.
func (e *Encoder) Flush() error { return e.w.Flush() }

// decoder reads the members of a stream, one after another. Its errors match api.ErrInput.
type decoder struct {
	r     *bufio.Reader
	left  int64 // in the current frame
	ended bool  // the current member has no more frames
	err   error // of next, for Read to return
}

// next starts the next member, and reports whether there is one.
func (d *decoder) next() bool {
	_, d.err = d.r.Peek(1)
	d.ended = false
	return d.err != io.EOF
}

// Read reads from the current member.
func (d *decoder) Read(p []byte) (int, error) {
	if d.err != nil {
		return 0, incomplete(d.err)
	}
	if d.left == 0 && !d.ended {
		var header [headerSize]byte
		if _, err := io.ReadFull(d.r, header[:]); err != nil {
			return 0, incomplete(err)
		}
		d.left = int64(binary.BigEndian.Uint32(header[:]))
		d.ended = d.left == 0
	}
	if d.ended {
		return 0, io.EOF
	}
	n, err := d.r.Read(p[:min(int64(len(p)), d.left)])
	d.left -= int64(n)
	if err != nil {
		return n, incomplete(err)
	}
	return n, nil
}

func incomplete(err error) error {
	return fmt.Errorf("%w: the bundle is incomplete: %v", api.ErrInput, err) // must not match io.EOF
}
