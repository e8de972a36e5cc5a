package ipfs

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/boxo/bitswap"
	"github.com/ipfs/go-cid"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// TestHostsExchange publishes a directory and a file at one host, and fetches them with
// another of the same network.
func TestHostsExchange(t *testing.T) {
	a, b, first, second := connected(t)
	dir, root := sampleDir(t, first)
	file, err := storage.Import(t.Context(), first, filepath.Join(dir, "large"), nil)
	ok(t, err)
	p, err := a.Publish(t.Context(), root)
	ok(t, err)
	if p.CID != root || p.Blocks != 9 || p.Bytes < 3*storage.ChunkSize {
		t.Errorf("published %+v", p)
	}
	_, err = a.Publish(t.Context(), file.Root)
	ok(t, err)

	var done Fetched
	ok(t, b.Fetch(t.Context(), file.Root, second, 0, func(f Fetched) { done = f }))
	if done.Blocks != 5 {
		t.Errorf("fetched %+v", done)
	}
	ok(t, b.Fetch(t.Context(), root, second, 0, func(f Fetched) { done = f }))
	if done.Blocks != p.Blocks || done.Bytes != p.Bytes {
		t.Errorf("fetched %+v of %+v", done, p)
	}
	sameDir(t, second, root, dir)
	if len(second.blocks) != p.Blocks {
		t.Errorf("%d blocks came", len(second.blocks))
	}
}

// TestUnpublishedIsNotServed requests content that a host has but never published, or has
// unpublished.
func TestUnpublishedIsNotServed(t *testing.T) {
	a, b, first, second := connected(t)
	_, root := sampleDir(t, first)
	secret, err := first.Add(t.Context(), protocol.CodecRaw, []byte("nobody else's business"))
	ok(t, err)
	fails(t, b.Fetch(t.Context(), secret, second, brief, nil), api.ErrNotOnIPFS)
	fails(t, b.Fetch(t.Context(), root, second, brief, nil), api.ErrNotOnIPFS)
	_, err = a.Publish(t.Context(), root)
	ok(t, err)
	ok(t, b.Fetch(t.Context(), root, second, 0, nil))
	fails(t, b.Fetch(t.Context(), secret, second, brief, nil), api.ErrNotOnIPFS)

	// Fetched content is not served, because it was not published on that host.
	third := newMemory()
	fails(t, a.Fetch(t.Context(), secret, third, brief, nil), api.ErrNotOnIPFS)
	ok(t, a.Unpublish(root))
	fails(t, a.Unpublish(root), api.ErrNotPublished)
	fails(t, b.Fetch(t.Context(), root, third, brief, nil), api.ErrNotOnIPFS)
	if len(first.values) != 0 {
		t.Errorf("%d values are left behind", len(first.values))
	}
}

// TestSharedBlocks unpublishes one of two DAGs that share blocks.
func TestSharedBlocks(t *testing.T) {
	a, b, first, second := connected(t)
	dir, root := sampleDir(t, first)
	file, err := storage.Import(t.Context(), first, filepath.Join(dir, "large"), nil)
	ok(t, err)
	for _, c := range []protocol.CID{file.Root, root} {
		_, err := a.Publish(t.Context(), c)
		ok(t, err)
	}
	ok(t, a.Unpublish(root))
	ok(t, b.Fetch(t.Context(), file.Root, second, 0, nil))
	fails(t, b.Fetch(t.Context(), root, second, brief, nil), api.ErrNotOnIPFS)
	if room := a.published.remaining(); room != MaxBlocks-5 {
		t.Errorf("there is room for %d", room)
	}
}

