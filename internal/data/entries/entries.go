// Package entries keeps the mutable things of a region, which have names: keys and their
// values, paths of files, pins. Each is a signed entry on a few nodes.
//
// Enter it through [New]. [Entries.Handle] has the node answer those who read and write
// what it keeps (entries.go, watch.go), and [Entries.Run] compares that with the others who
// keep the same (heal.go). [Entries.Read], [Entries.Change], [Entries.List], [Entries.Folder]
// and [Entries.Follow] are for what others keep (access.go, follow.go).
//
// All methods may be called from any goroutine. Run is called once, and ends with its context.
package entries

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/net/wire"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

const (
	// entryCopies is how many nodes keep an entry.
	entryCopies = protocol.DefaultCopies
	// maxEntryAhead is how far a writer's clock may be ahead: what is stamped later
	// would win for as long over what is written after it.
	maxEntryAhead = time.Minute
	// entryPage bounds the bytes of entries that one answer holds.
	entryPage = protocol.MaxMessage / 2
)

// Mesh is what entries go by of who is a member. internal/net/mesh implements it.
type Mesh interface {
	Key() crypto.PrivKey
	Roles(p peer.ID) []string
	RolesAt(p peer.ID, at time.Time) []string
	// Vouch has a peer show the certificates of others.
	Vouch(ctx context.Context, by peer.ID, ids []peer.ID) error
	Changed() <-chan struct{}
}

// Config is what Entries are made of; nothing in it may be left out.
type Config struct {
	ID     peer.ID // of this node
	Boot   uint64  // of this start of it
	Mesh   Mesh
	Wire   *wire.Wire
	Store  *storage.Entries
	Logger *slog.Logger
	// Keepers are the live nodes that keep things for others.
	Keepers func() []peer.ID
	// Clock is the time to go by where it is absolute.
	Clock func() time.Time
	// Over fails once the node has ended, and MayWrite when it may write nothing of a space.
	Over     func() error
	MayWrite func(protocol.Space) error
	// Refused hears why something that a peer sent was not taken.
	Refused func(cause string)
	// Lost is told of an entry that another one replaced which had not seen it, whichever
	// came first, and Pinned of a pin that is new, changed or deleted.
	Lost, Pinned func(e *protocol.Entry)
}

// Entries are what this node keeps, and its part in keeping them.
type Entries struct {
	cfg     Config
	store   *storage.Entries
	buckets [protocol.EntryBuckets]keeper
	begun   time.Time
	writing named // one access of this node to a name at a time
	asking  asking
	proven  proven
	changes changes
	heal    healing
}

// keeper is this node's part in keeping a bucket.
type keeper struct {
	mu       sync.Mutex // orders promises and what is kept
	promises *scheduler.Promises
	// settled says that this node has, since it keeps the bucket, compared it with
	// all others that do or did.
	settled atomic.Bool
}

// New makes Entries. Nothing is asked or answered before Handle and Run.
func New(cfg Config) *Entries {
	e := &Entries{cfg: cfg, store: cfg.Store, begun: time.Now(), asking: newAsking(), proven: newProven()}
	for i := range e.buckets {
		e.buckets[i].promises = scheduler.NewPromises()
	}
	e.changes.wake = make(chan struct{})
	e.heal.soon, e.heal.asked = make(chan struct{}, 1), make(chan chan bool)
	return e
}

// young reports whether this node may lack entries of a bucket, or have forgotten what
// it promised.
func (e *Entries) young(bucket int) bool {
	if !e.buckets[bucket].settled.Load() {
		if !e.heal.wanted[bucket].Swap(true) {
			e.healSoon()
		}
		return true
	}
	return time.Since(e.begun) < scheduler.PromiseFor
}

var errTooManyWatches = errors.New("too many watch this node's entries already")

// look tells what is kept here under names, as many of them as an answer holds.
func (e *Entries) look(_ context.Context, _ peer.ID, l *protocol.Look) (*protocol.Told, error) {
	told := &protocol.Told{}
	size := 0
	for _, name := range l.Names {
		told.Young = told.Young || e.young(name.Bucket())
		signed, _, err := e.store.Get(name)
		switch {
		case errors.Is(err, storage.ErrNotFound):
			continue
		case err != nil:
			return nil, err
		}
		if size += len(signed.Body); size > entryPage {
			told.More = true
			break
		}
		told.Entries = append(told.Entries, signed)
	}
	return told, nil
}

