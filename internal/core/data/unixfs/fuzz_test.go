package unixfs

import (
	"bytes"
	"context"
	"path/filepath"
	"testing"

	"github.com/ipfs/boxo/ipld/merkledag"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
)

// FuzzLinks feeds arbitrary bytes to the block decoders. Boxo must accept every dag-pb node that we
// accept, and find as many links.
func FuzzLinks(f *testing.F) {
	m := newMemory()
	dir := m.directory(f, map[string][]byte{"a": nil, "b": []byte("x")})
	f.Add(m.Blocks[dir])
	f.Add(m.Blocks[chunked(f, m, dagtest.Noise(1, 100), 10)])
	f.Add(protocol.Encode(map[string]protocol.CID{"x": dir}))
	f.Add([]byte{0x0a, 0x00, 0x12, 0x00})
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, codec := range []uint64{protocol.CodecRaw, protocol.CodecDagPB, protocol.CodecDagCBOR} {
			links, err := dag.Links(protocol.NewCID(codec, data), data)
			if err == nil && len(links) > len(data) {
				t.Fatalf("%d links in %d bytes", len(links), len(data))
			}
		}
		c := protocol.NewCID(protocol.CodecDagPB, data)
		links, err := dag.Links(c, data)
		theirs, theirErr := merkledag.DecodeProtobuf(data)
		if err == nil && theirErr != nil {
			t.Fatalf("boxo refuses it: %v", theirErr)
		}
		if err == nil && len(theirs.Links()) != len(links) {
			t.Fatalf("%d links, boxo sees %d", len(links), len(theirs.Links()))
		}
		readEverything(t, c, data)
	})
}

// readEverything passes a block to every reader.
func readEverything(t *testing.T, c protocol.CID, data []byte) {
	m := newMemory()
	m.Blocks[c] = data
	for _, part := range []string{"", "x"} {
		m.Blocks[raw([]byte(part))] = []byte(part)
	}
	ctx := context.Background()
	_, _ = Stat(ctx, m, c)
	_, _ = Parts(ctx, m, c, 3)
	_ = Files(ctx, m, c, func(path string, _ protocol.CID, size int64) error {
		if size < 0 || path != "" && !filepath.IsLocal(path) {
			t.Fatalf("a file %q of %d bytes", path, size)
		}
		return nil
	})
	if f, err := NewFile(ctx, m, c); err == nil && f.Size() < 1<<20 {
		var out bytes.Buffer
		if n, err := f.WriteTo(&out); err == nil && n != f.Size() {
			t.Fatalf("a file of %d bytes gave %d", f.Size(), n)
		}
	}
}
