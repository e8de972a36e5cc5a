package protocol

import (
	"crypto/sha256"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
)

// maxSeen bounds the signatures that a Seen remembers.
const maxSeen = 4096

// Seen caches verified certificate signatures. The chains of a mesh's members share their first
// certificates, and signatures dominate the cost of verifying a chain. The zero value is ready to
// use, and a nil *Seen caches nothing. It is safe for concurrent use.
type Seen struct {
	mu       sync.Mutex
	verified map[[sha256.Size]byte]struct{}
}

// verify checks issuer's signature on a certificate.
func (s *Seen) verify(link Signed, issuer peer.ID) error {
	if s == nil {
		return verify(domainCert, link, issuer)
	}
	sum := sha256.Sum256(Encode([]any{issuer, link}))
	s.mu.Lock()
	_, held := s.verified[sum]
	s.mu.Unlock()
	if held {
		return nil
	}
	if err := verify(domainCert, link, issuer); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.verified == nil || len(s.verified) >= maxSeen {
		s.verified = map[[sha256.Size]byte]struct{}{}
	}
	s.verified[sum] = struct{}{}
	return nil
}
