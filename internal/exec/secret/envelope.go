package secret

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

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
}

// Seal encrypts secrets to the recipients, for use in only the job that m describes. The manifest
// must already have its submitter and nonce.
func Seal(m *protocol.Manifest, secrets []protocol.Secret, recipients []peer.ID) ([]byte, error) {
	sealed, err := encrypt(envelope{m.Submitter, m.Nonce, secrets}, recipients...)
	if err != nil {
		return nil, fmt.Errorf("encrypting the job's secrets: %w", err)
	}
	return sealed, nil
}

// Open decrypts a job's secrets with a recipient's key. The manifest's signature must have been
// verified. It fails with ErrForeign.
func Open(m *protocol.Manifest, sealed []byte, key crypto.PrivKey) ([]protocol.Secret, error) {
	var e envelope
	if err := decrypt(sealed, key, &e); err != nil {
		return nil, fmt.Errorf("decrypting the job's secrets: %w", err)
	}
	named := func(s protocol.Secret, name string) bool { return s.Name == name }
	if e.Submitter != m.Submitter || !bytes.Equal(e.Nonce, m.Nonce) || !slices.EqualFunc(e.Secrets, m.Secrets.Names, named) {
		return nil, ErrForeign
	}
	if err := protocol.CheckSecrets(e.Secrets); err != nil {
		return nil, err
	}
	return e.Secrets, nil
}
