package entries

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/net/wire"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

const (
	// healEvery is how often a node compares what it keeps with the others who do:
	// what was lost on the way is found so.
	healEvery = time.Minute
	// healAgain is when it tries again what did not work.
	healAgain = 2 * time.Second
	// healPause is how long it waits for more to change before it begins.
	healPause = 100 * time.Millisecond
	// handOverAfter is how long it keeps what others are to keep now, and do: a node
	// that is back soon has all of it still.
	handOverAfter = 30 * time.Second
	// forgetAfter is how long it is remembered that something was deleted, and what tasks
	// gave. A node that was away for longer may bring back what was deleted.
	forgetAfter = 30 * 24 * time.Hour
	// maxBucket bounds the entries of a bucket.
	maxBucket = 1 << 20
	// healTogether bounds the peers that are compared with at once.
	healTogether = 8
	// healRanks is how many of the first in the order of a bucket's keepers are asked by
	// who keeps it newly: those behind kept it before.
	healRanks = 2 * entryCopies
)

// healing is what a node knows of its part in keeping buckets. Only the goroutine of
// Run uses it, but for soon and wanted.
type healing struct {
	soon    chan struct{}
	asked   chan chan bool                     // for a round at once, and whether others have all of it
	wanted  [protocol.EntryBuckets]atomic.Bool // somebody asked for it here
	keeping *scheduler.Keeping
	out     map[int]time.Time // buckets that are here and others keep, since when
	swept   time.Time         // when old entries were last forgotten
}

func (e *Entries) healSoon() {
	select {
	case e.heal.soon <- struct{}{}:
	default:
	}
}

// Run keeps this node's buckets the same as the others who keep them, until ctx ends.
func (e *Entries) Run(ctx context.Context) {
	e.heal.keeping, e.heal.out = scheduler.NewKeeping(), map[int]time.Time{}
	timer := time.NewTimer(healEvery)
	defer timer.Stop()
	changed := e.cfg.Mesh.Changed()
	for {
		select {
		case <-ctx.Done():
			return
		case <-changed:
			changed = e.cfg.Mesh.Changed()
			e.review()
			e.healSoon()
			continue
		case done := <-e.heal.asked:
			next := e.round(ctx)
			timer.Reset(next)
			done <- next > healAgain
			continue
		case <-e.heal.soon:
		case <-timer.C:
		}
		select {
		case <-time.After(healPause):
		case <-ctx.Done():
			return
		}
		timer.Reset(e.round(ctx))
	}
}

