package ipfs

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// memory holds a node's blocks and metadata.
type memory struct {
	mu     sync.Mutex
	blocks map[protocol.CID][]byte
	values map[string][]byte
	opened int // the number of DAGs opened for reading
}

func newMemory() *memory {
	return &memory{blocks: map[protocol.CID][]byte{}, values: map[string][]byte{}}
}

func (m *memory) Get(_ context.Context, c protocol.CID) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if data, ok := m.blocks[c]; ok {
		return data, nil
	}
	return nil, storage.ErrNotFound
}

func (m *memory) Put(_ context.Context, c protocol.CID, data []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.blocks[c] = slices.Clone(data)
	return nil
}

func (m *memory) Add(ctx context.Context, codec uint64, data []byte) (protocol.CID, error) {
	c := protocol.NewCID(codec, data)
	return c, m.Put(ctx, c, data)
}

func (m *memory) PutMeta(key string, value []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.values[key] = slices.Clone(value)
	return nil
}

func (m *memory) GetMeta(key string) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if value, ok := m.values[key]; ok {
		return value, nil
	}
	return nil, storage.ErrNotFound
}

func (m *memory) DeleteMeta(key string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.values, key)
	return nil
}

func (m *memory) ListMeta(prefix string, fn func(key string, value []byte) error) error {
	m.mu.Lock()
	found := map[string][]byte{}
	for key, value := range m.values {
		if strings.HasPrefix(key, prefix) {
			found[key] = value
		}
	}
	m.mu.Unlock()
	for key, value := range found {
		if err := fn(key, value); err != nil {
			return err
		}
	}
	return nil
}

func (m *memory) open(context.Context, protocol.CID) storage.Getter {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.opened++
	return m
}

// swarmKey writes a new key in IPFS's format.
func swarmKey(t *testing.T) string {
	t.Helper()
	var key [32]byte
	_, _ = rand.Read(key[:])
	path := filepath.Join(t.TempDir(), "swarm.key")
	ok(t, os.WriteFile(path, fmt.Appendf(nil, "/key/swarm/psk/1.0.0/\n/base16/\n%x\n", key), 0o600))
	return path
}

// start starts a host over a memory.
func start(t *testing.T, m *memory, keyFile, dir string) *Host {
	t.Helper()
	key, err := ReadSwarmKey(keyFile)
	ok(t, err)
	h, err := Start(Config{Dir: dir, SwarmKey: key, Version: "test", Meta: m, Open: m.open})
	ok(t, err)
	t.Cleanup(func() { ok(t, h.Close()) })
	return h
}

// connected returns two connected hosts in one network. The second dialed the first.
func connected(t *testing.T) (a, b *Host, first, second *memory) {
	t.Helper()
	key := swarmKey(t)
	first, second = newMemory(), newMemory()
	a, b = start(t, first, key, t.TempDir()), start(t, second, key, t.TempDir())
	ok(t, b.Connect(t.Context(), a.Addrs()[0]))
	return a, b, first, second
}

// sampleDir imports a directory with a large file, a small one in a directory, and an empty one.
func sampleDir(t *testing.T, m *memory) (dir string, root protocol.CID) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "folder")
	ok(t, os.MkdirAll(filepath.Join(dir, "inner"), 0o700))
	large := make([]byte, 3*storage.ChunkSize+77)
	_, _ = rand.Read(large)
	for name, data := range map[string][]byte{"large": large, "inner/small": []byte("some text\n"), "empty": nil} {
		ok(t, os.WriteFile(filepath.Join(dir, name), data, 0o600))
	}
	im, err := storage.Import(t.Context(), m, dir, nil)
	ok(t, err)
	return dir, im.Root
}

// sameDir checks that a DAG in memory matches the directory.
func sameDir(t *testing.T, m *memory, root protocol.CID, dir string) {
	t.Helper()
	out := filepath.Join(t.TempDir(), "out")
	ok(t, storage.Export(t.Context(), m, root, out, func(int64) {}))
	sameFiles(t, dir, out)
}

func sameFiles(t *testing.T, dir, out string) {
	t.Helper()
	for _, name := range []string{"large", "inner/small", "empty"} {
		want, err := os.ReadFile(filepath.Join(dir, name))
		ok(t, err)
		got, err := os.ReadFile(filepath.Join(out, name))
		ok(t, err)
		if string(got) != string(want) {
			t.Errorf("%s changed: %d bytes, was %d", name, len(got), len(want))
		}
	}
}

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func fails(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Errorf("got %v, want %v", err, want)
	}
}

// testTimeout is long enough for a transfer on a busy machine.
const testTimeout = time.Minute

// brief is how long a fetch waits for a missing block.
const brief = 500 * time.Millisecond
