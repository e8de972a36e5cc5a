package content

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/bundlefile"
	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/fileset"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// StoreBundle stores a bundle on this node only, and keeps it until release is called.
func (s *Service) StoreBundle(ctx context.Context, r io.Reader) (root protocol.CID, release func(), err error) {
	return s.storeFiles(ctx, func(put storage.Putter) (protocol.CID, error) {
		whole, err := bundlefile.Store(ctx, put, r)
		return whole.CID, err
	})
}

func (s *Service) storeFiles(ctx context.Context, write func(storage.Putter) (protocol.CID, error)) (root protocol.CID, release func(), err error) {
	if err := s.group.Err(); err != nil {
		return "", nil, err
	}
	hold := s.store.Hold()
	staged := s.stage(hold)
	if root, err = write(staged); err == nil {
		return root, hold.Release, nil
	}
	// If only the client gave up, its blocks are left to the collector: another job may share them.
	if !errors.Is(err, api.ErrInput) && ctx.Err() == nil {
		err = staged.rollBackOn(ctx, err)
	}
	hold.Release()
	return "", nil, fmt.Errorf("storing the job's files: %w", err)
}

// StoreFileSet is like StoreBundle for a file set, which r holds as a tar file. It fetches the content
// that entries name.
func (s *Service) StoreFileSet(ctx context.Context, r io.Reader) (root protocol.CID, release func(), err error) {
	var guards []func()
	unguard := func() {
		for _, end := range guards {
			end()
		}
	}
	root, unhold, err := s.storeFiles(ctx, func(put storage.Putter) (protocol.CID, error) {
		set := fileset.Builder{Put: put}
		if err := set.AddTar(ctx, r, func(e fileset.Entry) error {
			guards = append(guards, s.store.Guard([]protocol.CID{e.Content}))
			return replica.NotFound(e.Content, s.replicas.FetchDAG(ctx, e.Content))
		}); errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, fileset.ErrMalformed) {
			return "", fmt.Errorf("%w: %w", api.ErrInput, err)
		} else if err != nil {
			return "", err
		}
		return set.Finish(ctx)
	})
	if err != nil {
		unguard()
		return "", nil, err
	}
	return root, func() { unhold(); unguard() }, nil
}

// HoldStored reports for each root whether this node has every block, and keeps those until release is called.
// It asks no other node.
func (s *Service) HoldStored(ctx context.Context, roots []protocol.CID) (held []bool, release func(), err error) {
	if err := s.group.Err(); err != nil {
		return nil, nil, err
	}
	for _, root := range roots {
		if err := replica.CheckCID(root); err != nil {
			return nil, nil, err
		}
	}

	release = s.store.Guard(roots)
	held = make([]bool, len(roots))
	for i, root := range roots {
		held[i] = s.hasEveryBlock(ctx, root)
	}
	if err := ctx.Err(); err != nil {
		release()
		return nil, nil, err
	}
	return held, release, nil
}

// hasEveryBlock looks for each block of a DAG. Store.Complete would trust an earlier answer, and sync a new one.
func (s *Service) hasEveryBlock(ctx context.Context, root protocol.CID) bool {
	err := dag.Traverse(ctx, root, func(c protocol.CID) ([]protocol.CID, error) {
		if has, err := s.store.Has(ctx, c); err != nil || !has {
			return nil, storage.ErrNotFound
		}
		if c.Codec() == protocol.CodecRaw {
			return nil, nil
		}
		data, err := s.store.Get(ctx, c)
		if err != nil {
			return nil, err
		}
		return dag.Links(c, data)
	})
	return err == nil
}

// ExportFileSet writes a file set to w as a tar file. This node keeps the blocks for as long as it has room,
// so that other nodes can fetch them here, and a later version of the set moves only what has changed.
func (s *Service) ExportFileSet(ctx context.Context, root protocol.CID, w io.Writer) error {
	if err := replica.CheckCID(root); err != nil {
		return err
	}
	source, release := s.OpenFileSets(ctx, []protocol.CID{root})
	defer release()
	if _, notFile := storage.NewFile(ctx, source.Get, root); notFile == nil {
		return fmt.Errorf("%w: %s is not a folder", api.ErrInput, root)
	}
	buffered := bufio.NewWriterSize(w, exportBuffer)
	archive := fileset.NewTarWriter(buffered)
	var err error
	if source.Local {
		err = fileset.Extract(ctx, source.Get, root, archive.Create)
	} else {
		err = fileset.Fetch(ctx, source.Get, source.Prefetch, root, archive.Create)
	}
	if err != nil {
		return replica.NotFound(root, err)
	}
	return cmp.Or(archive.Close(), buffered.Flush())
}

// OpenFileSets returns a source for sets anywhere in the mesh. It caches their blocks on this node while there is
// room, and protects them until release is called.
func (s *Service) OpenFileSets(ctx context.Context, roots []protocol.CID) (_ fileset.Source, release func()) {
	release = s.store.Guard(roots)
	remote := slices.DeleteFunc(slices.Clone(roots), func(root protocol.CID) bool {
		complete, _ := s.store.Complete(ctx, root) // a read reports the error
		return complete
	})
	var holders []peer.ID
	if len(remote) > 0 {
		holders = s.replicas.Lookup(ctx, remote, rpc.CallWait).OfAll(remote)
	}

	get := &cachingGetter{
		storing: s.replicas.Getter(holders...),
		reader:  sync.OnceValue(func() storage.Getter { return s.replicas.Reader(ctx, roots...) }),
	}
	var full atomic.Bool // further blocks would cross the network twice
	prefetch := func(blocks []protocol.CID) {
		if get.failed.Load() || full.Load() {
			return
		}
		err := s.replicas.FetchBlocks(storage.WithClass(ctx, protocol.SpaceCache), blocks, holders...)
		if errors.Is(err, storage.ErrFull) {
			full.Store(true)
		}
	}
	stream := func() dag.Getter { return get.reader() }
	return fileset.Source{Get: get, Prefetch: prefetch, Stream: stream, Link: s.LinkFile, Local: len(remote) == 0}, release
}

// LinkFile implements fileset.LinkFunc.
func (s *Service) LinkFile(ctx context.Context, e fileset.Entry, path string, fetch func([]protocol.CID) error) error {
	return storage.Link(ctx, s.store, storage.HardLink{Root: e.Content, Size: e.Size, Executable: e.Exec, Path: path, Fetch: fetch})
}

// exportBuffer spares an export several writes for each small file.
const exportBuffer = 256 << 10

// cachingGetter stores the blocks that it fetches until that fails, as it does if the holders are in
// another region. From then on it only reads them.
type cachingGetter struct {
	storing storage.Getter
	reader  func() storage.Getter
	failed  atomic.Bool
}

func (g *cachingGetter) Get(ctx context.Context, c protocol.CID) ([]byte, error) {
	if !g.failed.Load() {
		if data, err := g.storing.Get(ctx, c); err == nil {
			return data, nil
		}
		g.failed.Store(true)
	}
	return g.reader().Get(ctx, c)
}
