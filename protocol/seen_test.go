package protocol

import (
	"bytes"
	"testing"
	"time"
)

// TestSeenMatchesExactly checks that a verified certificate is cached, and that any different
// certificate is verified again.
func TestSeenMatchesExactly(t *testing.T) {
	now := time.Now()
	mesh, founder, chain := founded(t, now)
	var seen Seen
	for range 2 {
		if _, err := chain.VerifySeen(&seen, mesh.id, founder.id, now); err != nil {
			t.Fatal(err)
		}
	}
	if n := int(seen.Checks()); n != len(chain.Links) {
		t.Errorf("%d signatures were checked, want %d", n, len(chain.Links))
	}
	link := chain.Links[0]
	for name, forged := range map[string]Signed{
		"signature": {Body: link.Body, Sig: append(bytes.Clone(link.Sig[:len(link.Sig)-1]), link.Sig[len(link.Sig)-1]^1)},
		"body":      {Body: append(bytes.Clone(link.Body), 0), Sig: link.Sig},
	} {
		if seen.verify(domainCert, forged, mesh.id) == nil {
			t.Errorf("another %s matches a cached certificate", name)
		}
	}
	if seen.verify(domainCert, link, founder.id) == nil {
		t.Error("a certificate passes for one of another issuer")
	}
	if seen.verify(domainFact, link, mesh.id) == nil {
		t.Error("a certificate passes for a fact")
	}
	if seen.verify(domainCert, link, mesh.id) != nil {
		t.Error("what was seen does not pass")
	}
}

func TestSeenTrustsOnlyOwnSignatures(t *testing.T) {
	mesh, founder, _ := founded(t, time.Now())
	var seen Seen
	signed, err := seen.sign(domainFact, []byte("body"), founder.key)
	if err != nil {
		t.Fatal(err)
	}
	if err := seen.verify(domainFact, signed, founder.id); err != nil || seen.Checks() != 0 {
		t.Errorf("its own signature took %d checks: %v", seen.Checks(), err)
	}
	if seen.verify(domainFact, signed, mesh.id) == nil {
		t.Error("its own signature passes for that of another author")
	}
}

func TestSeenIsBounded(t *testing.T) {
	var seen Seen
	key := func(i int) Digest { return Digest{byte(i), byte(i >> 8)} }
	for i := range 2*maxSeen + 1 {
		seen.add(key(i))
	}
	if seen.has(key(maxSeen-1)) || !seen.has(key(maxSeen)) {
		t.Errorf("it does not remember exactly the last %d signatures", maxSeen+1)
	}
}