// promise promises a ballot, or forgets that it did.
func (e *Entries) promise(_ context.Context, from peer.ID, p *protocol.Promise) (*protocol.Told, error) {
	if p.Ballot.By != from {
		return nil, errors.New("a ballot of somebody else: it is promised and freed for whom it names")
	}
	if err := e.inTime(p.Ballot); err != nil {
		return nil, err
	}
	bucket := p.Name.Bucket()
	k := &e.buckets[bucket]
	k.mu.Lock()
	defer k.mu.Unlock()
	if p.Over {
		k.promises.Free(p.Name, p.Ballot)
		return &protocol.Told{}, nil
	}
	told := &protocol.Told{Young: e.young(bucket)}
	var current protocol.Stamp
	signed, entry, err := e.store.Get(p.Name)
	switch {
	case err == nil:
		current = entry.Stamp
		told.Entries = []protocol.Signed{signed}
	case !errors.Is(err, storage.ErrNotFound):
		return nil, err
	}
	held := k.promises.Promise(time.Now(), p.Name, p.Ballot, current)
	if held.IsZero() {
		return nil, errors.New("too many entries are being written at once")
	}
	told.Promised = &held
	return told, nil
}

func (e *Entries) inTime(s protocol.Stamp) error {
	if at := time.UnixMicro(s.At); at.After(e.cfg.Clock().Add(maxEntryAhead)) {
		return wire.Because(wire.RefusedBounds, fmt.Errorf("an entry stamped %s, which is to come: look at the clock of the node that wrote it", at.Format(time.RFC3339)))
	}
	return nil
}

func (e *Entries) mayKeep() error {
	if !slices.Contains(e.cfg.Mesh.Roles(e.cfg.ID), protocol.RoleStore) {
		return errors.New("this node keeps nothing for others: it lacks the role store")
	}
	return nil
}

// keep keeps entries that were written, or that others keep.
func (e *Entries) keep(ctx context.Context, from peer.ID, k *protocol.Keep) (*protocol.Told, error) {
	if err := e.mayKeep(); err != nil {
		return nil, err
	}
	told := &protocol.Told{}
	opened, err := e.open(ctx, from, k.Entries)
	if err != nil {
		return nil, err
	}
	kept, err := e.mergeAll(opened, k.Accept)
	if err != nil {
		return nil, err
	}
	for i, m := range opened {
		one := e.keptAs(m.Entry, kept[i])
		told.Young = told.Young || one.Young
		if one.Promised != nil {
			told.Promised = one.Promised // there is one, where anybody asks for it
		}
	}
	return told, nil
}

// keptAs tells who wrote an entry whether it is kept here, or what forbids it.
func (e *Entries) keptAs(entry *protocol.Entry, kept bool) *protocol.Told {
	bucket := entry.Bucket()
	told, held := &protocol.Told{Young: e.young(bucket)}, entry.Stamp
	if !kept {
		held = e.buckets[bucket].held(entry.EntryName)
	}
	if !held.IsZero() {
		told.Promised = &held
	}
	return told
}

func (k *keeper) held(name protocol.EntryName) protocol.Stamp {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.promises.Held(time.Now(), name)
}

// open checks entries that a peer sent. Certificates that are not known here are asked of
// it: it has checked those entries too.
func (e *Entries) open(ctx context.Context, from peer.ID, signed []protocol.Signed) ([]storage.Merging, error) {
	var out []storage.Merging
	var strangers []peer.ID
	for _, s := range signed {
		entry, err := e.proven.open(s)
		if err != nil {
			return nil, wire.Because(wire.RefusedSignature, err)
		}
		if err := e.inTime(entry.Stamp); err != nil {
			return nil, err
		}
		if by := entry.Stamp.By; !e.mayWrite(entry) && !slices.Contains(strangers, by) {
			strangers = append(strangers, by)
		}
		out = append(out, storage.Merging{Signed: s, Entry: entry})
	}
	if len(strangers) > 0 && from != e.cfg.ID {
		if err := e.cfg.Mesh.Vouch(ctx, from, strangers); err != nil {
			return nil, err
		}
	}
	for _, m := range out {
		if !e.mayWrite(m.Entry) {
			return nil, wire.Because(wire.RefusedSigner, fmt.Errorf("an entry of %s, which is not known to be a member with the role %s", m.Entry.Stamp.By, m.Entry.Space.Writer()))
		}
	}
	return out, nil
}

