package ipfs

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/pnet"

	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
)

var (
	// ErrKeyFile means that the swarm key file cannot be read.
	ErrKeyFile = errors.New("reading the swarm key")
	// ErrSwarmKey means that a file is not a swarm key.
	ErrSwarmKey = errors.New("not a swarm key, which has three lines: /key/swarm/psk/1.0.0/, /base16/ and 64 hex digits")
)

const (
	// maxKeyFile limits a swarm key file, which has about 100 bytes.
	maxKeyFile = 4 << 10
	// identityFile holds this host's private key, which differs from that of the mesh's host.
	identityFile = "ipfs.key"
)

// ReadSwarmKey reads a private network's key from a file in the format of IPFS's swarm.key. It may
// return ErrKeyFile or ErrSwarmKey.
func ReadSwarmKey(path string) (pnet.PSK, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrKeyFile, err)
	}
	defer f.Close()
	key, err := pnet.DecodeV1PSK(io.LimitReader(f, maxKeyFile))
	if err != nil { // the decoder's error could quote the key
		return nil, fmt.Errorf("%s: %w", path, ErrSwarmKey)
	}
	return key, nil
}

// identity loads the host's key from dir, or creates it.
func identity(dir string) (crypto.PrivKey, error) {
	return datadir.Key(dir, identityFile, "restore it from a backup, or remove it: the IPFS host then has another peer ID")
}
