package unixfs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sort"
	"sync"

	"github.com/meshnode/meshnode/internal/base/tailproof"
	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/protocol"
)

// maxFileDepth limits the depth of a file's tree. It is eight times what the largest file needs at
// nodeWidth.
const maxFileDepth = 64

// File reads a file's content, fetching blocks on demand. See storage.File for details.
type File struct {
	// ctx is the caller's context and cancels every read. It is a field because the io interfaces
	// take no context.
	ctx  context.Context
	get  dag.Getter
	root span
	// until is the offset at which read-ahead stops.
	until int64

	offset int64       // of the next Read
	seq    *leaf       // the leaf that Read is in
	ahead  []*fetchRun // prefetches, in file order
	far    bool        // the last prefetch had high latency

	mu   sync.Mutex // guards what follows
	path []span     // ancestors of the last leaf found, root first
	near *leaf      // the leaf that ReadAt last used, since reads tend to be adjacent
}

// span is a decoded node and the bytes of the file that it covers.
type span struct {
	node  *Node
	start int64
	name  protocol.CID
}

func (s span) end() int64 { return s.start + s.node.Size }

// leaf is a contiguous range of the file's bytes.
type leaf struct {
	data  []byte
	start int64
	name  protocol.CID // of the block that contains it
}

func (l *leaf) holds(offset int64) bool {
	return l != nil && offset >= l.start && offset < l.start+int64(len(l.data))
}

// NewFile opens the file under root. See storage.NewFile for details.
func NewFile(ctx context.Context, g dag.Getter, root protocol.CID) (*File, error) {
	n, err := GetNode(ctx, g, root)
	if err != nil {
		return nil, fmt.Errorf("opening %s: %w", dag.Describe(root), err)
	}
	if n.isDir() {
		return nil, fmt.Errorf("%s is a folder, not a file", root)
	}
	if !n.isFile() {
		return nil, fmt.Errorf("%s is a symbolic link, which cannot be read here", root)
	}
	return fileOf(ctx, g, span{node: n, name: root}), nil
}

func fileOf(ctx context.Context, g dag.Getter, root span) *File {
	return &File{ctx: ctx, get: g, root: root, until: root.node.Size}
}

// Size returns the size of the file in bytes.
func (f *File) Size() int64 { return f.root.node.Size }

// ReadAheadUntil stops read-ahead at offset end, for a sequential reader that will not read past
// it.
func (f *File) ReadAheadUntil(end int64) { f.until = min(end, f.Size()) }

// Read implements io.Reader.
func (f *File) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	data, _, err := f.ReadBlock(int64(len(p)))
	return copy(p, data), err
}

// WriteTo implements io.WriterTo.
func (f *File) WriteTo(w io.Writer) (int64, error) {
	written := int64(0)
	for {
		l, err := f.next()
		if err == io.EOF {
			return written, nil
		}
		if err != nil {
			return written, err
		}
		n, err := w.Write(l.data[f.offset-l.start:])
		written += int64(n)
		f.offset += int64(n)
		if err != nil {
			return written, err
		}
	}
}

// ReadBlock reads up to n bytes from a single block. See storage.File.ReadBlock for details.
func (f *File) ReadBlock(n int64) (data []byte, name protocol.CID, err error) {
	l, err := f.next()
	if err != nil {
		return nil, "", err
	}
	data = l.data[f.offset-l.start:]
	data = data[:min(int64(len(data)), n)]
	f.offset += int64(len(data))
	if len(data) == len(l.data) {
		name = l.name
	}
	return data, name, nil
}

// Seek implements io.Seeker.
func (f *File) Seek(offset int64, whence int) (int64, error) {
	switch whence {
	case io.SeekCurrent:
		offset += f.offset
	case io.SeekEnd:
		offset += f.Size()
	case io.SeekStart:
	default:
		return 0, fmt.Errorf("seeking: unknown origin %d", whence)
	}
	if offset < 0 {
		return 0, errors.New("seeking to a negative offset")
	}
	f.offset = offset
	return offset, nil
}

// ReadAt implements io.ReaderAt. See storage.File.ReadAt for details.
func (f *File) ReadAt(p []byte, offset int64) (int, error) {
	if offset < 0 {
		return 0, errors.New("reading at a negative offset")
	}
	read := 0
	for read < len(p) {
		l, err := f.at(offset + int64(read))
		if err != nil {
			return read, err
		}
		read += copy(p[read:], l.data[offset+int64(read)-l.start:])
	}
	return read, nil
}

// at is like find with a cache of one leaf.
func (f *File) at(offset int64) (*leaf, error) {
	f.mu.Lock()
	l := f.near
	f.mu.Unlock()
	if l.holds(offset) {
		return l, f.ctx.Err()
	}
	l, err := f.find(offset)
	if err == nil {
		f.mu.Lock()
		f.near = l
		f.mu.Unlock()
	}
	return l, err
}