// mayWrite reports whether the writer of an entry was a member that may.
func (e *Entries) mayWrite(entry *protocol.Entry) bool {
	return slices.Contains(e.cfg.Mesh.RolesAt(entry.Stamp.By, time.UnixMicro(entry.Stamp.At)), entry.Space.Writer())
}

// page tells what is kept here of a space, a page of it.
func (e *Entries) page(_ context.Context, _ peer.ID, l *protocol.List) (*protocol.Told, error) {
	told := &protocol.Told{}
	size := 0
	add := func(signed protocol.Signed, entry *protocol.Entry) (bool, error) {
		if size += len(signed.Body); size > entryPage || len(told.Entries) == protocol.MaxEntries {
			told.More = true
			return false, nil
		}
		told.Entries = append(told.Entries, signed)
		return true, nil
	}
	if l.InFolder {
		if bucket := (protocol.EntryName{Space: l.Space, Key: l.Prefix}).Bucket(); e.young(bucket) {
			told.Buckets = []int{bucket}
		}
		return told, e.store.ListFolder(l.Prefix, l.After, add)
	}
	for bucket := range protocol.EntryBuckets {
		if e.young(bucket) {
			told.Buckets = append(told.Buckets, bucket)
		}
	}
	return told, e.store.List(l.Space, l.Prefix, l.After, add)
}

// compare tells which buckets differ from what a peer has of them.
func (e *Entries) compare(_ context.Context, _ peer.ID, c *protocol.Compare) (*protocol.Told, error) {
	told := &protocol.Told{}
	for _, s := range c.Sums {
		if sum, _ := e.store.Sum(s.Bucket); sum != s.Sum {
			told.Buckets = append(told.Buckets, s.Bucket)
		}
	}
	return told, nil
}

// versions tells the stamps of what is kept here of a bucket, a page of them.
func (e *Entries) versions(_ context.Context, _ peer.ID, v *protocol.Versions) (*protocol.Told, error) {
	told := &protocol.Told{}
	return told, e.store.Versions(v.Bucket, v.After, func(is protocol.Version) (bool, error) {
		if len(told.Versions) == protocol.MaxVersions {
			told.More = true
			return false, nil
		}
		told.Versions = append(told.Versions, is)
		return true, nil
	})
}

// named has one holder of a name at a time.
type named struct {
	mu   sync.Mutex
	held map[protocol.EntryName]chan struct{} // closed when it is let go
}

// hold waits for a name.
func (l *named) hold(ctx context.Context, name protocol.EntryName) (release func(), err error) {
	for {
		l.mu.Lock()
		if l.held == nil {
			l.held = map[protocol.EntryName]chan struct{}{}
		}
		by, taken := l.held[name]
		if !taken {
			mine := make(chan struct{})
			l.held[name] = mine
			l.mu.Unlock()
			return func() {
				l.mu.Lock()
				delete(l.held, name)
				l.mu.Unlock()
				close(mine)
			}, nil
		}
		l.mu.Unlock()
		select {
		case <-by:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func sumOf(s protocol.Signed) protocol.Digest { return sha256.Sum256(s.Body) }

// Handle has this node answer the calls about entries.
func (e *Entries) Handle(w *wire.Wire) {
	wire.Handle(w, protocol.LookCall, telling(e.look))
	wire.Handle(w, protocol.PromiseCall, telling(e.promise))
	wire.Handle(w, protocol.KeepCall, telling(e.keep))
	wire.Handle(w, protocol.ListCall, telling(e.page))
	wire.Handle(w, protocol.CompareCall, telling(e.compare))
	wire.Handle(w, protocol.VersionsCall, telling(e.versions))
	wire.Handle(w, protocol.WatchCall, telling(e.watch))
	wire.Handle(w, protocol.SeveralCall, e.several)
}

// telling makes the answer to a call of what f tells.
func telling[Q protocol.Question](f func(context.Context, peer.ID, *Q) (*protocol.Told, error)) func(context.Context, peer.ID, *Q) (*protocol.EntryAnswer, error) {
	return func(ctx context.Context, from peer.ID, q *Q) (*protocol.EntryAnswer, error) {
		told, err := f(ctx, from, q)
		return &protocol.EntryAnswer{Told: told}, err
	}
}

// Count is how many entries are kept here.
func (e *Entries) Count() (n int) {
	for bucket := range e.buckets {
		_, in := e.store.Sum(bucket)
		n += in
	}
	return n
}
