package exchange

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/libp2p/go-libp2p/core/metrics"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// mib is the size of a leaf.
const mib = storage.ChunkSize

func TestFetchDAG(t *testing.T) {
	t.Parallel()
	a, b := newNode(t), newNode(t)
	data := noise(1, 5*mib+17)
	root := a.add(t, data)
	ok(t, b.x.FetchDAG(timely(t), root, b.knows(a)))
	if !bytes.Equal(b.read(t, root), data) {
		t.Fatal("other bytes")
	}
	whole, err := b.store.Complete(t.Context(), root)
	ok(t, err)
	if !whole {
		t.Fatal("not complete")
	}
	// It is now stored, so no source is contacted.
	ok(t, b.x.FetchDAG(timely(t), root, nil))
}

// TestFetchDAGSkipsStoredBlocks fetches a root whose leaves are already stored. Little more than
// the root may be transferred.
func TestFetchDAGSkipsStoredBlocks(t *testing.T) {
	t.Parallel()
	came := &received{Reporter: metrics.NewBandwidthCounter()}
	a, b := newNode(t), newNode(t, swarm.WithMetrics(came))
	data := noise(9, 2*mib)
	root := a.add(t, data)
	for _, part := range [][]byte{data[:mib], data[mib:]} {
		ok(t, b.store.Put(t.Context(), protocol.NewCID(protocol.CodecRaw, part), part))
	}
	ok(t, b.x.FetchDAG(timely(t), root, b.knows(a)))
	if n := came.bytes.Load(); n == 0 || n > mib/2 {
		t.Errorf("%d bytes came", n)
	}
}

// received counts incoming stream bytes immediately, whereas a BandwidthCounter updates once a
// second.
type received struct {
	metrics.Reporter
	bytes atomic.Int64
}

func (r *received) LogRecvMessage(n int64) { r.bytes.Add(n) }

func TestFetchDAGCombinesSources(t *testing.T) {
	t.Parallel()
	a, b, c := newNode(t), newNode(t), newNode(t)
	data := noise(2, 4*mib)
	root := a.add(t, data)
	b.add(t, data)
	for i := range 4 {
		leaf := protocol.NewCID(protocol.CodecRaw, data[i*mib:(i+1)*mib])
		lacking := a
		if i%2 == 0 {
			lacking = b
		}
		ok(t, lacking.store.Delete(t.Context(), leaf))
	}
	ok(t, c.x.FetchDAG(timely(t), root, c.knows(a, b)))
	if !bytes.Equal(c.read(t, root), data) {
		t.Fatal("other bytes")
	}
}

func TestFetchDAGOfADirectory(t *testing.T) {
	t.Parallel()
	a, b := newNode(t), newNode(t)
	var leaves []protocol.CID
	for i := range 3000 { // more than fit in one request
		leaf := fmt.Appendf(nil, "leaf %d", i)
		c := protocol.NewCID(protocol.CodecRaw, leaf)
		ok(t, a.store.Put(t.Context(), c, leaf))
		leaves = append(leaves, c)
	}
	root, _, err := storage.PutDoc(t.Context(), a.store, leaves)
	ok(t, err)
	ok(t, b.x.FetchDAG(timely(t), root, b.knows(a)))
	blocks, _ := b.store.Stats()
	if blocks != 3001 {
		t.Fatalf("%d blocks came", blocks)
	}
	c := newNode(t)
	ok(t, c.x.FetchBlocks(timely(t), leaves, c.knows(b)))
	if blocks, _ := c.store.Stats(); blocks != 3000 {
		t.Fatalf("%d blocks came", blocks)
	}
}

// TestDocumentIsFetchedAlone checks that a split table is requested alone, and its inputs only if
// they are missing.
func TestDocumentIsFetchedAlone(t *testing.T) {
	file, table := protocol.NewCID(protocol.CodecDagPB, []byte("file")), protocol.NewCID(protocol.CodecDagCBOR, []byte("table"))
	got := requestsFor(reqDAG, []protocol.CID{file, table})
	want := []request{{Kind: reqBlocks, CIDs: []protocol.CID{table}}, {Kind: reqDAG, CIDs: []protocol.CID{file}}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("asks for %+v, want %+v", got, want)
	}
}

