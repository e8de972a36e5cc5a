package entries

import (
	"crypto/sha256"
	"encoding/binary"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshnode/meshnode/protocol"
)

// maxVerified bounds the cache of signatures. Every replica of an entry returns it to its readers
// and writers, and verifying the signature is the most expensive part of handling it.
const maxVerified = 1 << 13

// signatureCache remembers the entries whose signatures were verified most recently.
type signatureCache struct {
	sums digestSet
}

// digestSet is the part of an LRU cache that signatureCache uses. It keeps importers from compiling
// the generic type again.
type digestSet interface {
	Add(protocol.Digest, struct{}) (evicted bool)
	Contains(protocol.Digest) bool
	Len() int
}

func newSignatureCache() signatureCache {
	sums, _ := lru.New[protocol.Digest, struct{}](maxVerified) // fails only for a size below one
	return signatureCache{sums}
}

func (p signatureCache) add(s protocol.Signed) { p.sums.Add(digestOf(s), struct{}{}) }

// knownFunc reports whether the signature of an entry is known to be valid.
type knownFunc func(protocol.EntryName, protocol.Signed) bool

// open is like protocol.OpenEntry, but does not verify a signature that is cached, or that known
// accepts. Known may be nil.
func (p signatureCache) open(s protocol.Signed, known knownFunc) (*protocol.Entry, error) {
	sum := digestOf(s)
	if p.sums.Contains(sum) {
		return protocol.ReadEntry(s)
	}
	if known != nil {
		if entry, err := protocol.ReadEntry(s); err != nil || known(entry.EntryName, s) {
			return entry, err
		}
	}
	entry, err := protocol.OpenEntry(s)
	if err == nil {
		p.sums.Add(sum, struct{}{})
	}
	return entry, err
}

// digestOf hashes an entry and its signature. The length prefix keeps their boundary unambiguous.
func digestOf(s protocol.Signed) protocol.Digest {
	h := sha256.New()
	h.Write(binary.BigEndian.AppendUint64(nil, uint64(len(s.Sig))))
	h.Write(s.Sig)
	h.Write(s.Body)
	return protocol.Digest(h.Sum(nil))
}
