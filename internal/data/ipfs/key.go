package ipfs

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/pnet"

	"github.com/meshnode/meshnode/internal/net/mesh"
)

var (
	// ErrKeyFile: the file of the swarm key cannot be read.
	ErrKeyFile = errors.New("reading the swarm key")
	// ErrSwarmKey: a file is no swarm key.
	ErrSwarmKey = errors.New("not a swarm key, which has three lines: /key/swarm/psk/1.0.0/, /base16/ and 64 hex digits")
)

const (
	// maxKeyFile bounds the file of a swarm key, which has some 100 bytes.
	maxKeyFile = 4 << 10
	// identityFile is this host's own key: it is another peer than the mesh's host.
	identityFile = "ipfs.key"
)

// ReadSwarmKey reads the key of a private network from a file as IPFS keeps it, in
// swarm.key of its repository. It fails with ErrKeyFile and ErrSwarmKey.
func ReadSwarmKey(path string) (pnet.PSK, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrKeyFile, err)
	}
	defer f.Close()
	key, err := pnet.DecodeV1PSK(io.LimitReader(f, maxKeyFile))
	if err != nil { // what the decoder says could quote a key
		return nil, fmt.Errorf("%s: %w", path, ErrSwarmKey)
	}
	return key, nil
}

// identity loads the host's key from a folder, or makes one.
func identity(dir string) (crypto.PrivKey, error) {
	return mesh.Key(dir, identityFile, "restore it from a backup, or remove it: the IPFS host then has another peer ID")
}
