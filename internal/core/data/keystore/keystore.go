// Package keystore holds the names that have exactly one value in a region: keys, file locks, and the keys of jobs.
//
// Package voting makes the decisions. This one gives it a disk, a network and a clock. In a region that has been
// upgraded, it passes the operations to package entries until the first founding has moved the names (legacy.go).
//
// Create the service with [New], and call [Store.Run] once. All methods are safe for concurrent use.
package keystore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/entries"
	"github.com/meshnode/meshnode/internal/core/data/keystore/voting"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

const (
	// maxOperations bounds this node's concurrent reads and writes. Further ones wait.
	maxOperations = 256
	// announceDelay lets a series of moves end before the members hear of it.
	announceDelay = 50 * time.Millisecond
)

// Mesh is what a Store needs of package mesh besides the cluster.
type Mesh interface {
	MeshID() string
	NameOf(peer.ID) string
	HeardFrom(peer.ID) time.Time
}

// Config holds the dependencies of a Store. Every field is required.
type Config struct {
	Cluster *cluster.Cluster
	Mesh    Mesh
	Disk    storage.Keys
	Entries *entries.Entries
	// Upgraded means that an earlier release has used the store, and IsAlone that the mesh has no other member.
	Upgraded, IsAlone bool
	// UnsyncedFile receives the keys that this node wrote among its entries while the others were migrating.
	UnsyncedFile string
	// MayWrite fails if this node lacks the role to write to a space.
	MayWrite func(protocol.Space) error
	Group    *lifetime.Group
	Logger   *slog.Logger
}

// Store reads and writes the keys of a region, and is this node's part in keeping them.
type Store struct {
	cfg   Config
	voter *voting.Voter
	node  *voting.Node
	world *world

	operations chan struct{}                      // a semaphore
	writing    lifetime.Locks[protocol.EntryName] // a node runs one Change of a name at a time
	work       lifetime.Broadcast                 // wakes the upkeep and the announcer
	isRunning  atomic.Bool
}

// New loads the node's state, and registers its RPC. It starts nothing.
func New(cfg Config) (*Store, error) {
	s := &Store{cfg: cfg, operations: make(chan struct{}, maxOperations)}
	server := newServer(cfg)
	var err error
	s.voter, err = voting.OpenVoter(voting.VoterConfig{
		ID: cfg.Cluster.ID(), Boot: cfg.Cluster.Boot(), Scope: cfg.Mesh.MeshID() + "/" + cfg.Cluster.Region(),
		Disk: cfg.Disk, Legacy: cfg.Entries.Voted(), Upgraded: cfg.Upgraded, Wake: s.work.Notify, Changed: server.changed.Notify,
		IsAlone: cfg.IsAlone,
	})
	if moved, ok := errors.AsType[*voting.MovedError](err); ok {
		_, region, _ := strings.Cut(moved.Scope, "/")
		return nil, fmt.Errorf("%w: this node holds the keys of the region %[2]s, and would lose them in another; start it with "+
			"--region %[2]s, and stop it while another storing node is online there", api.ErrInput, region)
	}
	if err != nil {
		return nil, err
	}
	cfg.Entries.Voted().LeaveWhen(s.HasLeftEntries)
	server.start(s.voter)
	s.world = newWorld(cfg.Cluster, newSender(cfg, s.voter, &s.work))
	s.node = voting.NewNode(s.voter, s.world)
	return s, nil
}

// Run keeps the voters in order until ctx is canceled.
func (s *Store) Run(ctx context.Context) {
	// A node that is alone founds its region before any other can join. The others must know who is online.
	if members := s.world.View().Members; len(members) > 1 && !lifetime.Await(ctx, s.cfg.Cluster.Ready()) {
		return
	}
	s.isRunning.Store(true)
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { s.clearEntries(ctx) })
	wg.Go(func() {
		s.repeat(ctx, func() time.Duration {
			lifetime.Sleep(ctx, announceDelay)
			return s.node.Announce(ctx)
		})
	})

	sweepAt, logged := time.Now().Add(voting.SweepEvery), s.voter.Known()
	s.repeat(ctx, func() time.Duration {
		if !time.Now().Before(sweepAt) {
			if err := s.node.Sweep(); err != nil {
				s.cfg.Logger.Warn("failed to drop expired keys", "error", err)
			}
			sweepAt = time.Now().Add(voting.SweepEvery)
		}
		wait, err := s.node.Upkeep(ctx)
		if err != nil {
			s.cfg.Logger.Debug("failed to keep the voters in order", "error", err)
		}
		logged = s.logEpoch(logged)
		return min(wait, time.Until(sweepAt))
	})
}

// repeat calls step again after the time that it returns, or as soon as there may be work.
func (s *Store) repeat(ctx context.Context, step func() time.Duration) {
	timer := time.NewTimer(voting.Idle)
	defer timer.Stop()
	for ctx.Err() == nil {
		work, changed := s.work.Next(), s.cfg.Cluster.Changed()
		timer.Reset(step())
		select {
		case <-ctx.Done():
		case <-timer.C:
		case <-work:
		case <-changed:
		}
	}
}

