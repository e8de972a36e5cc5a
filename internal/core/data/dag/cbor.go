package dag

import (
	"encoding/binary"

	"github.com/meshnode/meshnode/protocol"
)

// scanner finds the links of a dag-cbor block without building the document in memory.
type scanner struct {
	rest  []byte
	links []protocol.CID
}

// CBOR's major types (RFC 8949, section 3.1).
const (
	cborBytes = 2
	cborText  = 3
	CBORArray = 4
	cborMap   = 5
	cborTag   = 6
)

// CBORLink is the only tag in dag-cbor. It marks a byte string that holds a zero and a binary CID.
const CBORLink = 42

// document reads one item, which must be the entire input, and collects its links.
func (s *scanner) document() error {
	open := []uint64{1} // the number of items that remain at each level
	for len(open) > 0 {
		top := len(open) - 1
		if open[top] == 0 {
			open = open[:top]
			continue
		}
		open[top]--
		inside, err := s.item()
		if err != nil {
			return err
		}
		if inside > 0 {
			if open = append(open, inside); len(open) > MaxNesting {
				return Malformed("a document nested deeper than %d", MaxNesting)
			}
		}
	}
	if len(s.rest) > 0 {
		return Malformed("%d bytes after the document", len(s.rest))
	}
	return nil
}

// item reads one item without its children and returns the number of children.
func (s *scanner) item() (inside uint64, err error) {
	major, arg, err := s.head()
	if err != nil {
		return 0, err
	}
	switch major {
	case cborBytes, cborText:
		_, err = s.take(arg)
		return 0, err
	case CBORArray, cborMap:
		if arg > uint64(len(s.rest)) { // an item has at least one byte
			return 0, Malformed("a list of %d items in %d bytes", arg, len(s.rest))
		}
		if major == cborMap {
			arg *= 2
		}
		return arg, nil
	case cborTag:
		if arg != CBORLink {
			return 1, nil // not valid dag-cbor, but harmless
		}
		b, err := s.linkBytes()
		if err != nil {
			return 0, err
		}
		c, err := CastCID(b)
		s.links = append(s.links, c)
		return 0, err
	}
	return 0, nil // numbers and simple values have only a head
}

// head reads an item's major type and argument. Indefinite lengths, which
// dag-cbor forbids, are refused.
func (s *scanner) head() (major byte, arg uint64, err error) {
	b, err := s.take(1)
	if err != nil {
		return 0, 0, err
	}
	major, info := b[0]>>5, b[0]&31
	if info < 24 {
		return major, uint64(info), nil
	}
	if info > 27 {
		return 0, 0, Malformed("a CBOR head of %#x", b[0])
	}
	b, err = s.take(1 << (info - 24))
	if err != nil {
		return 0, 0, err
	}
	var wide [8]byte
	copy(wide[8-len(b):], b)
	return major, binary.BigEndian.Uint64(wide[:]), nil
}

func (s *scanner) take(n uint64) ([]byte, error) {
	if n > uint64(len(s.rest)) {
		return nil, Malformed("%d bytes declared, but only %d remain", n, len(s.rest))
	}
	b := s.rest[:n]
	s.rest = s.rest[n:]
	return b, nil
}

// linkBytes reads the content of a link whose tag has been consumed.
func (s *scanner) linkBytes() ([]byte, error) {
	major, n, err := s.head()
	if err != nil {
		return nil, err
	}
	if major != cborBytes {
		return nil, Malformed("a link that is not a byte string")
	}
	b, err := s.take(n)
	if err != nil {
		return nil, err
	}
	if len(b) < 1 || b[0] != 0 {
		return nil, Malformed("a link that is not a CID")
	}
	return b[1:], nil
}
