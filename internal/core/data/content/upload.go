package content

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/data/replica"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// closeWait bounds the requests with which an upload ends.
const closeWait = 15 * time.Second

// Upload brings content to the nodes that are to keep it, either whole or spread. It protects the content
// from collection until Close, by when the caller must have pinned it. It is not safe for concurrent use.
//
// Whole content is stored on this node first. Spread content streams through: each segment is placed as
// soon as it is complete, and after that its local copy is only a cache.
type Upload struct {
	// Verify makes the holders read their copies, so that the upload replaces damaged ones.
	Verify bool
	// Confirm, if it is set, is the lower number of copies that Place makes sure of. It is for content
	// that is already pinned in the same way, and whose other copies repair maintains.
	Confirm int
	// Skipped, unless it is nil, is set if Place has skipped full stationary nodes; see replica.Placement.
	Skipped *atomic.Bool

	s      *Service
	copies int
	prefer bool // spread it even if it fits whole
	spread bool
	// At most one of these says where the pieces of adopted content are; see shares.
	pinnedCopies int  // of its spread pin
	inParts      bool // it is a job's result

	hold      *storage.Hold         // of everything but the leaves of a stream
	cleanups  []func()              // for Close
	id        protocol.CID          // the owner of its leases; zero until the first
	placed    map[protocol.CID]bool // the segments that streams have placed
	evicted   bool                  // this node has run short of space
	endWrites []func(outcome error) // for Close
	root      protocol.CID          // of whole content, once it is being placed
}

// NewUpload returns an upload with a valid number of copies. With spread, content of more than one chunk is
// spread if that is possible.
func (s *Service) NewUpload(copies int, spread bool) *Upload {
	return &Upload{s: s, copies: copies, prefer: spread, hold: s.store.Hold(), placed: map[protocol.CID]bool{}}
}

// Spread reports whether the content is placed by segment.
func (u *Upload) Spread() bool { return u.spread }

// Import stores a local file or directory of about the given size, which has passed CheckImport. It calls
// Arrange, unless that has chosen to spread. Progress may be nil. For omit, see ImportExcept.
func (u *Upload) Import(ctx context.Context, path string, size int64, progress func(bytes int64), omit ...string) (storage.Imported, error) {
	if !u.spread {
		refusal := u.Arrange(ctx, size)
		if refusal == nil && !u.spread {
			return u.s.importWhole(ctx, u.hold, path, progress, omit)
		}
		// The estimate takes the content to be new. If the mesh has it, storing it again takes no space.
		if refusal != nil || !u.prefer {
			imported, err := importInOrder(ctx, &recognizer{replicas: u.s.replicas}, path, nil, omit)
			switch {
			case err == nil && !u.prefer && len(u.s.replicas.HoldersOf(ctx, imported.Root)) > 0:
				u.spread = false
				return imported, nil
			case refusal != nil && err != nil:
				return storage.Imported{}, refusal
			}
		}
		u.spread = true
	}
	w := u.newStream(ctx)
	imported, err := importInOrder(w.ctx, w, path, progress, omit)
	return imported, w.finish(err)
}

// Write stores the content of r as a file. If r has a method Size, content that cannot fit is refused at
// once. Otherwise the file is spread from when it outgrows the nodes.
func (u *Upload) Write(ctx context.Context, r io.Reader) (root protocol.CID, size int64, err error) {
	w := u.newStream(ctx)
	if sized, ok := r.(interface{ Size() int64 }); ok {
		if w.refusal = u.Arrange(ctx, sized.Size()); w.refusal == nil {
			w.arranged = max(w.arranged, sized.Size())
		}
	}
	root, size, err = storage.Write(w.ctx, w, r)
	return root, size, w.finish(err)
}

