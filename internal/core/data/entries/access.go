package entries

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

const (
	// retryFor is how long an operation is retried while too few replicas respond. A busy node catches
	// up within that time.
	retryFor = 10 * time.Second
	// minAttempts is how often it is tried in any case. One attempt that waits for a silent replica uses
	// up retryFor, and a busy node's failure detector needs longer than that to replace the replica.
	minAttempts = 3
	// retryOfflineFor is the only limit while no replica is complete and some members are offline, when
	// waiting is unlikely to help.
	retryOfflineFor = 3 * time.Second
	retryEvery      = 200 * time.Millisecond
	// maxNamed bounds the nodes that an error names.
	maxNamed = 8
)

// Read returns the value of a name, or nil if it was never written. It fails with
// scheduler.ErrNotReached.
func (e *Entries) Read(ctx context.Context, name protocol.EntryName) (*protocol.Entry, error) {
	return e.access(ctx, name, nil, name.Space.IsNamespace())
}

// Change atomically replaces the value of a name with the result of change, which may be called
// more than once. It fails with the error of change, scheduler.ErrNotReached or
// scheduler.ErrNotSure.
func (e *Entries) Change(ctx context.Context, name protocol.EntryName, change scheduler.Change) (*protocol.Entry, error) {
	return e.write(ctx, name, change, name.Space.IsNamespace())
}

// Put writes a value regardless of the current one, so it needs no complete replica.
func (e *Entries) Put(ctx context.Context, name protocol.EntryName, value []byte) (*protocol.Entry, error) {
	return e.write(ctx, name, func(*protocol.Entry) (*protocol.Entry, error) { return &protocol.Entry{Value: value}, nil }, false)
}

func (e *Entries) write(ctx context.Context, name protocol.EntryName, change scheduler.Change, evidence bool) (*protocol.Entry, error) {
	if err := e.cfg.MayWrite(name.Space); err != nil {
		return nil, err
	}
	release, err := e.writing.Hold(ctx, name)
	if err != nil {
		return nil, err
	}
	defer release()
	return e.access(ctx, name, change, evidence)
}

func (e *Entries) access(ctx context.Context, name protocol.EntryName, change scheduler.Change, evidence bool) (entry *protocol.Entry, err error) {
	if err := e.awaitNews(ctx, name.Space); err != nil {
		return nil, err
	}
	select {
	case e.client.batcher.accesses <- struct{}{}:
		defer func() { <-e.client.batcher.accesses }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	err = e.retry(ctx, name.Space, func() (err error) {
		entry, err = e.accessOnce(ctx, name, change, evidence)
		return err
	})
	return entry, err
}

func (e *Entries) awaitNews(ctx context.Context, space protocol.Space) error {
	if space != protocol.SpaceFiles || e.cfg.AwaitNews == nil {
		return nil
	}
	return e.cfg.AwaitNews(ctx)
}

// retry repeats an operation for a while if it fails with scheduler.ErrNotReached, which means that
// it had no effect.
func (e *Entries) retry(ctx context.Context, space protocol.Space, try func() error) error {
	began := time.Now()
	for attempt := 1; ; attempt++ {
		if err := e.cfg.Over(); err != nil {
			return err
		}
		if e.local.hasMoved(space) {
			return errMoved
		}
		err := try()
		if !errors.Is(err, scheduler.ErrNotReached) {
			return err
		}
		offline := e.cfg.offline()
		waited := time.Since(began)
		needsOfflineNode := len(offline) > 0 && errors.Is(err, scheduler.ErrIncomplete)
		exhausted := waited > retryFor && attempt >= minAttempts
		if exhausted || needsOfflineNode && waited > retryOfflineFor {
			return e.nameOffline(err, offline)
		}
		if !lifetime.Sleep(ctx, retryEvery) {
			return ctx.Err()
		}
	}
}

// nameOffline adds to err the nodes that could supply the answer.
func (e *Entries) nameOffline(err error, offline []peer.ID) error {
	return e.nameNodes(err, "offline", offline)
}

// nameNodes adds some nodes to err, after a label.
func (e *Entries) nameNodes(err error, label string, ids []peer.ID) error {
	if len(ids) == 0 {
		return err
	}
	var names []string
	for _, id := range ids[:min(len(ids), maxNamed)] {
		names = append(names, e.cfg.Region.NameOf(id))
	}
	if more := len(ids) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return fmt.Errorf("%w (%s: %s)", err, label, strings.Join(names, ", "))
}

func (e *Entries) accessOnce(ctx context.Context, name protocol.EntryName, change scheduler.Change, evidence bool) (*protocol.Entry, error) {
	bucket := name.Bucket()
	isFixed, candidates := e.cfg.Fixed != nil && name.IsKeyedJob(), e.cfg.Live
	if isFixed {
		candidates = e.cfg.Fixed
	}
	ranked := scheduler.Keepers(bucket, candidates())
	a := scheduler.NewAccess(name, entryCopies, e.cfg.ID, ranked, change, e.verifier.sign, e.cfg.Clock, rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())))
	if isFixed {
		a.FixReplicas()
	} else {
		a.RequireStationary(e.cfg.Portables())
	}
	if evidence {
		a.RequireEvidence()
	}
	mayWrite := e.cfg.MayWrite(name.Space) == nil
	if !mayWrite {
		a.ReadOnly()
	}
	// Including a record that the replicas lack makes a read repair them, which needs the right to
	// write. A sole replica's reply is the local copy anyway.
	if name.Space.IsNamespace() && len(ranked) > 1 && mayWrite {
		complete := e.local.coverage.has(bucket)
		local, err := e.store.Records(name)
		if err != nil {
			return nil, err
		}
		a.Include(local, complete && e.local.coverage.has(bucket))
	}
	if err := e.cfg.Wire.DriveQueued(ctx, a, e.client.enqueue, e.client.sendUnbatched); err != nil {
		return nil, err
	}
	e.cfg.Skipped(a.Skipped())
	for _, free := range a.Free() {
		rpc.Tell(e.cfg.Wire, free.To, protocol.PromiseCall, &protocol.Promise{Name: free.Name, Ballot: free.Ballot, Over: true})
	}
	if record, wrote := a.Written(); wrote {
		e.forward(record, ranked)
	}
	entry, err := a.Result()
	if errors.Is(err, scheduler.ErrNotReached) || errors.Is(err, scheduler.ErrNotSure) {
		err = e.nameNodes(err, "waiting for", a.Unconfirmed())
	}
	return entry, err
}

// replicasOf returns the replicas of a bucket among members.
func replicasOf(bucket int, members []peer.ID) []peer.ID {
	ranked := scheduler.Keepers(bucket, members)
	return ranked[:min(entryCopies, len(ranked))]
}

// mirrorsOf returns the stationary members that mirror a bucket. There are none unless some nodes rank last.
func mirrorsOf(bucket int, members []peer.ID, portables scheduler.Portables) []peer.ID {
	if len(portables) == 0 {
		return nil
	}
	return replicasOf(bucket, portables.Stationary(members))
}