// HandAll has others keep all that is kept here, since this node leaves.
func (e *Entries) HandAll(ctx context.Context) error {
	for {
		done := make(chan bool, 1)
		select {
		case e.heal.asked <- done:
		case <-ctx.Done():
			return ctx.Err()
		}
		select {
		case all := <-done:
			if all {
				return nil
			}
		case <-ctx.Done():
			return ctx.Err()
		}
		select {
		case <-time.After(healPause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// review notes which buckets this node does not keep any more.
func (e *Entries) review() {
	any := false
	for i := range e.buckets {
		any = any || e.buckets[i].settled.Load()
	}
	if !any {
		return
	}
	for bucket, ids := range e.heal.keeping.Of(e.cfg.Keepers(), entryCopies) {
		if !slices.Contains(ids, e.cfg.ID) {
			e.buckets[bucket].settled.Store(false)
		}
	}
}

// part is what a round has to do with one bucket.
type part struct {
	mine   bool // this node keeps it
	with   []peer.ID
	failed atomic.Bool
	differ atomic.Bool        // somebody lacked something that is here
	have   []protocol.Version // of a bucket that others keep: what was here when the round began
}

// round compares what is here with all who keep the same, and returns when the next one
// is due.
func (e *Entries) round(ctx context.Context) time.Duration {
	changed := e.cfg.Mesh.Changed()
	parts := e.parts()
	byPeer := map[peer.ID][]int{}
	for bucket, p := range parts {
		for _, id := range p.with {
			byPeer[id] = append(byPeer[id], bucket)
		}
	}
	var wg sync.WaitGroup
	places := make(chan struct{}, healTogether)
	for id, buckets := range byPeer {
		slices.Sort(buckets)
		places <- struct{}{}
		wg.Go(func() {
			defer func() { <-places }()
			e.healWith(ctx, id, buckets, parts)
		})
	}
	wg.Wait()
	select {
	case <-changed: // what was compared may be others' business by now
		return healAgain
	default:
	}
	return e.settle(time.Now(), parts)
}

// parts are the buckets that this node has something of, or is to have.
func (e *Entries) parts() map[int]*part {
	parts := map[int]*part{}
	if !e.busy() {
		return parts
	}
	for bucket, ids := range e.heal.keeping.Of(e.cfg.Keepers(), healRanks) {
		keepers := ids[:min(entryCopies, len(ids))]
		mine := slices.Contains(keepers, e.cfg.ID)
		_, count := e.store.Sum(bucket)
		settled := e.buckets[bucket].settled.Load()
		if count == 0 && (!mine || settled || !e.heal.wanted[bucket].Load()) {
			continue
		}
		p := &part{mine: mine, with: slices.Clone(keepers)}
		if mine && !settled {
			p.with = slices.Clone(ids)
		}
		p.with = slices.DeleteFunc(p.with, func(id peer.ID) bool { return id == e.cfg.ID })
		if !mine {
			p.failed.Store(e.store.Versions(bucket, protocol.EntryName{}, func(v protocol.Version) (bool, error) {
				p.have = append(p.have, v)
				return true, nil
			}) != nil)
		}
		parts[bucket] = p
	}
	return parts
}

// busy reports whether there is anything to compare: in a mesh without entries nobody
// works out who would keep some.
func (e *Entries) busy() bool {
	for bucket := range e.buckets {
		if _, count := e.store.Sum(bucket); count > 0 || e.heal.wanted[bucket].Load() {
			return true
		}
	}
	return false
}

// settle draws the conclusions of a round.
func (e *Entries) settle(now time.Time, parts map[int]*part) time.Duration {
	next := healEvery
	for bucket, p := range parts {
		switch {
		case p.failed.Load():
			next = min(next, healAgain)
		case p.mine:
			e.buckets[bucket].settled.Store(true)
			e.heal.wanted[bucket].Store(false)
			delete(e.heal.out, bucket)
			if p.differ.Load() { // whoever has promised somebody else a higher ballot does not take it yet
				next = min(next, healAgain)
			}
		case p.differ.Load() || len(p.with) == 0: // whether they have it now, the next round says
			next = min(next, healAgain)
		default:
			next = min(next, e.handOver(now, bucket, p))
		}
	}
	for bucket := range e.heal.out {
		if parts[bucket] == nil {
			delete(e.heal.out, bucket)
		}
	}
	if now.Sub(e.heal.swept) > time.Hour {
		e.heal.swept = now
		e.forget()
	}
	return next
}

// handOver drops what others keep, some time after they do.
func (e *Entries) handOver(now time.Time, bucket int, p *part) time.Duration {
	since, waits := e.heal.out[bucket]
	if !waits {
		e.heal.out[bucket] = now
		return handOverAfter
	}
	if left := handOverAfter - now.Sub(since); left > 0 {
		return max(left, healPause)
	}
	for _, v := range p.have {
		if err := e.store.Drop(v); err != nil {
			e.cfg.Logger.Warn("entry that others keep not dropped", "key", v.Name.Key, "error", err)
		}
	}
	return healEvery
}

// isPast reports whether an entry may be forgotten: it says that something is deleted, or
// what a task gave, and is old.
func (e *Entries) isPast(entry *protocol.Entry) bool {
	return (entry.Deleted || entry.Space == protocol.SpaceMemo) && entry.Stamp.At < e.cfg.Clock().Add(-forgetAfter).UnixMicro()
}

// forget drops what is past.
func (e *Entries) forget() {
	for _, space := range protocol.Spaces() {
		err := e.store.List(space, "", "", func(signed protocol.Signed, entry *protocol.Entry) (bool, error) {
			if !e.isPast(entry) {
				return true, nil
			}
			return true, e.store.Drop(protocol.Version{Name: entry.EntryName, Stamp: entry.Stamp, Sum: sumOf(signed)})
		})
		if err != nil {
			e.cfg.Logger.Warn("old entries not forgotten", "space", space, "error", err)
		}
	}
}

// healWith makes a peer's buckets and this node's the same.
func (e *Entries) healWith(ctx context.Context, id peer.ID, buckets []int, parts map[int]*part) {
	q := &protocol.Compare{}
	for _, bucket := range buckets {
		sum, _ := e.store.Sum(bucket)
		q.Sums = append(q.Sums, protocol.BucketSum{Bucket: bucket, Sum: sum})
	}
	answer, err := askEntries(ctx, e, id, protocol.CompareCall, q, wire.CallWait)
	if err != nil {
		for _, bucket := range buckets {
			parts[bucket].failed.Store(true)
		}
		return
	}
	for _, bucket := range buckets {
		if !slices.Contains(answer.Told.Buckets, bucket) {
			continue
		}
		if err := e.sync(ctx, id, bucket, parts[bucket]); err != nil {
			e.cfg.Logger.Debug("entries not compared", "bucket", bucket, "peer", id, "error", err)
			parts[bucket].failed.Store(true)
		}
	}
}

// sync makes one bucket the same at a peer and here: what this node has newer goes there,
// and what the peer has newer comes here, all of it if this node keeps the bucket.
func (e *Entries) sync(ctx context.Context, id peer.ID, bucket int, p *part) error {
	theirs, err := e.versionsOf(ctx, id, bucket)
	if err != nil {
		return err
	}
	var push []protocol.Version
	pull := map[protocol.EntryName]protocol.Version{}
	if p.mine {
		pull = theirs
	}
	err = e.store.Versions(bucket, protocol.EntryName{}, func(v protocol.Version) (bool, error) {
		is, there := theirs[v.Name]
		c := v.Stamp.Compare(is.Stamp)
		if !there || c > 0 || c == 0 && v.Sum != is.Sum {
			push = append(push, v)
		}
		switch {
		case there && (c > 0 || c == 0 && v.Sum == is.Sum):
			delete(pull, v.Name)
		case there:
			pull[v.Name] = is // keepers or not: what is here may have lost a conflict of which nobody else can tell
		}
		return true, nil
	})
	if err != nil {
		return err
	}
	if err := e.pull(ctx, id, pull); err != nil {
		return err
	}
	if len(push) > 0 {
		p.differ.Store(true)
	}
	return e.push(ctx, id, push)
}

func (e *Entries) versionsOf(ctx context.Context, id peer.ID, bucket int) (map[protocol.EntryName]protocol.Version, error) {
	out := map[protocol.EntryName]protocol.Version{}
	q := &protocol.Versions{Bucket: bucket}
	for {
		answer, err := askEntries(ctx, e, id, protocol.VersionsCall, q, wire.CallWait)
		if err != nil {
			return nil, err
		}
		list := answer.Told.Versions
		for _, v := range list {
			if v.Name.Bucket() != bucket {
				return nil, wire.Because(wire.RefusedBounds, fmt.Errorf("%s is not of bucket %d", v.Name.Key, bucket))
			}
			out[v.Name] = v
		}
		if !answer.Told.More || len(list) == 0 {
			return out, nil
		}
		if len(out) > maxBucket || list[len(list)-1].Name.Compare(q.After) <= 0 {
			return nil, wire.Because(wire.RefusedBounds, fmt.Errorf("bucket %d has no end", bucket))
		}
		q.After = list[len(list)-1].Name
	}
}

// pull fetches entries from a peer.
func (e *Entries) pull(ctx context.Context, id peer.ID, versions map[protocol.EntryName]protocol.Version) error {
	names := make([]protocol.EntryName, 0, len(versions))
	for name := range versions {
		names = append(names, name)
	}
	slices.SortFunc(names, protocol.EntryName.Compare)
	promised := false
	for len(names) > 0 {
		some := names[:min(len(names), protocol.MaxEntries)]
		answer, err := askEntries(ctx, e, id, protocol.LookCall, &protocol.Look{Names: some}, wire.CallWait)
		if err != nil {
			return err
		}
		var last protocol.EntryName
		var all []storage.Merging
		for _, signed := range answer.Told.Entries {
			entry, err := protocol.ReadEntry(signed)
			if err != nil {
				return err
			}
			all, last = append(all, storage.Merging{Signed: signed, Entry: entry}), entry.EntryName
		}
		kept, err := e.mergeAll(all, false)
		if err != nil {
			return err
		}
		promised = promised || slices.Contains(kept, false)
		got := len(some)
		if answer.Told.More { // as many as fit: it goes on behind the last
			at, found := slices.BinarySearchFunc(some, last, protocol.EntryName.Compare)
			if !found {
				return errors.New("a page that ends with what nobody asked for")
			}
			got = at + 1
		}
		names = names[got:]
	}
	if promised {
		return errors.New("somebody else is promised a higher ballot here")
	}
	return nil
}

// push sends entries to a peer.
func (e *Entries) push(ctx context.Context, id peer.ID, versions []protocol.Version) error {
	var batch []protocol.Signed
	size := 0
	send := func() error {
		if len(batch) == 0 {
			return nil
		}
		_, err := askEntries(ctx, e, id, protocol.KeepCall, &protocol.Keep{Entries: batch}, wire.CallWait)
		batch, size = nil, 0
		return err
	}
	for _, v := range versions {
		signed, _, err := e.store.Get(v.Name)
		switch {
		case errors.Is(err, storage.ErrNotFound):
			continue
		case err != nil:
			return err
		}
		if size += len(signed.Body); size > entryPage || len(batch) == protocol.MaxEntries {
			if err := send(); err != nil {
				return err
			}
			size = len(signed.Body)
		}
		batch = append(batch, signed)
	}
	return send()
}