// TestOtherKey connects with another network's key, and to a nonexistent peer.
func TestOtherKey(t *testing.T) {
	a := start(t, newMemory(), swarmKey(t), t.TempDir())
	b := start(t, newMemory(), swarmKey(t), t.TempDir())
	fails(t, b.Connect(t.Context(), a.Addrs()[0]), api.ErrNoIPFSPeer)
	fails(t, a.Connect(t.Context(), b.Addrs()[0]), api.ErrNoIPFSPeer)
	if len(a.Peers())+len(b.Peers()) > 0 {
		t.Error("they are connected")
	}
	fails(t, b.Fetch(t.Context(), protocol.NewCID(protocol.CodecRaw, nil), newMemory(), brief, nil), api.ErrNoIPFSPeer)
	for _, addr := range []string{"", "nonsense", "/p2p/" + a.ID().String(), "/ip4/127.0.0.1/udp/1/quic-v1/p2p/" + a.ID().String(), b.Addrs()[0]} {
		fails(t, b.Connect(t.Context(), addr), ErrAddress)
	}
}

// TestPublicationsSurviveRestart restarts a host, which must keep its identity and its
// publications.
func TestPublicationsSurviveRestart(t *testing.T) {
	key, dir, m := swarmKey(t), t.TempDir(), newMemory()
	a := start(t, m, key, dir)
	published, root := sampleDir(t, m)
	_, err := a.Publish(t.Context(), root)
	ok(t, err)
	id, list := a.ID(), a.Published()
	ok(t, a.Close())
	m.values[dagKeys+"nonsense"] = []byte("x") // a damaged record affects no other
	again := start(t, m, key, dir)
	if again.ID() != id {
		t.Errorf("it is %s now and was %s", again.ID(), id)
	}
	if !slices.Equal(again.Published(), list) {
		t.Errorf("published are %+v and were %+v", again.Published(), list)
	}
	second := newMemory()
	b := start(t, second, key, t.TempDir())
	ok(t, b.Connect(t.Context(), again.Addrs()[0]))
	ok(t, b.Fetch(t.Context(), root, second, 0, nil))
	sameDir(t, second, root, published)
}

// TestLostBlocks removes a block from a published DAG, and publishes an incomplete DAG.
func TestLostBlocks(t *testing.T) {
	a, b, first, second := connected(t)
	leaf, err := first.Add(t.Context(), protocol.CodecRaw, []byte("a block"))
	ok(t, err)
	_, err = a.Publish(t.Context(), leaf)
	ok(t, err)
	first.mu.Lock()
	data := first.blocks[leaf]
	delete(first.blocks, leaf)
	first.mu.Unlock()
	fails(t, b.Fetch(t.Context(), leaf, second, brief, nil), api.ErrNotOnIPFS)
	_, err = a.Publish(t.Context(), protocol.NewCID(protocol.CodecRaw, []byte("another")))
	fails(t, err, storage.ErrNotFound)
	ok(t, first.Put(t.Context(), leaf, data)) // restore the block
	// Bitswap withdraws a request in the background, and would withdraw a new one for the block with it.
	for deadline := time.Now().Add(DefaultWait); len(a.bitswap.(*bitswap.Bitswap).WantlistForPeer(b.host.ID())) > 0; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the first request was never withdrawn")
		}
	}
	ok(t, b.Fetch(t.Context(), leaf, second, 0, nil))
	if first.opened > 4 {
		t.Errorf("the DAG was looked for %d times", first.opened)
	}
}

// TestForeignDAG fetches DAGs that the mesh cannot store.
func TestForeignDAG(t *testing.T) {
	a, b, first, second := connected(t)
	big, err := first.Add(t.Context(), protocol.CodecRaw, make([]byte, protocol.MaxBlock+1))
	ok(t, err)
	// A dag-pb node with a CIDv0 link.
	old := cid.NewCidV0(big.Cid().Hash()).Bytes()
	link := append([]byte{0x0a, byte(len(old))}, old...)
	node, err := first.Add(t.Context(), protocol.CodecDagPB, append([]byte{0x12, byte(len(link))}, link...))
	ok(t, err)
	_, err = a.Publish(t.Context(), big)
	ok(t, err)
	size, err := blockstore{a}.GetSize(t.Context(), big.Cid())
	ok(t, err)
	if size != protocol.MaxBlock+1 {
		t.Errorf("it has %d bytes", size)
	}
	fails(t, b.Fetch(t.Context(), big, second, 0, nil), api.ErrForeign)
	a.published.insert(&dag{CID: node, Blocks: 1, rows: string(node) + "\x00\x00\x00\x26"})
	fails(t, b.Fetch(t.Context(), node, second, 0, nil), api.ErrForeign)
	if len(second.blocks) > 0 {
		t.Errorf("%d blocks were kept", len(second.blocks))
	}
}

