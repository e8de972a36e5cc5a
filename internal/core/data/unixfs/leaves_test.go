package unixfs

import (
	"bytes"
	"context"
	"math/rand/v2"
	"sync"
	"testing"

	boxofs "github.com/ipfs/boxo/ipld/unixfs"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
)

// partlyLocal is a BufferGetter that has some of the blocks. It counts the calls of Get.
type partlyLocal struct {
	*memory
	isLocal func(protocol.CID) bool

	mu   sync.Mutex
	gets map[protocol.CID]int
}

func newPartlyLocal(isLocal func(protocol.CID) bool) *partlyLocal {
	return &partlyLocal{memory: newMemory(), isLocal: isLocal, gets: map[protocol.CID]int{}}
}

func (p *partlyLocal) Get(ctx context.Context, c protocol.CID) ([]byte, error) {
	p.mu.Lock()
	p.gets[c]++
	p.mu.Unlock()
	return p.memory.Get(ctx, c)
}

func (p *partlyLocal) GetInto(ctx context.Context, c protocol.CID, buf []byte) bool {
	data, err := p.memory.Get(ctx, c)
	if err != nil || !p.isLocal(c) || len(data) != len(buf) {
		clear(buf)
		return false
	}
	copy(buf, data)
	return true
}

func everyOther(c protocol.CID) bool { return c[len(c)-1]%2 == 0 }

// irregular stores data as a tree of any shape, whose leaves are raw or wrapped in nodes.
func irregular(t *testing.T, m *memory, r *rand.Rand, data []byte, maxLeaf int) Subtree {
	if len(data) > maxLeaf {
		var parts []Subtree
		for len(data) > 0 {
			n := 1 + r.IntN(min(len(data), maxLeaf<<r.IntN(3)))
			parts = append(parts, irregular(t, m, r, data[:n], maxLeaf))
			data = data[n:]
		}
		tree, err := join(t.Context(), m, parts)
		ok(t, err)
		return tree
	}
	if r.IntN(3) > 0 {
		leaf, err := PutLeaf(t.Context(), m, data)
		ok(t, err)
		return leaf
	}
	node := dag.PBNode{Data: boxofs.FilePBData(data, uint64(len(data)))} // as IPFS writes by default
	c, err := m.Add(t.Context(), protocol.CodecDagPB, node.Encode())
	ok(t, err)
	return leafOf(c, data)
}

func TestLeavesHaveTheContent(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		g, data := newPartlyLocal(everyOther), dagtest.Noise(seed, 1+r.IntN(2000))
		f, err := NewFile(t.Context(), g, irregular(t, g.memory, r, data, 1+r.IntN(200)).Link.CID)
		ok(t, err)
		buf, offset := make([]byte, 1+r.IntN(300)), int64(0)
		for range 40 {
			if r.IntN(4) == 0 {
				offset = r.Int64N(f.Size() + 2)
			}
			start, n, err := f.ReadLeaves(buf, offset, offset+1+r.Int64N(400))
			ok(t, err)
			covers := start <= offset && offset < start+int64(n)
			if covers != (offset < f.Size()) {
				t.Fatalf("seed %d: a read at %d of %d returned %d bytes from %d", seed, offset, f.Size(), n, start)
			}
			if n > 0 && !bytes.Equal(buf[:n], data[start:][:n]) {
				t.Fatalf("seed %d: the %d bytes from %d are wrong", seed, n, start)
			}
			offset = start + int64(n)
		}
	}
}

func TestLeavesAreFetchedOnceAndOnlyInTheRange(t *testing.T) {
	const leaf, first, last = 2 * smallLeaf, 3, 40
	data := dagtest.Noise(1, 50*leaf)
	for name, isLocal := range map[string]func(protocol.CID) bool{
		"local": func(protocol.CID) bool { return true }, "remote": func(protocol.CID) bool { return false }, "mixed": everyOther,
	} {
		g := newPartlyLocal(isLocal)
		f, err := NewFile(t.Context(), g, chunked(t, g.memory, data, leaf))
		ok(t, err)
		f.ReadAheadUntil(last * leaf)
		for i := int64(first); i < last; i++ {
			_, n, err := f.ReadLeaves(make([]byte, leaf), i*leaf, last*leaf)
			ok(t, err)
			equal(t, "bytes", n, leaf)
		}
		for i := range 50 {
			c, allowed := raw(data[i*leaf:][:leaf]), 0
			if first <= i && i < last && name != "local" {
				allowed = 1
			}
			if g.gets[c] > allowed {
				t.Errorf("%s: leaf %d was fetched %d times", name, i, g.gets[c])
			}
		}
	}
}
