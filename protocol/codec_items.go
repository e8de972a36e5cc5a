package protocol

import "encoding/binary"

// countItems counts the CBOR items in b, including nested ones, by reading heads and skipping the
// content of strings (RFC 8949, section 3). It stops after limit, or at malformed input, which
// the decoder rejects.
func countItems(b []byte, limit int) int {
	n := 0
	for len(b) > 0 && n <= limit {
		n++
		major, info := b[0]>>5, b[0]&31
		arg, size := uint64(info), 0
		if info >= 24 && info <= 27 {
			size = 1 << (info - 24)
			if len(b) <= size {
				return n
			}
			var wide [8]byte
			copy(wide[8-size:], b[1:1+size])
			arg = binary.BigEndian.Uint64(wide[:])
		}
		b = b[1+size:]
		if major == 2 || major == 3 { // byte and text strings
			if arg > uint64(len(b)) {
				return n
			}
			b = b[arg:]
		}
	}
	return n
}