// TestDocumentsOfSeveralSources uses two sources that each have one table and the file that it
// links to.
func TestDocumentsOfSeveralSources(t *testing.T) {
	a, b, c := newNode(t), newNode(t), newNode(t)
	var tables []protocol.CID
	for i, n := range []*node{a, b} {
		table, _, err := storage.PutDoc(t.Context(), n.store, []protocol.CID{n.add(t, noise(uint64(i), 2*mib))})
		ok(t, err)
		tables = append(tables, table)
	}
	root, data, err := storage.PutDoc(t.Context(), a.store, tables)
	ok(t, err)
	ok(t, b.store.Put(t.Context(), root, data))
	ok(t, c.x.FetchDAG(timely(t), root, c.knows(a, b)))
	whole, err := c.store.Complete(t.Context(), root)
	ok(t, err)
	if !whole {
		t.Fatal("not complete")
	}
}

func TestNoSourceHasIt(t *testing.T) {
	a, b := newNode(t), newNode(t)
	c := protocol.NewCID(protocol.CodecRaw, []byte("nowhere"))
	for _, sources := range [][]peer.ID{nil, b.knows(a), {b.ID()}} {
		err := b.x.FetchDAG(timely(t), c, sources)
		if !errors.Is(err, ErrUnavailable) || !errors.Is(err, storage.ErrNotFound) {
			t.Fatalf("got %v", err)
		}
		if len(sources) > 0 && sources[0] == a.ID() && !strings.Contains(err.Error(), a.ID().String()) {
			t.Fatalf("the error does not name who was asked: %v", err)
		}
	}
}

func TestFetchRange(t *testing.T) {
	t.Parallel()
	a, b := newNode(t), newNode(t)
	data := noise(3, 3*mib)
	file := a.add(t, data)
	sources := b.knows(a)
	for _, r := range [][2]int{{0, 10}, {mib - 5, 10}, {100, 2*mib + 5}, {0, 3 * mib}, {3 * mib, 0}, {7, 0}} {
		want := data[r[0] : r[0]+r[1]]
		for _, n := range []*node{a, b} {
			out := make(bytesAt, len(want))
			ok(t, n.x.FetchRange(timely(t), file, int64(r[0]), int64(r[1]), sumOf(want), sources, out))
			if !bytes.Equal(out, want) {
				t.Fatalf("range %v: wrong content", r)
			}
		}
	}
	out := make(bytesAt, 2*mib)
	ok(t, b.x.FetchRange(timely(t), "", 0, 0, sumOf(nil), nil, out))
	if err := b.x.FetchRange(timely(t), file, 0, 10, protocol.Sum{}, sources, out); !errors.Is(err, ErrUnavailable) {
		t.Fatalf("got %v", err)
	}
	if err := a.x.FetchRange(timely(t), file, 0, 10, protocol.Sum{}, sources, out); err == nil {
		t.Fatal("took local bytes of another hash")
	}
	if err := b.x.FetchRange(timely(t), file, 2*mib, 2*mib, protocol.Sum{}, sources, out); err == nil {
		t.Fatal("read past the end")
	}
}

// sumOf returns the chunked checksum of data.
func sumOf(data []byte) protocol.Sum {
	h := protocol.NewHasher(int64(len(data)), protocol.SumChunked)
	_, _ = h.Write(data) // it never fails
	return h.Sum()
}

// bytesAt is an io.WriterAt of fixed length.
type bytesAt []byte

func (b bytesAt) WriteAt(p []byte, offset int64) (int, error) {
	n := copy(b[offset:], p)
	if n < len(p) {
		return n, io.ErrShortWrite
	}
	return n, nil
}

// TestDamageIsFoundByTheReceiver flips a bit on the disk of a source and of the node itself. The
// correct data must arrive from the next source, and the corrupt block must be removed.
func TestDamageIsFoundByTheReceiver(t *testing.T) {
	t.Parallel()
	data := noise(8, 2*mib)
	leaf := protocol.NewCID(protocol.CodecRaw, data[mib:])
	damaged := func(t *testing.T) *node {
		n := newNode(t)
		n.add(t, data)
		flipBit(t, n, data[mib:])
		return n
	}
	lacks := func(t *testing.T, n *node) {
		if here, err := n.store.Has(t.Context(), leaf); err != nil || here {
			t.Fatalf("the damaged block is still there: %v, %v", here, err)
		}
	}
	a, honest := damaged(t), newNode(t)
	root := honest.add(t, data)
	fetchRange := func(t *testing.T, n *node) {
		out := make(bytesAt, mib)
		ok(t, n.x.FetchRange(timely(t), root, mib/2, mib, sumOf(data[mib/2:][:mib]), n.knows(a, honest), out))
		if !bytes.Equal(out, data[mib/2:][:mib]) {
			t.Fatal("other bytes")
		}
	}
	t.Run("range of another", func(t *testing.T) {
		fetchRange(t, newNode(t))
		lacks(t, a)
	})
	t.Run("range of its own", func(t *testing.T) {
		n := damaged(t)
		fetchRange(t, n)
		lacks(t, n)
	})
	t.Run("blocks", func(t *testing.T) {
		a = damaged(t)
		n := newNode(t)
		ok(t, n.x.FetchDAG(timely(t), root, n.knows(a, honest)))
		if !bytes.Equal(n.read(t, root), data) {
			t.Fatal("other bytes")
		}
		lacks(t, a)
	})
}

