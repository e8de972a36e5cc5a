package replica

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// maxTracked bounds the blocks whose location a reader remembers. In a larger DAG it forgets them
// and asks any node.
const maxTracked = 1 << 16

// Reader returns a getter for the blocks of some DAGs. It reads from this node, then from the
// holders of the enclosing DAG, then from any node. It stores nothing, because a file may be larger
// than this node's disk.
func (s *Service) Reader(ctx context.Context, roots ...protocol.CID) storage.Getter {
	return s.FilesReader(ctx, roots, nil)
}

// FilesReader is like Reader for files of known sizes that are read in order. It fetches consecutive
// small ones in one round trip.
func (s *Service) FilesReader(ctx context.Context, roots []protocol.CID, sizes []int64) storage.Getter {
	r := &reader{service: s, locations: map[protocol.CID]*location{}, batcher: newBatcher(s.exchange.Pass)}
	r.remote = s.exchange.Reader(func(_ context.Context, c protocol.CID) []peer.ID { return s.cluster.Sources(r.holders(c)) })
	if len(roots) == 1 {
		r.root = roots[0]
	}
	r.locate(ctx, roots)
	r.batcher.addSiblings(roots, sizes)
	return r
}

// Open opens a file for reading through a Reader. It fails with api.ErrNotFound.
func (s *Service) Open(ctx context.Context, root protocol.CID) (*storage.File, error) {
	f, err := storage.NewFile(ctx, s.Reader(ctx, root), root)
	return f, NotFound(root, err)
}

// reader locates subtrees as it descends, because each part of a job's result may be on different
// nodes.
type reader struct {
	service *Service
	root    protocol.CID // for Reads; zero if there are several
	remote  storage.Getter
	batcher *batcher

	mu        sync.Mutex
	locations map[protocol.CID]*location
}

func (r *reader) Get(ctx context.Context, c protocol.CID) ([]byte, error) {
	defer r.service.Reads.begin(r.root)()
	at := r.find(ctx, c)
	if at == nil {
		return r.remote.Get(ctx, c) // the DAG was local when it was located
	}
	data, err := r.fetch(ctx, c, at)
	if err != nil || c.Codec() == protocol.CodecRaw {
		return data, err
	}
	links, err := storage.Links(c, data)
	r.batcher.addSiblings(links, storage.Sizes(c, data))
	switch {
	case err != nil: // the caller reports this when it decodes the block
	case at.rootOnly && len(links) > maxLocatedAlone:
		r.remember(links, &location{pending: &pendingLinks{links: links}})
	case at.rootOnly:
		r.locate(ctx, links)
	default:
		r.remember(links, at)
	}
	return data, nil
}

// GetInto implements unixfs.BufferGetter.
func (r *reader) GetInto(ctx context.Context, c protocol.CID, buf []byte) bool {
	defer r.service.Reads.begin(r.root)()
	return r.service.store.GetInto(ctx, c, buf)
}

func (r *reader) fetch(ctx context.Context, c protocol.CID, at *location) ([]byte, error) {
	sameSource := func(c protocol.CID) bool {
		local, err := r.service.store.Has(ctx, c)
		return err == nil && !local && slices.Contains(r.holders(c), at.peers[0])
	}
	if len(at.peers) > 0 && sameSource(c) {
		if data := r.batcher.get(ctx, c, r.service.cluster.Sources(at.peers), sameSource); data != nil {
			return data, nil
		}
	}
	data, err := r.remote.Get(ctx, c)
	if err == nil && c.Codec() != protocol.CodecRaw { // opening a file reads its root twice
		r.batcher.put(c, data)
	}
	return data, err
}

func (r *reader) holders(c protocol.CID) []peer.ID {
	if at := r.known(c); at != nil {
		return at.peers
	}
	return nil
}

func (r *reader) remember(cids []protocol.CID, at *location) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.locations)+len(cids) > maxTracked {
		clear(r.locations)
	}
	for _, c := range cids {
		r.locations[c] = at
	}
}

// locate finds the holders of the DAGs that are not local: in this region, then in the others.
func (r *reader) locate(ctx context.Context, roots []protocol.CID) {
	roots = slices.DeleteFunc(slices.Clone(roots), func(c protocol.CID) bool {
		local, err := r.service.store.Readable(ctx, c)
		return err == nil && local
	})
	found := r.service.locateHere(ctx, roots, rpc.CallWait)
	missing := slices.DeleteFunc(roots, func(c protocol.CID) bool { return found[c] != nil })
	for some := range slices.Chunk(missing, protocol.MaxFind) {
		maps.Copy(found, r.service.locateRemote(ctx, some))
	}
	for c, at := range found {
		r.remember([]protocol.CID{c}, at)
	}
}
