package unixfs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	chunk "github.com/ipfs/boxo/chunker"
	"github.com/ipfs/boxo/ipld/merkledag"
	boxofs "github.com/ipfs/boxo/ipld/unixfs"
	"github.com/ipfs/boxo/ipld/unixfs/importer/balanced"
	"github.com/ipfs/boxo/ipld/unixfs/importer/helpers"
	boxoio "github.com/ipfs/boxo/ipld/unixfs/io"
	blocks "github.com/ipfs/go-block-format"
	"github.com/ipfs/go-cid"
	ipld "github.com/ipfs/go-ipld-format"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/internal/testkit/needs"
	"github.com/meshnode/meshnode/protocol"
)

// dagService exposes a memory to boxo, Kubo's UnixFS library, so that tests can compare it with
// this package.
type dagService struct{ *memory }

func (d dagService) Get(ctx context.Context, c cid.Cid) (ipld.Node, error) {
	key, err := protocol.FromCid(c)
	if err != nil {
		return nil, err
	}
	data, err := d.memory.Get(ctx, key)
	if err != nil {
		return nil, err
	}
	block, err := blocks.NewBlockWithCid(data, c)
	if err != nil {
		return nil, err
	}
	if c.Type() == cid.Raw {
		return merkledag.DecodeRawBlock(block)
	}
	return merkledag.DecodeProtobufBlock(block)
}

func (d dagService) GetMany(ctx context.Context, cids []cid.Cid) <-chan *ipld.NodeOption {
	out := make(chan *ipld.NodeOption, len(cids))
	defer close(out)
	for _, c := range cids {
		n, err := d.Get(ctx, c)
		out <- &ipld.NodeOption{Node: n, Err: err}
	}
	return out
}

func (d dagService) Add(ctx context.Context, n ipld.Node) error {
	c, err := protocol.FromCid(n.Cid())
	if err != nil {
		return err
	}
	_, err = d.memory.Add(ctx, c.Codec(), n.RawData())
	return err
}

