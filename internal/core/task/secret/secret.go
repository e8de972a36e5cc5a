// Package secret stores a node's secrets, and encrypts them to the nodes that run a job.
//
// All encryption uses age with the Ed25519 keys of nodes. A peer ID contains the public key, so no
// keys are exchanged. All methods are safe for concurrent use.
package secret

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"io"

	"filippo.io/age"
	"filippo.io/age/agessh"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/crypto/ssh"

	"github.com/meshnode/meshnode/protocol"
)

// Env returns the secrets as NAME=VALUE.
func Env(secrets []protocol.Secret) (env []string) {
	for _, s := range secrets {
		env = append(env, s.Name+"="+s.Value)
	}
	return env
}

// Values returns the values of the secrets.
func Values(secrets []protocol.Secret) (values []string) {
	for _, s := range secrets {
		values = append(values, s.Value)
	}
	return values
}

// encrypt encodes v and encrypts it to the nodes.
func encrypt(v any, nodes ...peer.ID) ([]byte, error) {
	recipients := make([]age.Recipient, len(nodes))
	for i, id := range nodes {
		var err error
		if recipients[i], err = recipientOf(id); err != nil {
			return nil, fmt.Errorf("reading the key of node %s: %w", id, err)
		}
	}
	var out bytes.Buffer
	w, err := age.Encrypt(&out, recipients...)
	if err != nil {
		return nil, err
	}
	if _, err := w.Write(protocol.Encode(v)); err != nil {
		return nil, err
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}

func recipientOf(id peer.ID) (age.Recipient, error) {
	key, err := id.ExtractPublicKey()
	if err != nil {
		return nil, err
	}
	raw, err := key.Raw()
	if err != nil {
		return nil, err
	}
	public, err := ssh.NewPublicKey(ed25519.PublicKey(raw))
	if err != nil {
		return nil, err
	}
	//lint:ignore SA1019 a node's ID is its only public key, and released nodes decrypt no other format
	return agessh.NewEd25519Recipient(public)
}

func identityOf(key crypto.PrivKey) (age.Identity, error) {
	raw, err := key.Raw()
	if err != nil {
		return nil, err
	}
	return agessh.NewEd25519Identity(raw)
}

// decrypt reverses encrypt with the key of one of the nodes.
func decrypt(ciphertext []byte, key crypto.PrivKey, v any) error {
	identity, err := identityOf(key)
	if err != nil {
		return err
	}
	return decryptWith(ciphertext, identity, v)
}

func decryptWith(ciphertext []byte, identity age.Identity, v any) error {
	r, err := age.Decrypt(bytes.NewReader(ciphertext), identity)
	if err != nil {
		return err
	}
	plaintext, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	return protocol.Decode(plaintext, v)
}
