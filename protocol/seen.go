package protocol

import (
	"crypto/sha256"
	"encoding/binary"
	"sync"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
)

// maxSeen bounds each of the two generations of signatures that a Seen remembers.
const maxSeen = 8192

// Seen remembers the signatures that were recently verified or made through it, so that a node checks each one once.
// For example, a job's manifest is opened for its commit, for its ledger and for its result, and the chains of a
// mesh's members share their first certificates.
//
// The zero value is ready to use, and a nil *Seen remembers nothing. It is safe for concurrent use.
type Seen struct {
	checks atomic.Int64

	mu      sync.Mutex
	current map[Digest]struct{}
	earlier map[Digest]struct{} // the previous generation, which is dropped when current is full
}

// Checks returns the number of signatures that s has had to verify.
func (s *Seen) Checks() int64 { return s.checks.Load() }

// verify checks author's signature on a document.
func (s *Seen) verify(domain string, doc Signed, author peer.ID) error {
	if s == nil {
		return verify(domain, doc, author)
	}
	key := signatureKey(domain, doc, author)
	if s.has(key) {
		return nil
	}

	s.checks.Add(1)
	if err := verify(domain, doc, author); err != nil {
		return err
	}
	s.add(key)
	return nil
}

// sign signs a document, and remembers that the signature is valid for the key's owner.
func (s *Seen) sign(domain string, body []byte, key crypto.PrivKey) (Signed, error) {
	doc, err := sign(domain, body, key)
	if err != nil || s == nil {
		return doc, err
	}
	if author, err := peer.IDFromPrivateKey(key); err == nil {
		s.add(signatureKey(domain, doc, author))
	}
	return doc, nil
}

func (s *Seen) has(key Digest) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, isCurrent := s.current[key]
	_, isEarlier := s.earlier[key]
	return isCurrent || isEarlier
}

func (s *Seen) add(key Digest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current == nil || len(s.current) >= maxSeen {
		s.earlier = s.current
		s.current = map[Digest]struct{}{}
	}
	s.current[key] = struct{}{}
}

// signatureKey hashes everything that decides whether a signature is valid. Each part has its length before it, so
// that no bytes can move from one part to the next.
func signatureKey(domain string, doc Signed, author peer.ID) Digest {
	h := sha256.New()
	for _, part := range [][]byte{[]byte(domain), []byte(author), doc.Sig, doc.Body} {
		h.Write(binary.AppendUvarint(nil, uint64(len(part))))
		h.Write(part)
	}
	return Digest(h.Sum(nil))
}
