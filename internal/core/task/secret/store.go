package secret

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/protocol"
)

// MaxStored limits the secrets of one node. They share a file, which every change rewrites.
const MaxStored = 256

// Store holds the secrets of one node in a file that is encrypted to that node. No other node can
// read the store or learn the names in it.
type Store struct {
	path string
	key  crypto.PrivKey
	mu   sync.Mutex // serializes changes
}

type stored struct {
	Value   string    `cbor:"1,keyasint"`
	Updated time.Time `cbor:"2,keyasint"`
}

// NewStore returns the store in the file at path, which need not exist.
func NewStore(path string, key crypto.PrivKey) *Store { return &Store{path: path, key: key} }

// Set stores or replaces a secret. It fails with api.ErrInput.
func (s *Store) Set(name, value string) error {
	if err := protocol.CheckSecrets([]protocol.Secret{{Name: name, Value: value}}); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInput, err)
	}
	return s.change(func(all map[string]stored) error {
		all[name] = (stored{value, time.Now()})
		if len(all) > MaxStored {
			return fmt.Errorf("%w: this node already has %d secrets, which is the limit; remove one with: meshnode secret rm NAME", api.ErrInput, MaxStored)
		}
		return nil
	})
}

// Remove removes a secret. It fails with api.ErrInput if there is none.
func (s *Store) Remove(name string) error {
	return s.change(func(all map[string]stored) error {
		_, err := find(all, name)
		delete(all, name)
		return err
	})
}

// List describes the secrets, sorted by name.
func (s *Store) List() ([]api.SecretInfo, error) {
	all, err := s.read()
	if err != nil {
		return nil, err
	}
	out := make([]api.SecretInfo, 0, len(all))
	for _, name := range slices.Sorted(maps.Keys(all)) {
		out = append(out, api.SecretInfo{Name: name, Updated: all[name].Updated.UTC()})
	}
	return out, nil
}

// Lookup returns the named secrets, sorted by name and without repeats. It fails with api.ErrInput.
func (s *Store) Lookup(names []string) ([]protocol.Secret, error) {
	if len(names) == 0 {
		return nil, nil
	}
	all, err := s.read()
	if err != nil {
		return nil, err
	}
	var out []protocol.Secret
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		found, err := find(all, name)
		if err != nil {
			return nil, err
		}
		out = append(out, found)
	}
	if err := protocol.CheckSecrets(out); err != nil {
		return nil, fmt.Errorf("%w: %w", api.ErrInput, err)
	}
	return out, nil
}

func find(all map[string]stored, name string) (protocol.Secret, error) {
	if err := protocol.CheckSecretName(name); err != nil {
		return protocol.Secret{}, fmt.Errorf("%w: %w", api.ErrInput, err)
	}
	found, ok := all[name]
	if !ok {
		err := fmt.Errorf("%w: this node has no secret %s; see its secrets with: meshnode secret ls", api.ErrInput, name)
		return protocol.Secret{}, cause.Mark(err, cause.ErrNoSecret)
	}
	return protocol.Secret{Name: name, Value: found.Value}, nil
}

func (s *Store) read() (map[string]stored, error) {
	all := map[string]stored{}
	ciphertext, err := os.ReadFile(s.path)
	if errors.Is(err, fs.ErrNotExist) {
		return all, nil
	} else if err != nil {
		return nil, fmt.Errorf("reading the secrets: %w", err)
	}
	if err := decrypt(ciphertext, s.key, &all); err != nil {
		return nil, fmt.Errorf("%s is damaged or belongs to another node; delete it and set the secrets again: %w", s.path, err)
	}
	return all, nil
}

// change applies edit to the secrets, and stores them unless it fails.
func (s *Store) change(edit func(map[string]stored) error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	all, err := s.read()
	if err != nil {
		return err
	}
	if err := edit(all); err != nil {
		return err
	}
	if err := s.write(all); err != nil {
		return fmt.Errorf("storing the secrets: %w", err)
	}
	return nil
}

// write replaces the file atomically and durably.
func (s *Store) write(all map[string]stored) error {
	id, err := peer.IDFromPrivateKey(s.key)
	if err != nil {
		return err
	}
	ciphertext, err := encrypt(all, id)
	if err != nil {
		return err
	}
	// The name is fixed, so that the next write replaces the copy of the secrets that a crash left.
	f, err := os.OpenFile(s.path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.Write(ciphertext)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), s.path); err != nil {
		return err
	}
	return disk.SyncDir(filepath.Dir(s.path))
}
