package unixfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"testing"
	"testing/fstest"
	"testing/iotest"

	"github.com/ipfs/boxo/ipld/merkledag"
	"github.com/ipfs/boxo/ipld/unixfs/hamt"
	boxoio "github.com/ipfs/boxo/ipld/unixfs/io"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
)

// tree stores a directory tree with a sharded directory of 3,000 names, nested directories, and
// files of zero, one and several blocks.
func tree(t *testing.T, m *memory) (root protocol.CID, files map[string]string) {
	t.Helper()
	dir := t.TempDir()
	files = map[string]string{
		"empty": "", "one.txt": "x", "large": string(dagtest.Noise(4, 2*ChunkSize+17)),
		"a/b/c/deep": "deep", "a/b.txt": "b", "a/é ü.txt": "e",
	}
	for i := range 3000 {
		files[fmt.Sprintf("many/%s-%d", strings.Repeat("n", 40), i)] = fmt.Sprint(i % 7)
	}
	write(t, dir, files)
	im, err := Import(t.Context(), m, dir, nil)
	ok(t, err)
	return im.Root, files
}

func TestFS(t *testing.T) {
	m := newMemory()
	dir := t.TempDir()
	files := map[string]string{
		"empty": "", "one.txt": "x", "large": string(dagtest.Noise(4, ChunkSize+17)), "a/b/c/deep": "deep", "a/b.txt": "b", "a/é ü.txt": "e",
	}
	write(t, dir, files)
	im, err := Import(t.Context(), m, dir, nil)
	ok(t, err)
	ok(t, fstest.TestFS(NewFS(t.Context(), m, im.Root), "empty", "one.txt", "large", "a/b/c/deep", "a/b.txt", "a/é ü.txt"))
}

