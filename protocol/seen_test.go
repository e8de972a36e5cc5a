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
	if n := len(seen.verified); n != len(chain.Links) {
		t.Errorf("%d signatures are remembered, of %d", n, len(chain.Links))
	}
	link := chain.Links[0]
	for name, forged := range map[string]Signed{
		"signature": {Body: link.Body, Sig: append(bytes.Clone(link.Sig[:len(link.Sig)-1]), link.Sig[len(link.Sig)-1]^1)},
		"body":      {Body: append(bytes.Clone(link.Body), 0), Sig: link.Sig},
	} {
		if seen.verify(forged, mesh.id) == nil {
			t.Errorf("another %s matches a cached certificate", name)
		}
	}
	if seen.verify(link, founder.id) == nil {
		t.Error("a certificate passes for one of another issuer")
	}
	if seen.verify(link, mesh.id) != nil {
		t.Error("what was seen does not pass")
	}
}