// TestProtocols checks that a host speaks only identify and bitswap.
func TestProtocols(t *testing.T) {
	a := start(t, newMemory(), swarmKey(t), t.TempDir())
	for _, p := range a.host.Mux().Protocols() {
		if !strings.HasPrefix(string(p), "/ipfs/bitswap") && !strings.HasPrefix(string(p), "/ipfs/id/") {
			t.Errorf("it speaks %s", p)
		}
	}
	for _, addr := range a.Addrs() {
		if !strings.HasPrefix(addr, "/ip4/127.0.0.1/tcp/") {
			t.Errorf("it listens on %s", addr)
		}
	}
}

// TestCIDv0Alias finds a block by its CIDv0.
func TestCIDv0Alias(t *testing.T) {
	m := newMemory()
	a := start(t, m, swarmKey(t), t.TempDir())
	_, root := sampleDir(t, m)
	_, err := a.Publish(t.Context(), root)
	ok(t, err)
	old := cid.NewCidV0(root.Cid().Hash())
	b, err := blockstore{a}.Get(t.Context(), old)
	ok(t, err)
	if !b.Cid().Equals(old) || !root.Verify(b.RawData()) {
		t.Errorf("got %s", b)
	}
}

// TestEmptyBlock checks that bitswap itself sends an empty block.
func TestEmptyBlock(t *testing.T) {
	a, b, first, _ := connected(t)
	empty, err := first.Add(t.Context(), protocol.CodecRaw, nil)
	ok(t, err)
	_, err = a.Publish(t.Context(), empty)
	ok(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	got, err := b.bitswap.(*bitswap.Bitswap).GetBlock(ctx, empty.Cid())
	ok(t, err)
	if len(got.RawData()) != 0 {
		t.Errorf("it has %d bytes", len(got.RawData()))
	}
}

func TestSwarmKeys(t *testing.T) {
	for _, text := range []string{
		"", "/key/swarm/psk/1.0.0/\n/base16/\nabcd\n", "/key/swarm/psk/2.0.0/\n/base16/\n" + strings.Repeat("ab", 32), strings.Repeat("ab", 32),
	} {
		path := filepath.Join(t.TempDir(), "swarm.key")
		ok(t, os.WriteFile(path, []byte(text), 0o600))
		_, err := ReadSwarmKey(path)
		fails(t, err, ErrSwarmKey)
	}
	_, err := ReadSwarmKey(filepath.Join(t.TempDir(), "none"))
	fails(t, err, os.ErrNotExist)
	_, err = Start(Config{Dir: t.TempDir(), Meta: newMemory()})
	fails(t, err, ErrSwarmKey)
	taken := start(t, newMemory(), swarmKey(t), t.TempDir()).host.Addrs()[0].String()
	if _, err := Start(Config{Dir: t.TempDir(), SwarmKey: make([]byte, 32), Listen: taken, Meta: newMemory()}); err == nil ||
		!strings.Contains(err.Error(), taken) {
		t.Errorf("got %v", err)
	}
	dir := t.TempDir()
	ok(t, os.WriteFile(filepath.Join(dir, identityFile), []byte("damaged"), 0o600))
	key, err := ReadSwarmKey(swarmKey(t))
	ok(t, err)
	if _, err := Start(Config{Dir: dir, SwarmKey: key, Meta: newMemory()}); err == nil || !strings.Contains(err.Error(), identityFile) {
		t.Errorf("got %v", err)
	}
}