func (d dagService) AddMany(ctx context.Context, nodes []ipld.Node) error {
	for _, n := range nodes {
		if err := d.Add(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

func (d dagService) Remove(context.Context, cid.Cid) error       { return errors.ErrUnsupported }
func (d dagService) RemoveMany(context.Context, []cid.Cid) error { return errors.ErrUnsupported }

// kubo returns the CID that Kubo's profile gives a file.
func kubo(t *testing.T, data []byte, chunkSize int64) protocol.CID {
	t.Helper()
	profile := boxoio.UnixFS_v1_2025
	params := helpers.DagBuilderParams{
		Maxlinks:   profile.FileDAGWidth,
		RawLeaves:  profile.RawLeaves,
		CidBuilder: profile.CidBuilder(),
		Dagserv:    dagService{newMemory()},
	}
	db, err := params.New(chunk.NewSizeSplitter(bytes.NewReader(data), chunkSize))
	ok(t, err)
	n, err := balanced.Layout(db)
	ok(t, err)
	c, err := protocol.FromCid(n.Cid())
	ok(t, err)
	return c
}

func TestFilesHaveKubosCIDs(t *testing.T) {
	m := newMemory()
	equal(t, "empty", m.add(t, nil), parse(t, "bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku"))
	for _, size := range []int{0, 1, 1000, ChunkSize - 1, ChunkSize, ChunkSize + 1, 3*ChunkSize + 5} {
		data := dagtest.Noise(1, size)
		equal(t, fmt.Sprint(size), m.add(t, data), kubo(t, data, ChunkSize))
	}
}

func TestTreesOfManyLeavesHaveKubosCIDs(t *testing.T) {
	const tiny = 2 // bytes per leaf, so that three levels stay small
	counts := []int{1, 2, nodeWidth, nodeWidth + 1, 2*nodeWidth + 7}
	if os.Getenv(needs.Long) != "" {
		counts = append(counts, nodeWidth*nodeWidth+1)
	}
	for _, leaves := range counts {
		m := newMemory()
		data := dagtest.Noise(2, leaves*tiny)
		var pieces []Subtree
		for i := range leaves {
			leaf, err := PutLeaf(t.Context(), m, data[i*tiny:][:tiny])
			ok(t, err)
			pieces = append(pieces, leaf)
		}
		root, err := Balance(t.Context(), m, pieces)
		ok(t, err)
		equal(t, fmt.Sprintf("%d leaves", leaves), root.Link.CID, kubo(t, data, tiny))
	}
}

func TestDirectoriesHaveKubosCIDs(t *testing.T) {
	// 256 KiB are about 2,900 entries with names of this length.
	for _, count := range []int{0, 1, 5, 2700, 2800, 2850, 2900, 2950, 3000, 6000, 20000} {
		m := newMemory()
		dir, err := boxoio.NewDirectory(dagService{m}, boxoio.WithCidBuilder(boxoio.UnixFS_v1_2025.CidBuilder()),
			boxoio.WithSizeEstimationMode(boxoio.SizeEstimationBlock))
		ok(t, err)
		var links []dag.Link
		for i := range count {
			name := fmt.Sprintf("%s-%d", strings.Repeat("n", 30+i%7), count-i)
			n := merkledag.NewRawNode([]byte(name))
			ok(t, dir.AddChild(t.Context(), name, n))
			links = append(links, dag.Link{Name: name, CID: protocol.CID(n.Cid().Bytes()), Total: uint64(len(name))})
		}
		want, err := dir.GetNode()
		ok(t, err)
		got, err := PutDirectory(t.Context(), m, links)
		ok(t, err)
		equal(t, fmt.Sprintf("%d entries", count), got.CID.String(), want.Cid().String())

		n, err := GetNode(t.Context(), m, got.CID)
		ok(t, err)
		budget := MaxEntries
		entries, err := n.entries(t.Context(), m, &budget)
		ok(t, err)
		equal(t, "entries read back", len(entries), count)
	}
}

func TestConcatIsReadByBoxo(t *testing.T) {
	m := newMemory()
	var parts []Part
	var want []byte
	for _, size := range []int{0, 5, 0, 0, ChunkSize + 7, 1, 0} {
		data := dagtest.Noise(uint64(size), size)
		want = append(want, data...)
		parts = append(parts, Part{CID: m.add(t, data), Size: int64(size)})
	}
	root, size, err := Concat(t.Context(), m, parts)
	ok(t, err)
	equal(t, "size", size, int64(len(want)))
	n, err := dagService{m}.Get(t.Context(), root.Cid())
	ok(t, err)
	r, err := boxoio.NewDagReader(t.Context(), n, dagService{m})
	ok(t, err)
	got, err := io.ReadAll(r)
	ok(t, err)
	if !bytes.Equal(got, want) {
		t.Fatal("boxo reads different content")
	}
}

func TestBoxosNodesAreRead(t *testing.T) {
	m := newMemory()
	data := dagtest.Noise(3, 10_000)
	// Small wrapped leaves, as Kubo's older profile makes them.
	params := helpers.DagBuilderParams{Maxlinks: 3, CidBuilder: boxoio.UnixFS_v1_2025.CidBuilder(), Dagserv: dagService{m}}
	db, err := params.New(chunk.NewSizeSplitter(bytes.NewReader(data), 100))
	ok(t, err)
	n, err := balanced.Layout(db)
	ok(t, err)
	f, err := NewFile(t.Context(), m, protocol.CID(n.Cid().Bytes()))
	ok(t, err)
	got, err := io.ReadAll(f)
	ok(t, err)
	if !bytes.Equal(got, data) {
		t.Fatal("read something else")
	}
	link, err := boxofs.SymlinkData("/etc/passwd")
	ok(t, err)
	sym, err := decodeNode((&dag.PBNode{Data: link}).Encode())
	ok(t, err)
	equal(t, "kind", sym.Kind, KindSymlink)
	equal(t, "target", string(sym.Data), "/etc/passwd")
	own, _ := sym.encode()
	equal(t, "encoded again", bytes.Equal(own, (&dag.PBNode{Data: link}).Encode()), true)
}
