package node

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// swarmKey writes the key of a private IPFS network and returns its path.
func swarmKey(t *testing.T, digit string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "swarm.key")
	must(t, os.WriteFile(path, []byte("/key/swarm/psk/1.0.0/\n/base16/\n"+strings.Repeat(digit, 64)+"\n"), 0o600))
	return path
}

// TestIPFSBetweenMeshes publishes a file on a node that does not hold it. A node of another mesh
// fetches and pins it.
func TestIPFSBetweenMeshes(t *testing.T) {
	key := swarmKey(t, "a")
	first := startNode(t, nil, Config{})
	path, _ := writeLines(t, 200_000) // more than one block
	text, err := os.ReadFile(path)
	must(t, err)
	added, err := first.Add(t.Context(), path, nil)
	must(t, err)
	second := startNode(t, first, Config{SwarmKey: key})
	waitFor(t, "the second knows the first", func() bool { return len(second.core.Mesh.Alive()) == 2 })
	if whole, err := second.core.Store.Complete(t.Context(), added.CID); err != nil || whole {
		t.Fatalf("the second holds it already: %v", err)
	}
	p, err := second.PublishIPFS(t.Context(), added.CID)
	must(t, err)
	if _, err := second.PublishIPFS(t.Context(), protocol.NewCID(protocol.CodecRaw, []byte("absent"))); !errors.Is(err, ErrNotFound) {
		t.Errorf("got %v", err)
	}
	if all, err := second.PublishedIPFS(); err != nil || len(all) != 1 || all[0] != p {
		t.Errorf("published: %+v, %v", all, err)
	}
	there, err := second.IPFS()
	must(t, err)
	if there.ID == second.ID() {
		t.Error("the IPFS host has the node's mesh ID")
	}

	other := startNode(t, nil, Config{SwarmKey: key})
	blocks, size := other.core.Store.Stats()
	if _, err := other.FetchIPFS(t.Context(), IPFSFetch{CID: added.CID}, nil); !errors.Is(err, ErrNoIPFSPeer) {
		t.Errorf("got %v", err)
	}
	var moved int64
	got, err := other.FetchIPFS(t.Context(), IPFSFetch{CID: added.CID, From: there.Addrs}, func(done, _ int64) { moved = done })
	must(t, err)
	if got.Blocks != p.Blocks || got.Bytes != p.Bytes || moved != p.Bytes || got.Copies != 1 {
		t.Errorf("got %+v of %+v, reported %d", got, p, moved)
	}
	pins, err := other.Pins(t.Context(), added.CID)
	if err != nil || len(pins) != 1 {
		t.Errorf("it is pinned %d times, %v", len(pins), err)
	}
	var back bytes.Buffer
	must(t, other.Cat(t.Context(), added.CID, &back))
	if !bytes.Equal(back.Bytes(), text) {
		t.Error("the content changed")
	}

	// A failed fetch leaves no blocks.
	must(t, second.UnpublishIPFS(added.CID))
	third := startNode(t, nil, Config{SwarmKey: key})
	if _, err := third.FetchIPFS(t.Context(), IPFSFetch{CID: added.CID, From: there.Addrs, Wait: 300 * time.Millisecond}, nil); !errors.Is(err, ErrNotOnIPFS) {
		t.Errorf("got %v", err)
	}
	if b, s := third.core.Store.Stats(); b > blocks || s > size {
		t.Errorf("%d blocks are left behind", b-blocks)
	}
}

// TestIPFSWithoutKey checks the errors of nodes that are in no IPFS network, or in different ones.
func TestIPFSWithoutKey(t *testing.T) {
	t.Parallel()
	n := startNode(t, nil, Config{})
	if _, err := n.IPFS(); !errors.Is(err, ErrNoIPFS) {
		t.Errorf("got %v", err)
	}
	if _, err := n.FetchIPFS(t.Context(), IPFSFetch{CID: protocol.NewCID(protocol.CodecRaw, nil)}, nil); !errors.Is(err, ErrNoIPFS) {
		t.Errorf("got %v", err)
	}
	a := startNode(t, nil, Config{SwarmKey: swarmKey(t, "a")})
	b := startNode(t, nil, Config{SwarmKey: swarmKey(t, "b")})
	there, err := b.IPFS()
	must(t, err)
	if err := a.ConnectIPFS(t.Context(), there.Addrs[0]); !errors.Is(err, ErrNoIPFSPeer) {
		t.Errorf("got %v", err)
	}
	if err := a.ConnectIPFS(t.Context(), "nowhere"); !errors.Is(err, ErrInput) {
		t.Errorf("got %v", err)
	}
	// The mesh's host is not a peer in the IPFS network.
	if err := a.ConnectIPFS(t.Context(), a.Status().Addrs[0]); !errors.Is(err, ErrNoIPFSPeer) {
		t.Errorf("got %v", err)
	}
	bad := filepath.Join(t.TempDir(), "swarm.key")
	must(t, os.WriteFile(bad, []byte("no key"), 0o600))
	for _, cfg := range []Config{{SwarmKey: bad}, {IPFSListen: "/ip4/127.0.0.1/tcp/0"}} {
		cfg.Dir = t.TempDir()
		if _, err := New(cfg); !errors.Is(err, ErrInput) {
			t.Errorf("got %v", err)
		}
	}
}
