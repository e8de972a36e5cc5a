package datadir

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"filippo.io/age"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// PassphraseSecret names the node's secret that encrypts the keys of a backup on a disk without modes.
	PassphraseSecret = "BACKUP_PASSPHRASE"
	// PassphraseVariable gives that passphrase to the first start from such a backup.
	PassphraseVariable = "MESHNODE_" + PassphraseSecret
)

// KeyFiles returns the paths of the private keys that a node's directory may have. All else that is secret there is
// encrypted to one of them.
func KeyFiles() []string {
	return []string{filepath.Join(Name, IdentityFile), filepath.Join(Name, MeshKeyFile), "ipfs.key"}
}

// EncryptKeys returns the value of Backup.Keys for the node in dir.
func EncryptKeys(dir, passphrase string) ([]byte, error) {
	keys := map[string][]byte{}
	for _, name := range KeyFiles() {
		key, err := os.ReadFile(filepath.Join(dir, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		keys[name] = key
	}

	recipient, err := age.NewScryptRecipient(passphrase)
	if err != nil {
		return nil, err
	}
	var encrypted bytes.Buffer
	w, err := age.Encrypt(&encrypted, recipient)
	if err != nil {
		return nil, err
	}
	_, err = w.Write(protocol.Encode(keys))
	err = errors.Join(err, w.Close())
	return encrypted.Bytes(), err
}

// restoreKeys decrypts b.Keys into dir. It fails with api.ErrInput unless PassphraseVariable has their passphrase.
func (b Backup) restoreKeys(dir string) error {
	if len(b.Keys) == 0 {
		return nil
	}
	keys, err := decryptKeys(b.Keys, os.Getenv(PassphraseVariable))
	if err != nil {
		locked := cause.Reword(api.ErrInput, "its keys are encrypted, and "+PassphraseVariable+" does not have their passphrase")
		return cause.WithHint(locked, "for this start, set that variable to the value that the secret "+PassphraseSecret+" had")
	}
	for _, name := range KeyFiles() {
		if keys[name] == nil {
			continue
		}
		if err := disk.ReplaceFile(filepath.Join(dir, name), keys[name], true); err != nil {
			return fmt.Errorf("writing %s: %w", name, err)
		}
	}
	return nil
}

func decryptKeys(encrypted []byte, passphrase string) (keys map[string][]byte, err error) {
	identity, err := age.NewScryptIdentity(passphrase)
	if err != nil {
		return nil, err
	}
	r, err := age.Decrypt(bytes.NewReader(encrypted), identity)
	if err != nil {
		return nil, err
	}
	plain, err := io.ReadAll(r)
	if err != nil {
		return nil, err
	}
	err = protocol.Decode(plain, &keys)
	return keys, err
}
