package secret

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"filippo.io/age"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// An envelope is an age file: its content is encrypted under one random key, and its header wraps that key for each
// first recipient. A node passes the key on by wrapping it once more, outside the envelope. The manifest fixes the
// envelope, whose header authenticates the key, so a wrong key opens nothing.

// keyPrefix begins the keys of a Keyring's records. The envelope's CID follows.
const keyPrefix = "job-key/"

// ErrStays is returned for an envelope whose key must not be passed on.
var ErrStays = errors.New("the job's secrets stay with their first recipients")

// Records is a node's durable metadata; see storage.Store.
type Records interface {
	GetMeta(key string) ([]byte, error)
	PutMeta(key string, value []byte) error
	DeleteMeta(key string) error
	ListMeta(prefix string, fn func(key string, value []byte) error) error
	SyncMeta() error
}

// passedKey is the record of a key that another node has passed on.
type passedKey struct {
	Wrapped []byte    `cbor:"1,keyasint"` // encrypted to this node
	Until   time.Time `cbor:"2,keyasint"` // when the job expires
}

// Keyring opens envelopes with a node's own key, and with the keys that other nodes have passed on to it. Its methods
// take verified manifests that have secrets, and sealed is always the content of the manifest's envelope.
type Keyring struct {
	key     crypto.PrivKey
	id      peer.ID
	records Records
}

// NewKeyring returns the keyring of the node with the given key and ID.
func NewKeyring(key crypto.PrivKey, id peer.ID, records Records) *Keyring {
	return &Keyring{key: key, id: id, records: records}
}

// IsSealedTo reports whether a node can open a job's envelope with its own key; see Seal.
func IsSealedTo(m *protocol.Manifest, id peer.ID) bool {
	return m.Secrets.Env && id == m.Submitter || slices.Contains(m.Secrets.Recipients, id)
}

func recordKey(m *protocol.Manifest) string { return keyPrefix + m.Secrets.Envelope.String() }

// Has reports whether this node can open a job's envelope.
func (k *Keyring) Has(m *protocol.Manifest) bool {
	_, err := k.identityFor(m)
	return err == nil
}

// Open decrypts a job's secrets. It fails with ErrForeign.
func (k *Keyring) Open(m *protocol.Manifest, sealed []byte) (Contents, error) {
	identity, err := k.identityFor(m)
	if err != nil {
		return Contents{}, err
	}
	return openWith(m, sealed, identity)
}

func (k *Keyring) identityFor(m *protocol.Manifest) (age.Identity, error) {
	if IsSealedTo(m, k.id) {
		return identityOf(k.key)
	}

	var record passedKey
	value, err := k.records.GetMeta(recordKey(m))
	if err == nil {
		err = protocol.Decode(value, &record)
	}
	if err != nil {
		return nil, fmt.Errorf("this node has no key for the job's secrets: %w", err)
	}
	return k.unwrap(record.Wrapped)
}

func (k *Keyring) unwrap(wrapped []byte) (age.Identity, error) {
	var fileKey []byte
	if err := decrypt(wrapped, k.key, &fileKey); err != nil {
		return nil, fmt.Errorf("decrypting the key of the job's variables: %w", err)
	}
	return age.NewInjectedFileKeyIdentity(fileKey), nil
}

// Wrap returns the key of a job's envelope, encrypted to another node. It fails with ErrStays and ErrForeign.
func (k *Keyring) Wrap(m *protocol.Manifest, sealed []byte, to peer.ID) ([]byte, error) {
	if !m.Secrets.Follows && !m.Secrets.Shared {
		return nil, ErrStays
	}
	identity, err := k.identityFor(m)
	if err != nil { // the manifest does not list the nodes that can open it for a retry
		identity, err = identityOf(k.key)
	}
	if err != nil {
		return nil, err
	}
	// Any member can sign a manifest that names another job's envelope, and lets its key follow.
	if _, err := openWith(m, sealed, identity); err != nil {
		return nil, err
	}

	header, err := age.ExtractHeader(bytes.NewReader(sealed))
	if err != nil {
		return nil, err
	}
	fileKey, err := age.DecryptHeader(header, identity)
	if err != nil {
		return nil, err
	}
	return encrypt(fileKey, to)
}

// Add keeps a key that another node has wrapped for this one, if it opens the job's envelope. Once it has returned,
// the key survives a power failure.
func (k *Keyring) Add(m *protocol.Manifest, sealed, wrapped []byte) error {
	identity, err := k.unwrap(wrapped)
	if err != nil {
		return err
	}
	if _, err := openWith(m, sealed, identity); err != nil {
		return err
	}

	record := protocol.Encode(passedKey{Wrapped: wrapped, Until: m.KeepUntil})
	if err := k.records.PutMeta(recordKey(m), record); err != nil {
		return fmt.Errorf("storing the key of the job's variables: %w", err)
	}
	return k.records.SyncMeta()
}

// Expire deletes the keys of the jobs that have expired.
func (k *Keyring) Expire(now time.Time) error {
	return k.records.ListMeta(keyPrefix, func(key string, value []byte) error {
		var record passedKey
		if protocol.Decode(value, &record) == nil && now.Before(record.Until) {
			return nil
		}
		return k.records.DeleteMeta(key)
	})
}
