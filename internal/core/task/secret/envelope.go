package secret

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"filippo.io/age"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// ErrForeign is returned for an envelope that was sealed for another job.
var ErrForeign = errors.New("the secrets were encrypted for another job")

// envelope is the plaintext of a job's secrets. Any member can fetch the ciphertext and name it in a
// manifest, so the plaintext says which job may use it. It cannot hold the job's ID, which depends
// on the ciphertext. The submitter and nonce serve as well, because only that submitter can sign a
// manifest with both.
type envelope struct {
	Submitter peer.ID           `cbor:"1,keyasint"`
	Nonce     []byte            `cbor:"2,keyasint"`
	Secrets   []protocol.Secret `cbor:"3,keyasint"`
	Env       []string          `cbor:"4,keyasint,omitempty"`
}

// Contents is what a job gets from its envelope.
type Contents struct {
	Secrets []protocol.Secret
	Env     []string // NAME=VALUE
	// Shared asks for protocol.Secrets.Shared. It is not part of the envelope.
	Shared bool
}

// IsEmpty reports whether there is nothing to seal.
func (c Contents) IsEmpty() bool { return len(c.Secrets)+len(c.Env) == 0 }

// MayFollow reports whether the contents allow protocol.Secrets.Follows.
func (c Contents) MayFollow() bool { return len(c.Secrets) == 0 }

// IsShared reports whether other submitters may open the envelope. That never holds for a credential.
func (c Contents) IsShared() bool {
	return c.Shared && c.MayFollow() && !slices.ContainsFunc(c.Env, MayHoldCredential)
}

// Redacted returns the values that logs must not show.
func (c Contents) Redacted() []string {
	values := Values(c.Secrets)
	for _, pair := range c.Env {
		values = append(values, redactedParts(pair)...)
	}
	return values
}

// Describe returns what a manifest says about the contents, without their envelope and recipients.
func (c Contents) Describe() *protocol.Secrets {
	s := &protocol.Secrets{Env: len(c.Env) > 0, Shared: c.IsShared()}
	for _, one := range c.Secrets {
		s.Names = append(s.Names, one.Name)
	}
	if len(c.Secrets) == 0 {
		s.Names = []string{protocol.NoSecret}
		s.Ordinary = true
		s.Credentials = slices.ContainsFunc(c.Env, IsCredential)
	}
	return s
}

// Seal encrypts secrets to the recipients, for use in only the job that m describes. The manifest
// must already have its submitter and nonce. The submitter can open an envelope with variables too,
// because a retry has no other source for them.
func Seal(m *protocol.Manifest, c Contents, recipients []peer.ID) ([]byte, error) {
	if len(c.Env) > 0 && !slices.Contains(recipients, m.Submitter) {
		recipients = append(slices.Clip(recipients), m.Submitter)
	}
	sealed, err := encrypt(envelope{m.Submitter, m.Nonce, c.Secrets, c.Env}, recipients...)
	if err != nil {
		return nil, fmt.Errorf("encrypting the job's secrets: %w", err)
	}
	return sealed, nil
}

// Open decrypts a job's secrets with a recipient's key. The manifest's signature must have been
// verified. It fails with ErrForeign.
func Open(m *protocol.Manifest, sealed []byte, key crypto.PrivKey) (Contents, error) {
	identity, err := identityOf(key)
	if err != nil {
		return Contents{}, err
	}
	return openWith(m, sealed, identity)
}

func openWith(m *protocol.Manifest, sealed []byte, identity age.Identity) (Contents, error) {
	var e envelope
	if err := decryptWith(sealed, identity, &e); err != nil {
		return Contents{}, fmt.Errorf("decrypting the job's secrets: %w", err)
	}
	named := func(s protocol.Secret, name string) bool { return s.Name == name }
	if e.Submitter != m.Submitter || !bytes.Equal(e.Nonce, m.Nonce) || !slices.EqualFunc(e.Secrets, m.Secrets.Stored(), named) {
		return Contents{}, ErrForeign
	}
	if err := cmp.Or(protocol.CheckSecrets(e.Secrets), protocol.CheckEnvelopeEnv(e.Env)); err != nil {
		return Contents{}, err
	}
	return Contents{Secrets: e.Secrets, Env: e.Env, Shared: m.Secrets.Shared}, nil
}