// logEpoch logs the newest epoch unless it is the given one, and returns it.
func (s *Store) logEpoch(logged *voting.Config) *voting.Config {
	c := s.voter.Known()
	if c == logged {
		return c
	}
	s.cfg.Logger.Debug("the keys have new voters", "voters", s.names(c.Nodes()), "step", c.Epoch.Step)
	if logged != nil && c.Epoch.Generation != logged.Epoch.Generation && c.Recovered != 0 {
		s.cfg.Logger.Warn("the voters were lost, so the keys continue from the newest copy that is left",
			"last_write", time.UnixMicro(c.Recovered).UTC())
	}
	return c
}

// Read returns the entry of a name, which may be a tombstone or nil. It fails with api.ErrUnreachable.
func (s *Store) Read(ctx context.Context, name protocol.EntryName) (*protocol.Entry, error) {
	return operate(ctx, s,
		func(ctx context.Context) (*protocol.Entry, error) { return s.node.Read(ctx, name) },
		func() (*protocol.Entry, error) { return s.cfg.Entries.Read(ctx, name) })
}

// Change atomically replaces the entry of a name with the result of change, which may be called more than once. It
// fails with the error of change, api.ErrUnreachable, api.ErrMaybe and storage.ErrFull.
func (s *Store) Change(ctx context.Context, name protocol.EntryName, change scheduler.Change) (*protocol.Entry, error) {
	return s.write(ctx, name, change, func() (*protocol.Entry, error) { return s.cfg.Entries.Change(ctx, name, change) })
}

// Put writes a value regardless of the current one. It fails like Change.
func (s *Store) Put(ctx context.Context, name protocol.EntryName, value []byte) (*protocol.Entry, error) {
	change := func(*protocol.Entry) (*protocol.Entry, error) { return &protocol.Entry{Value: value}, nil }
	return s.write(ctx, name, change, func() (*protocol.Entry, error) { return s.cfg.Entries.Put(ctx, name, value) })
}

func (s *Store) write(
	ctx context.Context, name protocol.EntryName, change scheduler.Change, legacy func() (*protocol.Entry, error),
) (*protocol.Entry, error) {
	if err := s.cfg.MayWrite(name.Space); err != nil {
		return nil, err
	}
	release, err := s.writing.Hold(ctx, name)
	if err != nil {
		return nil, err
	}
	defer release()
	voted := func(ctx context.Context) (*protocol.Entry, error) { return s.node.Change(ctx, name, change) }
	return operate(ctx, s, voted, legacy)
}

// List returns the keys that begin with a prefix, in order and without tombstones. Each entry was current at some moment
// during the call. It fails with api.ErrUnreachable.
func (s *Store) List(ctx context.Context, prefix string) ([]*protocol.Entry, error) {
	return operate(ctx, s,
		func(ctx context.Context) ([]*protocol.Entry, error) { return s.node.List(ctx, valueName(prefix)) },
		func() ([]*protocol.Entry, error) { return s.listEntries(ctx, prefix) })
}

func valueName(key string) protocol.EntryName {
	return protocol.EntryName{Space: protocol.SpaceValues, Key: key}
}

// operate runs an operation on the voters, or its legacy form while the region has none.
func operate[T any](
	ctx context.Context, s *Store, voted func(context.Context) (T, error), legacy func() (T, error),
) (result T, err error) {
	if err := s.cfg.Group.Err(); err != nil {
		return result, err
	}
	select {
	case s.operations <- struct{}{}:
		defer func() { <-s.operations }()
	case <-ctx.Done():
		return result, ctx.Err()
	}
	ctx, end := s.whileRunning(ctx)
	defer end()

	result, err = voted(ctx)
	if !errors.Is(err, voting.ErrLegacy) {
		return result, s.explain(err)
	}
	result, err = legacy()
	if !errors.Is(err, protocol.ErrNoQuorum) || !s.findVoters(ctx) {
		return result, err
	}
	result, err = voted(ctx)
	return result, s.explain(err)
}

// whileRunning returns a context that also ends when the node stops.
func (s *Store) whileRunning(ctx context.Context) (_ context.Context, end func()) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(s.cfg.Group.Context(), cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// Count returns the number of keys in this node's copy, if that is current.
func (s *Store) Count() (int, error) {
	if !s.voter.Standing().Holds() {
		return 0, nil
	}
	return CountLive(s.cfg.Disk)
}

// CountLive returns the number of keys and locks in a store that are not deleted.
func CountLive(disk storage.Keys) (count int, err error) {
	err = disk.Scan(protocol.EntryName{}, func(row protocol.Row) bool {
		if entry, err := row.Entry(); err == nil && !entry.Deleted {
			count++
		}
		return true
	})
	return count, err
}

// ForgetMesh drops the keys of a mesh that the node has abandoned.
func ForgetMesh(disk storage.Keys) error {
	state, err := disk.State()
	if err != nil || state == nil {
		return err
	}
	return voting.DropRows(disk, state)
}
