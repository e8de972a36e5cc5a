package tcphost

import "encoding/binary"

// The parts of yamux's wire format that this package uses. Yamux writes each frame in one call.
const (
	frameHeaderSize = 12

	frameTypeData   = 0
	frameTypeWindow = 1

	frameFlagReset = 8 // the length of such a window frame is an error code
)

// frameHeader begins each frame. Only data frames have a body.
type frameHeader [frameHeaderSize]byte

// windowFrame returns a frame that lets the peer send further bytes on a stream.
func windowFrame(stream uint32, credit int) frameHeader {
	h := frameHeader{1: frameTypeWindow}
	binary.BigEndian.PutUint32(h[4:], stream)
	h.setLength(credit)
	return h
}

func (h *frameHeader) isData() bool { return h[1] == frameTypeData }

func (h *frameHeader) grantsCredit() bool {
	return h[1] == frameTypeWindow && h[3]&frameFlagReset == 0
}

func (h *frameHeader) stream() uint32 { return binary.BigEndian.Uint32(h[4:]) }

func (h *frameHeader) length() int64 { return int64(binary.BigEndian.Uint32(h[8:])) }

func (h *frameHeader) setLength(n int) { binary.BigEndian.PutUint32(h[8:], uint32(n)) }

// frameScanner finds the data frames in the bytes of a connection. Its zero value is at the start.
type frameScanner struct {
	header frameHeader
	filled int   // bytes of header
	body   int64 // bytes until the next header
}

// scan consumes p, and calls found with each header of a data frame that ends in it.
func (s *frameScanner) scan(p []byte, found func(frameHeader) error) error {
	for len(p) > 0 {
		skipped := min(s.body, int64(len(p)))
		s.body -= skipped
		p = p[skipped:]

		n := copy(s.header[s.filled:], p)
		s.filled += n
		p = p[n:]
		if s.filled < frameHeaderSize {
			break
		}

		s.filled = 0
		if s.header.isData() {
			s.body = s.header.length()
			if err := found(s.header); err != nil {
				return err
			}
		}
	}
	return nil
}
