package replica

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// ReclaimCall makes a node remove at once the blocks that nothing keeps, as it does when it is full.
var ReclaimCall = protocol.Call[Reclaim, Reclaimed]{Number: 50, Name: "reclaim"}

// Reclaim is the request of ReclaimCall. Earlier releases ignore its fields.
type Reclaim struct {
	// Job, if it is set, sheds the copies of its results, and with Inputs those of its inputs too. See
	// Shedder.Shed.
	Job    protocol.CID `cbor:"1,keyasint,omitzero"`
	Inputs bool         `cbor:"2,keyasint,omitempty"`
	// Need is the size of a write for which the node also drops its trash, if that makes it fit.
	Need int64 `cbor:"3,keyasint,omitempty"`
}

// Bounded implements protocol.Question.
func (q Reclaim) Bounded() bool { return q.Need >= 0 && q.Need <= protocol.MaxBytes }

// Reclaimed is the response of ReclaimCall.
type Reclaimed struct {
	protocol.Answerer
	// Trash is about how many bytes of trash the node still has, if the need does not fit.
	Trash int64 `cbor:"40,keyasint,omitempty"`
}

// Bounded implements protocol.Answer.
func (a Reclaimed) Bounded() bool { return a.Trash >= 0 && a.Trash <= protocol.MaxBytes }

// Space makes room in the stores of this node and of others. It removes only the trash, what nothing keeps, or
// what another node has confirmed. It is safe for concurrent use.
type Space struct {
	// DropTrash, if set, drops some of this node's copies of the trash, and reports whether it has. For a copy of
	// a known size, it does so only if that can then fit. It must be set before the node starts.
	DropTrash func(ctx context.Context, copySize int64) bool

	cluster *cluster.Cluster
	store   *storage.Store
	log     *slog.Logger
	evict   func(context.Context) bool // see NewServer
}

// Reclaim makes nodes evict their caches and their garbage. It is best effort.
func (s *Space) Reclaim(ctx context.Context, nodes ...peer.ID) {
	fanout.Each(len(nodes), nodes, func(_ int, id peer.ID) { s.reclaim(ctx, id, Reclaim{}) })
}

// ReclaimSize is like Reclaim for a write of a known size, for which each node drops its trash if that makes the whole
// write fit there. It returns about how many bytes of trash the other nodes have.
func (s *Space) ReclaimSize(ctx context.Context, size int64, nodes ...peer.ID) map[peer.ID]int64 {
	left := make([]int64, len(nodes))
	fanout.Each(len(nodes), nodes, func(i int, id peer.ID) { left[i] = s.reclaim(ctx, id, Reclaim{Need: min(size, protocol.MaxBytes)}) })
	byNode := map[peer.ID]int64{}
	for i, id := range nodes {
		byNode[id] = left[i]
	}
	return byNode
}

// OverTrash is like WithRoom for a write whose blocks stay protected when it fails.
func (s *Space) OverTrash(ctx context.Context, write func() error) error {
	err := write()
	if errors.Is(err, storage.ErrFull) && s.evict(ctx) {
		err = write()
	}
	return s.dropTrashFor(ctx, err, write)
}

// dropTrashFor repeats a write that has ended with err, for as long as it finds no room and dropping trash may help.
func (s *Space) dropTrashFor(ctx context.Context, err error, write func() error) error {
	for errors.Is(err, storage.ErrFull) && s.DropTrash != nil && s.DropTrash(ctx, refusedCopy(err)) {
		err = write()
	}
	return err
}

// refusedCopy returns the size of the copy that an error has refused, or 0 if the error names no size.
func refusedCopy(err error) int64 {
	var refusal interface{ CopySize() int64 }
	if errors.As(err, &refusal) {
		return refusal.CopySize()
	}
	return 0
}

// Evict is like Reclaim for this node alone, for a write that goes on waiting. It rests if it is called often.
func (s *Space) Evict(ctx context.Context) { s.evict(ctx) }

// ReclaimAll is like Reclaim for all live nodes, when no write waits for the space.
func (s *Space) ReclaimAll(ctx context.Context) { s.Reclaim(ctx, s.cluster.Alive()...) }

// ReclaimFor is like Reclaim, and also makes the nodes shed the copies of a job. They take turns, because
// two that shed at once would both keep what they share.
func (s *Space) ReclaimFor(ctx context.Context, q Reclaim, nodes ...peer.ID) {
	for _, id := range nodes {
		s.reclaim(ctx, id, q)
	}
}

