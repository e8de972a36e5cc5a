package unixfs

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"sync"
	"testing"
	"testing/iotest"

	"go.uber.org/goleak"
	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/dag/dagtest"
	"github.com/meshnode/meshnode/protocol"
)

func TestFileReads(t *testing.T) {
	m := newMemory()
	for _, size := range []int{0, 1, 10, 11, 5000} {
		data := dagtest.Noise(1, size)
		f, err := NewFile(t.Context(), m, chunked(t, m, data, 10))
		ok(t, err)
		equal(t, "size", f.Size(), int64(size))
		ok(t, iotest.TestReader(f, data)) // Read, ReadAt, Seek
		_, err = f.Seek(0, io.SeekStart)
		ok(t, err)
		var out bytes.Buffer
		_, err = f.WriteTo(&out)
		ok(t, err)
		if !bytes.Equal(out.Bytes(), data) {
			t.Fatalf("size %d: wrong content", size)
		}
	}
}

// TestFileAgainstBytes compares sequential and random reads of files of arbitrary shape with a
// bytes.Reader.
func TestFileAgainstBytes(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		m := newMemory()
		var data []byte
		root := drawFile(r, t, m, &data, 3)
		f, err := NewFile(t.Context(), m, root.CID)
		ok(t, err)
		want := bytes.NewReader(data)
		for range rapid.IntRange(1, 20).Draw(r, "reads") {
			n := rapid.IntRange(0, 40).Draw(r, "n")
			at := rapid.Int64Range(0, int64(len(data))+3).Draw(r, "at")
			got, expected := make([]byte, n), make([]byte, n)
			switch rapid.IntRange(0, 2).Draw(r, "how") {
			case 0:
				_, _ = f.Seek(at, io.SeekStart)
				_, _ = want.Seek(at, io.SeekStart)
			case 1:
				a, aerr := f.ReadAt(got, at)
				b, berr := want.ReadAt(expected, at)
				if n > 0 && (a != b || !errors.Is(aerr, berr)) {
					r.Fatalf("ReadAt(%d, %d): %d %v, want %d %v", n, at, a, aerr, b, berr)
				}
			default:
				a, aerr := io.ReadFull(f, got)
				b, berr := io.ReadFull(want, expected)
				if a != b || !errors.Is(aerr, berr) {
					r.Fatalf("Read(%d): %d %v, want %d %v", n, a, aerr, b, berr)
				}
			}
			if !bytes.Equal(got, expected) {
				r.Fatalf("got %q, want %q", got, expected)
			}
		}
	})
}

// drawFile stores a file of any shape and appends its content to data.
func drawFile(r *rapid.T, t *testing.T, m *memory, data *[]byte, depth int) dag.Link {
	if depth == 0 || rapid.Bool().Draw(r, "leaf") {
		b := rapid.SliceOfN(rapid.Byte(), 0, 12).Draw(r, "bytes")
		*data = append(*data, b...)
		leaf, err := PutLeaf(t.Context(), m, b)
		ok(t, err)
		return leaf.Link
	}
	n := Node{Kind: KindFile}
	for range rapid.IntRange(0, 4).Draw(r, "children") {
		before := len(*data)
		link := drawFile(r, t, m, data, depth-1)
		n.Links = append(n.Links, link)
		n.Sizes = append(n.Sizes, int64(len(*data)-before))
		n.Size += int64(len(*data) - before)
	}
	link, err := PutNode(t.Context(), m, &n)
	ok(t, err)
	return link
}

func TestFileReadsAheadOnlyWhatIsNeeded(t *testing.T) {
	m := newMemory()
	data := dagtest.Noise(2, 1000)
	f, err := NewFile(t.Context(), m, chunked(t, m, data, 10))
	ok(t, err)
	m.Gets = nil
	_, err = f.ReadAt(make([]byte, 5), 500)
	ok(t, err)
	equal(t, "blocks for one piece", len(m.Gets), 1)
	f.ReadAheadUntil(40)
	_, err = io.ReadFull(f, make([]byte, 40))
	ok(t, err)
	equal(t, "blocks for four more", len(m.Gets), 5)
}

func TestInconsistentFilesFail(t *testing.T) {
	m := newMemory()
	leaf, err := PutLeaf(t.Context(), m, []byte("hello"))
	ok(t, err)
	file := func(size int64, sizes ...int64) *Node {
		n := &Node{Kind: KindFile, Size: size, Sizes: sizes}
		for range sizes {
			n.Links = append(n.Links, leaf.Link)
		}
		return n
	}
	tooDeep := leaf.Link.CID
	for range maxFileDepth + 1 {
		n := file(5, 5)
		n.Links[0].CID = tooDeep
		tooDeep = m.node(t, n)
	}
	directory := m.node(t, &Node{Kind: KindDirectory})
	overDirectory := file(0, 0, 5)
	overDirectory.Links[0].CID, overDirectory.Size = directory, 5
	overDirectory.Sizes[0] = 3
	overDirectory.Size = 8
	few := file(5, 5)
	few.Sizes = nil
	for name, c := range map[string]protocol.CID{
		"a leaf that is shorter":   m.node(t, file(6, 6)),
		"a leaf that is longer":    m.node(t, file(4, 4)),
		"sizes that do not add up": m.node(t, file(1<<40, 5)),
		"sizes that overflow":      m.node(t, file(5, math.MaxInt64, math.MaxInt64, 7)),
		"links without sizes":      m.node(t, few),
		"too deep":                 tooDeep,
		"a folder inside":          m.node(t, overDirectory),
		"a folder":                 directory,
		"a symbolic link":          m.node(t, &Node{Kind: KindSymlink}),
		"an unknown kind":          m.node(t, &Node{Kind: 9}),
		"a missing block":          raw([]byte("missing")),
		"a document":               protocol.NewCID(protocol.CodecDagCBOR, nil),
		"nothing":                  "",
	} {
		f, err := NewFile(t.Context(), m, c)
		if err == nil {
			_, err = io.Copy(io.Discard, f)
		}
		if err == nil {
			t.Errorf("%s: read to its end", name)
		}
	}
}

func TestCancelledReadEnds(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	m := newMemory()
	c := chunked(t, m, dagtest.Noise(3, 100), 10)
	ctx, cancel := context.WithCancel(t.Context())
	slow := &blocking{memory: m, free: 3}
	f, err := NewFile(ctx, slow, c)
	ok(t, err)
	_, err = io.ReadFull(f, make([]byte, 15))
	ok(t, err)
	cancel()
	if _, err := io.Copy(io.Discard, f); !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v", err)
	}
}

// blocking serves a number of reads and then blocks until the context is done.
type blocking struct {
	*memory
	mu   sync.Mutex
	free int
}

func (b *blocking) Get(ctx context.Context, c protocol.CID) ([]byte, error) {
	b.mu.Lock()
	b.free--
	wait := b.free < 0
	b.mu.Unlock()
	if wait {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return b.memory.Get(ctx, c)
}