// next returns the leaf at the current offset. It starts read-ahead once the reader has moved
// sequentially from one leaf to the next.
func (f *File) next() (*leaf, error) {
	if f.seq.holds(f.offset) {
		return f.seq, f.ctx.Err()
	}
	sequential := f.seq != nil && f.offset == f.seq.start+int64(len(f.seq.data))
	l, err := f.takeAhead()
	if err != nil {
		return nil, err
	}
	if l == nil {
		if l, err = f.find(f.offset); err != nil {
			return nil, err
		}
	}
	f.seq = l
	if sequential {
		f.fetchAhead(l.start + int64(len(l.data)))
	}
	return l, nil
}

// find returns the leaf that contains offset, or io.EOF. It caches the ancestors of the last leaf,
// so a sequential reader fetches each of them once.
func (f *File) find(offset int64) (*leaf, error) {
	if offset >= f.Size() {
		return nil, io.EOF
	}
	path := f.pathTo(offset)
	for {
		here := path[len(path)-1]
		if offset < here.start+int64(len(here.node.Data)) {
			return &leaf{data: here.node.Data, start: here.start, name: here.name}, nil
		}
		i, start := here.child(offset)
		if len(path) > maxFileDepth {
			return nil, dag.Malformed("a file deeper than %d levels", maxFileDepth)
		}
		if l := f.tail(here.node.Links[i].CID, start, here.node.Sizes[i], offset); l != nil {
			return l, nil
		}
		n, err := f.fetch(here.node.Links[i].CID, here.node.Sizes[i])
		if err != nil {
			return nil, err
		}
		path = append(path, span{node: n, start: start, name: here.node.Links[i].CID})
		if len(n.Links) > 0 {
			f.remember(path)
		}
	}
}

// remember caches the nodes that cover an offset, for pathTo.
func (f *File) remember(path []span) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.path = path
}

// MaxTail is the length of the longest tail of a leaf that is fetched by itself.
const MaxTail = 64 << 10

// TailGetter is a Getter that can read the end of a leaf alone. See storage.TailGetter for details.
type TailGetter interface {
	GetTail(ctx context.Context, c protocol.CID, offset int64) []byte
}

// tail returns the end of a leaf from offset on, or nil if the whole leaf must be read.
func (f *File) tail(c protocol.CID, start, size, offset int64) *leaf {
	g, able := f.get.(TailGetter)
	from := (offset - start) / tailproof.Align * tailproof.Align
	if !able || c.Codec() != protocol.CodecRaw {
		return nil
	}
	skipsEnough := from >= MaxTail
	if !skipsEnough || size-from > MaxTail {
		return nil
	}
	if data := g.GetTail(f.ctx, c, from); int64(len(data)) == size-from {
		return &leaf{data: data, start: start + from}
	}
	return nil
}

// pathTo returns the cached nodes that cover offset, root first.
func (f *File) pathTo(offset int64) []span {
	f.mu.Lock()
	defer f.mu.Unlock()
	path := []span{f.root}
	for _, s := range f.path[min(1, len(f.path)):] {
		if offset < s.start || offset >= s.end() {
			break
		}
		path = append(path, s)
	}
	return path
}

// child returns the index and starting offset of the link that covers offset.
func (s span) child(offset int64) (int, int64) {
	i := sort.Search(len(s.node.ends), func(i int) bool { return offset < s.start+s.node.ends[i] })
	return i, s.start + s.node.ends[i] - s.node.Sizes[i]
}

// fetch loads a child node and checks that it has the size that its parent claims.
func (f *File) fetch(c protocol.CID, size int64) (*Node, error) {
	n, err := GetNode(f.ctx, f.get, c)
	if err != nil {
		return nil, err
	}
	if !n.isFile() || n.Size != size {
		return nil, dag.Malformed("%s has %d bytes, not the %d that its file needs", c, n.Size, size)
	}
	return n, nil
}

// Peek returns the bytes from the current offset to the end of its block, without advancing. The
// caller must not modify them. It returns io.EOF at the end of the file.
func (f *File) Peek() ([]byte, error) {
	l, err := f.next()
	if err != nil {
		return nil, err
	}
	return l.data[f.offset-l.start:], nil
}

// Offset returns the offset of the next Read.
func (f *File) Offset() int64 { return f.offset }

// SetOffset sets the offset of the next Read, which must not be negative.
func (f *File) SetOffset(offset int64) { f.offset = offset }

// Root is the decoded root node of a file. It is immutable, so many Files may share it.
type Root struct{ span span }

// Root returns the file's root. It reports false if the root has no links and so is not worth
// caching.
func (f *File) Root() (Root, bool) { return Root{f.root}, len(f.root.node.Links) > 0 }

// Open is like NewFile but does not fetch the root again.
func (r Root) Open(ctx context.Context, g dag.Getter) *File { return fileOf(ctx, g, r.span) }