func TestFSOfShardedDirectory(t *testing.T) {
	m := newMemory()
	root, files := tree(t, m)
	f := NewFS(t.Context(), m, root)
	many, err := f.ReadDir("many")
	ok(t, err)
	equal(t, "entries", len(many), 3000)
	info, err := f.Stat("many")
	ok(t, err)
	equal(t, "the folder is sharded", m.kind(t, info.Sys().(protocol.CID)), KindHAMT)
	for name, want := range files {
		got, err := fs.ReadFile(f, name)
		ok(t, err)
		equal(t, name, string(got) == want, true)
	}
	sub, err := fs.Sub(f, "many")
	ok(t, err)
	names, err := fs.Glob(sub, "*-29")
	ok(t, err)
	equal(t, "found", len(names), 1)
	before := len(m.Gets)
	_, err = f.Stat("many/" + names[0])
	ok(t, err)
	if reads := len(m.Gets) - before; reads > 6 {
		t.Errorf("%d blocks were read to find one name", reads)
	}
	for _, name := range []string{"many/absent", "many/" + names[0] + "/below", "absent", "one.txt/x"} {
		if _, err := f.Open(name); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// kind returns the kind of a node.
func (m *memory) kind(t *testing.T, c protocol.CID) uint64 {
	t.Helper()
	n, err := GetNode(t.Context(), m, c)
	ok(t, err)
	return n.Kind
}

func TestFSOfShardsOfOtherWidths(t *testing.T) {
	for _, fanout := range []uint64{8, 16, 64, 1024} {
		m := newMemory()
		f := NewFS(t.Context(), m, m.shards(t, fanout, 200))
		all, err := f.ReadDir(".")
		ok(t, err)
		equal(t, "entries", len(all), 200)
		for _, e := range all {
			got, err := fs.ReadFile(f, e.Name())
			ok(t, err)
			equal(t, "content", string(got), e.Name())
		}
	}
}

// shards uses boxo to build a sharded directory of n files that contain their own names.
func (m *memory) shards(t *testing.T, fanout uint64, n int) protocol.CID {
	t.Helper()
	shard, err := hamt.NewShard(dagService{m}, int(fanout))
	ok(t, err)
	shard.SetCidBuilder(boxoio.UnixFS_v1_2025.CidBuilder())
	for i := range n {
		name := fmt.Sprintf("file %d", i)
		ok(t, shard.Set(t.Context(), name, merkledag.NewRawNode([]byte(name))))
	}
	node, err := shard.Node()
	ok(t, err)
	return protocol.CID(node.Cid().Bytes())
}

func TestFSOfAFile(t *testing.T) {
	m := newMemory()
	data := dagtest.Noise(5, ChunkSize+3)
	c := m.add(t, data)
	f := NewFS(t.Context(), m, c)
	file, err := f.Open(".")
	ok(t, err)
	ok(t, iotest.TestReader(file, data))
	info, err := file.Stat()
	ok(t, err)
	equal(t, "size", info.Size(), int64(len(data)))
	equal(t, "CID", info.Sys().(protocol.CID), c)
	_, err = file.(io.Seeker).Seek(0, io.SeekStart)
	ok(t, err)
	ok(t, file.Close())
	if _, err := file.Read(make([]byte, 1)); err == nil {
		t.Error("a closed file is read")
	}
	if _, err := f.ReadDir("."); err == nil {
		t.Error("a file is listed")
	}
}

func TestFSDoesNotFollowLinks(t *testing.T) {
	m := newMemory()
	link := m.node(t, &Node{Kind: KindSymlink, Data: []byte("/etc/passwd")})
	file := m.add(t, []byte("x"))
	root := m.node(t, &Node{Kind: KindDirectory, Links: []dag.Link{{Name: "file", CID: file, Total: 1}, {Name: "link", CID: link}}})
	f := NewFS(t.Context(), m, root)
	entries, err := f.ReadDir(".")
	ok(t, err)
	equal(t, "entries", len(entries), 2)
	equal(t, "type", entries[1].Type(), fs.ModeSymlink)
	if _, err := f.Open("link"); err == nil || !strings.Contains(err.Error(), "symbolic link") {
		t.Errorf("opened: %v", err)
	}
	if _, err := f.Open("link/x"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("followed: %v", err)
	}
}

func TestFSOfMalformedDAGs(t *testing.T) {
	m := newMemory()
	file := m.add(t, []byte("x"))
	twice := m.node(t, &Node{Kind: KindDirectory, Links: []dag.Link{{Name: "a", CID: file, Total: 1}, {Name: "a", CID: file, Total: 1}}})
	outside := m.node(t, &Node{Kind: KindDirectory, Links: []dag.Link{{Name: "../a", CID: file, Total: 1}}})
	lacking := m.node(t, &Node{Kind: KindDirectory, Links: []dag.Link{{Name: "a", CID: protocol.NewCID(protocol.CodecDagPB, []byte("absent"))}}})
	for name, root := range map[string]protocol.CID{"twice": twice, "outside": outside, "lacking": lacking, "no folder": file} {
		if _, err := NewFS(t.Context(), m, root).ReadDir("."); err == nil {
			t.Errorf("%s: it was listed", name)
		}
	}
	if _, err := NewFS(t.Context(), m, lacking).Open("a"); !errors.Is(err, dagtest.ErrNotFound) {
		t.Errorf("got %v", err)
	}
	deep := &Node{Kind: KindHAMT, hash: hashMurmur3, fanout: 256}
	c := m.node(t, deep)
	for range 12 { // every slot of each shard links to the next shard
		n := &Node{Kind: KindHAMT, hash: hashMurmur3, fanout: 256}
		for slot := range 256 {
			n.Links = append(n.Links, dag.Link{Name: fmt.Sprintf("%02X", slot), CID: c})
		}
		c = m.node(t, n)
	}
	if _, err := NewFS(t.Context(), m, c).Open("a"); !errors.Is(err, dag.ErrMalformed) {
		t.Errorf("got %v", err)
	}
}
