package entries

import (
	"crypto/sha256"
	"encoding/binary"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshnode/meshnode/protocol"
)

// maxProven bounds the entries that are remembered: each of those who keep one tells it to
// whoever writes or reads it, and to check a signature takes longer than all else of it.
const maxProven = 1 << 13

// proven are entries whose signatures hold, the last ones.
type proven struct {
	sums *lru.Cache[protocol.Digest, struct{}]
}

func newProven() proven {
	sums, _ := lru.New[protocol.Digest, struct{}](maxProven) // it fails for sizes below one only
	return proven{sums}
}

func (p proven) note(s protocol.Signed) { p.sums.Add(digestOf(s), struct{}{}) }

// open is protocol.OpenEntry.
func (p proven) open(s protocol.Signed) (*protocol.Entry, error) {
	sum := digestOf(s)
	if p.sums.Contains(sum) {
		return protocol.ReadEntry(s)
	}
	entry, err := protocol.OpenEntry(s)
	if err == nil {
		p.sums.Add(sum, struct{}{})
	}
	return entry, err
}

// digestOf is that of an entry and its signature. It tells where the one ends.
func digestOf(s protocol.Signed) protocol.Digest {
	h := sha256.New()
	h.Write(binary.BigEndian.AppendUint64(nil, uint64(len(s.Sig))))
	h.Write(s.Sig)
	h.Write(s.Body)
	return protocol.Digest(h.Sum(nil))
}
