//go:build e2e

package testnet_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/testnet"
)

// fixedKey returns the same key for node i in every run.
func fixedKey(t *testing.T, i int) crypto.PrivKey {
	t.Helper()
	key, _, err := crypto.GenerateEd25519Key(rand.NewChaCha8([32]byte{byte(i)}))
	noError(t, err)
	return key
}

// withFixedIDs prepares the nodes' directories, so that they have the same IDs in every run.
func withFixedIDs(t *testing.T, cfg testnet.Config) testnet.Config {
	t.Helper()
	cfg.Dir = t.TempDir()
	for i := range cfg.Nodes {
		key, err := crypto.MarshalPrivateKey(fixedKey(t, i))
		noError(t, err)
		dir := filepath.Join(cfg.Dir, fmt.Sprintf("node-%02d", i), datadir.Name)
		noError(t, os.MkdirAll(dir, 0o700))
		noError(t, datadir.Dir(dir).Write(datadir.IdentityFile, key, false))
	}
	return cfg
}

func TestNodesKeepPreparedIDs(t *testing.T) {
	t.Parallel()
	simulate(t, withFixedIDs(t, testnet.Config{Nodes: 2}), func(t *testing.T, net *testnet.Net) {
		for i := range net.Len() {
			if !net.Node(i).ID().MatchesPrivateKey(fixedKey(t, i)) {
				t.Errorf("node %d has made a key of its own", i)
			}
		}
	})
}