func (s *Space) reclaim(ctx context.Context, id peer.ID, q Reclaim) (trash int64) {
	wait := waitFor(s.cluster, id, inventoryWait)
	if q.Job.Defined() { // the job fails if it does not wait long enough
		wait = rpc.HoldWait
	}
	a, err := rpc.Ask(ctx, s.cluster.Wire, id, ReclaimCall, &q, wait)
	if err != nil {
		s.log.Debug("failed to reclaim space", "node", id, "error", err)
		return 0
	}
	return a.Trash
}

// RoomForCopies returns how many bytes of background copies the storing nodes can take in all.
func (s *Space) RoomForCopies(ctx context.Context) (room int64) {
	for _, space := range s.cluster.Space(ctx) {
		room += space.Free - space.Reserve
	}
	return room
}

// classOf returns the class of a request. Earlier releases only say whether it is in the background.
func classOf(q *protocol.Hold) protocol.SpaceClass {
	if q.Class == protocol.SpaceWrite && q.Background {
		return protocol.SpaceCopy
	}
	return q.Class
}

// jobsOf returns the jobs, or other owners, for which a request asks for copies.
func jobsOf(q *protocol.Hold) []protocol.CID {
	owners := []protocol.CID{q.Job, q.For}
	for _, l := range q.Leases {
		owners = append(owners, l.Owner)
	}
	return owners
}

// WithRoom calls write, and if that finds no room, calls it again after evicting caches, and then the trash. The
// blocks of a write that fails must be unprotected when it returns, so that the eviction rolls it back.
func (s *Space) WithRoom(ctx context.Context, write func() error) error {
	return s.dropTrashFor(ctx, s.overCaches(ctx, write), write)
}

func (s *Space) overCaches(ctx context.Context, write func() error) error {
	_, before := s.store.Stats()
	err := write()
	if !errors.Is(err, storage.ErrFull) || !s.evict(ctx) {
		return err
	}
	if _, after := s.store.Stats(); after >= before { // only the write's own blocks were removed
		return err
	}
	err = write()
	if errors.Is(err, storage.ErrFull) {
		s.evict(ctx)
	}
	return err
}

// fetch stores the copies of a request if their class has room. They are protected until release.
func (s *Server) fetch(ctx context.Context, q *protocol.Hold) (release func(), err error) {
	if q.Class == protocol.SpaceStandby && slices.ContainsFunc(jobsOf(q), s.service.Shedder.hasShed) {
		return nil, errShed
	}
	err = s.service.Space.WithRoom(ctx, func() error {
		release, err = s.fetchOnce(ctx, q)
		return err
	})
	return release, err
}

func (s *Server) fetchOnce(ctx context.Context, q *protocol.Hold) (release func(), err error) {
	ctx = storage.WithClass(ctx, classOf(q))
	release = s.service.store.Guard(q.Roots) // a slow copy outlasts several collections
	err = s.service.StoreInline(ctx, q.Sent)
	if err == nil {
		err = s.service.fetchCopies(ctx, q.Roots, q.Blocks, s.service.cluster.Others(q.Sources), q.Background)
	}
	if err != nil {
		release()
		return nil, err
	}
	return release, nil
}

// fetchCopies stores DAGs and single blocks in the class of ctx. It fetches the roots first, which tell
// whether the rest fits.
func (s *Service) fetchCopies(ctx context.Context, roots, blocks []protocol.CID, sources []peer.ID, background bool) error {
	if err := s.exchange.FetchCopies(ctx, nil, roots, sources, background); err != nil {
		return err
	}
	if err := s.store.AdmitsCopies(ctx, roots); err != nil {
		return err
	}
	return s.exchange.FetchCopies(ctx, roots, blocks, sources, background)
}

// FetchCopy is like FetchDAG for a copy of some class. It checks for room before it fetches more than the
// root.
func (s *Service) FetchCopy(ctx context.Context, class protocol.SpaceClass, root protocol.CID, preferred ...peer.ID) error {
	defer s.Reads.begin(root)()
	ctx = storage.WithClass(ctx, class)
	if err := s.FetchBlocks(ctx, []protocol.CID{root}, preferred...); err != nil {
		return err
	}
	if err := s.store.AdmitsCopies(ctx, []protocol.CID{root}); err != nil {
		return err
	}
	return s.FetchDAG(ctx, root, preferred...)
}