// flipBit corrupts the file of the block with that content on n's disk.
func flipBit(t *testing.T, n *node, content []byte) {
	t.Helper()
	found := false
	ok(t, filepath.WalkDir(n.dir, func(path string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // a temporary file of the store
		}
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		b, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) || err == nil && !bytes.Equal(b, content) {
			return nil
		}
		if err != nil {
			return err
		}
		found = true
		b[len(b)/3] ^= 1
		return os.WriteFile(path, b, 0o600)
	}))
	if !found {
		t.Fatal("no file has that content")
	}
}

func TestReaderKeepsNothing(t *testing.T) {
	t.Parallel()
	a, b := newNode(t), newNode(t)
	data := noise(9, 3*mib)
	root := a.add(t, data)
	sources := b.knows(a)
	f, err := storage.NewFile(timely(t), b.x.Reader(func(context.Context, protocol.CID) []peer.ID { return sources }), root)
	ok(t, err)
	got, err := io.ReadAll(f)
	ok(t, err)
	if !bytes.Equal(got, data) {
		t.Fatal("other bytes")
	}
	if blocks, _ := b.store.Stats(); blocks > 0 {
		t.Fatalf("%d blocks are kept", blocks)
	}
	lacking := protocol.NewCID(protocol.CodecRaw, []byte("nobody has it"))
	if _, err := b.x.Reader(func(context.Context, protocol.CID) []peer.ID { return sources }).Get(timely(t), lacking); !errors.Is(err, storage.ErrNotFound) {
		t.Fatalf("got %v", err)
	}
}

func TestGetterFetchesOnce(t *testing.T) {
	a, b := newNode(t), newNode(t)
	data := noise(4, 2*mib)
	root := a.add(t, data)
	sources := b.knows(a)
	var asked atomic.Int64
	g := b.x.Getter(func(context.Context, protocol.CID) []peer.ID {
		asked.Add(1)
		return sources
	})
	var group sync.WaitGroup
	for range 8 {
		group.Go(func() {
			f, err := storage.NewFile(t.Context(), g, root)
			if err != nil {
				t.Error(err)
				return
			}
			var out bytes.Buffer
			if _, err := f.WriteTo(&out); err != nil || !bytes.Equal(out.Bytes(), data) {
				t.Errorf("read %d bytes: %v", out.Len(), err)
			}
		})
	}
	group.Wait()
	if n := asked.Load(); n > 2*3 { // a flight may end between two lookups
		t.Fatalf("asked %d times for three blocks", n)
	}
	if _, err := g.Get(t.Context(), ""); !errors.Is(err, storage.ErrNotFound) {
		t.Fatalf("got %v", err)
	}
}

func TestSharedFetchOutlivesItsFirstCaller(t *testing.T) {
	n := newNode(t)
	release := make(chan struct{})
	first, cancel := context.WithCancel(t.Context())
	started, results := make(chan struct{}), make(chan error, 2)
	go func() {
		results <- n.x.share(first, "k", func(ctx context.Context) error {
			close(started)
			select {
			case <-release:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		})
	}()
	<-started
	f, mine, err := n.x.join(t.Context(), "k", nil)
	ok(t, err)
	if mine {
		t.Fatal("started another flight")
	}
	cancel()
	if err := <-results; !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v", err)
	}
	close(release)
	<-f.done
	ok(t, f.err)
	n.x.leaveFlight("k", f)
}

func TestAllowIsAsked(t *testing.T) {
	a, b := newNode(t), newNode(t)
	a.x.allow = func(p peer.ID) bool { return p != b.ID() }
	root := a.add(t, []byte("secret"))
	if err := b.x.FetchDAG(timely(t), root, b.knows(a)); !errors.Is(err, ErrUnavailable) {
		t.Fatalf("got %v", err)
	}
}