// Place makes the copies of the content under root, and returns the lowest number of any part of it.
func (u *Upload) Place(ctx context.Context, root protocol.CID) (copies int, err error) {
	if !u.spread {
		u.root = root
		u.endWrites = append(u.endWrites, u.s.replicas.Writes.Mark(root))
		p := replica.Placement{Copies: cmp.Or(u.Confirm, u.copies), Verify: u.Verify, Skipped: u.Skipped, Upload: true}
		return u.s.replicas.PlaceForPins(ctx, []protocol.CID{root}, p)
	}
	defer func() {
		if errors.Is(err, api.ErrNotFound) && len(u.placed) > 0 {
			err = fmt.Errorf("a node went offline with a segment that was already written; write it again: %w", err)
		}
	}()
	layout, err := u.s.replicas.LayOut(ctx, u.hold, root)
	if err != nil {
		return 0, err
	}
	p := u.placement()
	if p.Shares, err = u.shares(ctx, root, layout); err != nil {
		return 0, err
	}

	// The pinned leases come last, because they would outlast a failure.
	needsNoCopy := func(c protocol.CID) bool { return u.placed[c] || !u.Verify && p.Shares.Whole(c) >= p.Copies }
	rest := storage.Layout{
		Inner:    slices.DeleteFunc(slices.Clone(layout.Inner), needsNoCopy),
		Segments: slices.DeleteFunc(slices.Clone(layout.Segments), needsNoCopy),
	}
	if _, err := u.s.replicas.PlacePieces(ctx, rest, p); err != nil {
		return 0, err
	}
	p.Verify = false // the earlier placements have verified every piece
	p.Skipped = u.Skipped
	p.Leases = append(p.Leases, protocol.SegmentLease{Owner: root, Copies: u.copies})
	return u.s.replicas.PlacePieces(ctx, layout, p)
}

// shares returns the nodes on which the pieces of adopted content stay, or nil if they go by rank.
func (u *Upload) shares(ctx context.Context, root protocol.CID, layout storage.Layout) (replica.Shares, error) {
	switch {
	case u.pinnedCopies > 0:
		return u.s.replicas.PinnedShares(ctx, layout, protocol.SegmentLease{Owner: root, Copies: u.pinnedCopies}), nil
	case u.inParts:
		return u.s.replicas.LeafShares(ctx, layout)
	}
	return nil, nil
}

// placement returns the placement of pieces under the upload's own lease, which it renews from then on.
func (u *Upload) placement() replica.Placement {
	s := u.s
	if !u.id.Defined() {
		id, end := s.replicas.Writes.Begin()
		u.id = id
		u.cleanups = append(u.cleanups, end)
	}
	lease := protocol.SegmentLease{Owner: u.id, Copies: u.copies, Until: s.cluster.Clock.Now().Add(replica.WriteLease).Unix()}
	return replica.Placement{
		Copies: cmp.Or(u.Confirm, u.copies), Leases: []protocol.SegmentLease{lease}, Rolling: replica.WriteLease, Verify: u.Verify, Upload: true,
	}
}

// Close ends the protection of the content. It must be called once, with the outcome of the whole write. If
// that has failed, Close frees the space that it took.
func (u *Upload) Close(outcome error) { u.s.CloseAll([]*Upload{u}, 0, outcome) }

// CloseAll is like Close for the uploads of one write, which has also placed so many bytes by other means.
func (s *Service) CloseAll(uploads []*Upload, placed int64, outcome error) {
	var spread, evicted bool
	for _, u := range uploads {
		u.release(outcome)
		spread = spread || u.id.Defined()
		evicted = evicted || u.evicted
	}
	if outcome == nil && !spread && !evicted {
		return
	}
	ctx, cancel := context.WithTimeout(s.group.Context(), closeWait)
	defer cancel()
	for _, u := range uploads {
		if outcome != nil {
			placed += s.Weigh(ctx, u.root)
		} else if u.id.Defined() {
			s.replicas.Renew(ctx, u.id, time.Time{})
		}
	}
	// After a failure, the holders find the write abandoned when they collect. A small one can wait for that.
	switch {
	case outcome != nil && spread:
		s.replicas.Space.Reclaim(ctx, s.cluster.Alive()...)
	case outcome != nil && placed > storage.ChunkSize:
		s.replicas.Space.ReclaimAll(ctx)
	case evicted: // a cache that nearly fills this node would turn away the copies that belong here
		s.replicas.Space.Reclaim(ctx, s.cluster.ID())
	}
}

func (u *Upload) release(outcome error) {
	u.hold.Release()
	for _, cleanup := range u.cleanups {
		cleanup()
	}
	for _, end := range u.endWrites {
		end(outcome)
	}
}

var errNewContent = errors.New("no node has the content's first leaf")

// recognizer is a Putter that stores nothing, and fails at once unless some node has the first block.
type recognizer struct {
	replicas *replica.Service
	known    bool
}

func (r *recognizer) Put(ctx context.Context, c protocol.CID, _ []byte) error {
	if r.known = r.known || r.replicas.Exist(ctx, []protocol.CID{c}); !r.known {
		return errNewContent
	}
	return nil
}
