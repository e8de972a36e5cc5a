package entries

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// listing merges what several nodes have of the entries under a prefix.
type listing struct {
	mu       sync.Mutex
	records  map[string]protocol.Records // by key, including tombstones
	answered map[peer.ID]listed
	listers  map[string][]peer.ID // the nodes that have listed each key
}

// listed says in which buckets a node's part of a listing may lack entries.
type listed struct{ young, incomplete []int }

// gather asks nodes for the entries that q selects.
func (c *client) gather(ctx context.Context, q protocol.List, ask []peer.ID) *listing {
	l := &listing{records: map[string]protocol.Records{}, answered: map[peer.ID]listed{}, listers: map[string][]peer.ID{}}
	fanout.Each(len(ask), ask, func(_ int, id peer.ID) {
		var gaps listed
		for q := q; ; {
			answer, err := askEntries(ctx, c, id, protocol.ListCall, &q, rpc.CallWait)
			if err != nil {
				return
			}
			gaps = listed{union(gaps.young, answer.Told.Buckets), union(gaps.incomplete, answer.Told.Incomplete)}
			last := l.add(id, q, answer.Told.Entries)
			if !answer.Told.More || last <= q.After {
				break
			}
			q.After = last
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.answered[id] = gaps
	})
	return l
}

func union[T cmp.Ordered](a, b []T) []T {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// add merges a page into the listing and returns its last key.
func (l *listing) add(from peer.ID, q protocol.List, signed []protocol.Signed) (last string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range signed {
		entry, err := protocol.ReadEntry(s)
		if err != nil || entry.Space != q.Space || !strings.HasPrefix(entry.Key, q.Prefix) {
			continue
		}
		last = max(last, entry.Key)
		l.listers[entry.Key] = append(l.listers[entry.Key], from)
		l.records[entry.Key] = l.records[entry.Key].Merge(protocol.Record{Signed: s, Entry: entry})
	}
	return last
}

// addTombstones completes a listing of live names. A node that has not listed a name may have deleted it, so each
// one that may hold the name is asked. If it does not respond, it no longer counts as having answered.
func (c *client) addTombstones(ctx context.Context, l *listing, q protocol.List, holders func(bucket int) []peer.ID) {
	unlisted := map[peer.ID][]protocol.EntryName{}
	byBucket := map[int][]peer.ID{}
	for _, key := range slices.Sorted(maps.Keys(l.records)) {
		name := protocol.EntryName{Space: q.Space, Key: key}
		if byBucket[name.Bucket()] == nil {
			byBucket[name.Bucket()] = holders(name.Bucket())
		}
		for _, id := range byBucket[name.Bucket()] {
			if _, answered := l.answered[id]; answered && !slices.Contains(l.listers[key], id) {
				unlisted[id] = append(unlisted[id], name)
			}
		}
	}
	fanout.Each(len(unlisted), slices.Collect(maps.Keys(unlisted)), func(_ int, id peer.ID) {
		err := c.lookUp(ctx, id, unlisted[id], func(page []protocol.Signed) error {
			l.add(id, q, page)
			return nil
		})
		if err != nil {
			l.mu.Lock()
			defer l.mu.Unlock()
			delete(l.answered, id)
		}
	})
}

// lookUp calls each with the pages of a node's records of names, which must be sorted.
func (c *client) lookUp(ctx context.Context, id peer.ID, names []protocol.EntryName, each func([]protocol.Signed) error) error {
	for len(names) > 0 {
		asked := names[:min(len(names), protocol.MaxEntries)]
		answer, err := askEntries(ctx, c, id, protocol.LookCall, &protocol.Look{Names: asked}, pageWait)
		if err != nil {
			return err
		}
		page := answer.Told.Entries
		if err := each(page); err != nil {
			return err
		}
		if !answer.Told.More || len(page) == 0 {
			names = names[len(asked):]
			continue
		}
		last, err := protocol.ReadEntry(page[len(page)-1])
		if err != nil {
			return err
		}
		at, found := slices.BinarySearchFunc(asked, last.EntryName, protocol.EntryName.Compare)
		if !found {
			return errors.New("the page ends with a name that was not requested")
		}
		names = names[at+1:]
	}
	return nil
}

func (l *listing) entries() map[string]*protocol.Entry {
	out := make(map[string]*protocol.Entry, len(l.records))
	for key, records := range l.records {
		out[key] = records.Entry()
	}
	return out
}

// errNoMirror reports that a listing may lack what was written while the portable replicas were away.
var errNoMirror = fmt.Errorf("%w: no stationary node responded", scheduler.ErrNotReached)

// covers returns an error unless a quorum of the shard's replicas has answered, one of its mirrors has if there
// are any, and some node that answered has a complete copy.
func (l *listing) covers(s shard, members, mirrors []peer.ID) error {
	replicas := replicasOf(s.bucket, members)
	all, old := 0, 0
	for _, id := range replicas {
		if gaps, answered := l.answered[id]; answered {
			all++
			if !slices.Contains(gaps.young, s.bucket) {
				old++
			}
		}
	}
	if len(replicas) == 0 || all < len(replicas) && old <= len(replicas)/2 {
		return fmt.Errorf("%w: %d of %d replicas responded", scheduler.ErrNotReached, all, len(replicas))
	}
	hasAnswered := func(id peer.ID) bool {
		_, answered := l.answered[id]
		return answered
	}
	if len(mirrors) > 0 && !slices.ContainsFunc(mirrors, hasAnswered) {
		return errNoMirror
	}
	for _, gaps := range l.answered {
		if !slices.Contains(gaps.incomplete, s.bucket) {
			return nil
		}
	}
	return scheduler.ErrIncomplete
}

// listAll runs a listing on this node and on the live members. That of a folder needs only its replicas and mirrors.
func (e *Entries) listAll(ctx context.Context, q protocol.List) (all map[string]*protocol.Entry, err error) {
	if err := e.awaitNews(ctx, q.Space); err != nil {
		return nil, err
	}
	shards := shardsOf(q)
	err = e.retry(ctx, q.Space, func() error {
		members, portables := e.cfg.Live(), e.cfg.Portables()
		ask := slices.Clone(members)
		if q.InFolder {
			bucket := shards[0].bucket
			ask = slices.Concat(replicasOf(bucket, members), mirrorsOf(bucket, members, portables))
		}
		if e.cfg.stores(e.cfg.ID) {
			ask = append(ask, e.cfg.ID)
		}
		slices.Sort(ask)
		ask = slices.Compact(ask)

		l := e.client.gather(ctx, q, ask)
		if q.Live {
			e.client.addTombstones(ctx, l, q, func(bucket int) []peer.ID {
				return union(possibleHolders(bucket, members), append(mirrorsOf(bucket, members, portables), e.cfg.ID))
			})
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		for _, s := range shards {
			mirrors := mirrorsOf(s.bucket, members, portables)
			err := l.covers(s, members, mirrors)
			if errors.Is(err, errNoMirror) {
				return e.nameNodes(err, "waiting for", mirrors)
			}
			if err != nil {
				return err
			}
		}
		all = l.entries()
		return nil
	})
	return all, err
}

// List returns the entries of a space whose keys begin with prefix, including tombstones, by key.
// Each is the value of its name at some moment during the call. It fails with
// scheduler.ErrNotReached.
func (e *Entries) List(ctx context.Context, space protocol.Space, prefix string) (map[string]*protocol.Entry, error) {
	return e.listAll(ctx, protocol.List{Space: space, Prefix: prefix})
}

// ListLive is like List, but may omit tombstones. Its cost does not grow with them.
func (e *Entries) ListLive(ctx context.Context, space protocol.Space, prefix string) (map[string]*protocol.Entry, error) {
	return e.listAll(ctx, protocol.List{Space: space, Prefix: prefix, Live: true})
}

// ListDir is like ListLive for the paths directly inside a directory, which must end in "/".
func (e *Entries) ListDir(ctx context.Context, path string) (map[string]*protocol.Entry, error) {
	return e.listAll(ctx, protocol.List{Space: protocol.SpaceFiles, Prefix: path, InFolder: true, Live: true})
}

// HoldsNamespace reports whether this node has a complete copy of the whole namespace.
func (e *Entries) HoldsNamespace() bool { return e.local.coverage.hasAll() }

// Survey returns the value of a name merged from every live node that may hold it, not only from a
// quorum of its replicas. It sees writes that a rejoining node has not yet passed on, so repairs use
// it to confirm what they are about to do. It fails with scheduler.ErrNotReached unless all respond.
func (e *Entries) Survey(ctx context.Context, name protocol.EntryName) (*protocol.Entry, error) {
	records, complete, err := e.client.lookAt(ctx, name, possibleHolders(name.Bucket(), e.cfg.Live()))
	if err != nil {
		return nil, err
	}
	if len(records) == 0 && !complete {
		return nil, e.nameOffline(scheduler.ErrIncomplete, e.cfg.offline())
	}
	return records.Entry(), nil
}

// possibleHolders returns the live members that may hold the names of a bucket.
func possibleHolders(bucket int, members []peer.ID) []peer.ID {
	nodes := scheduler.Keepers(bucket, members)
	if len(nodes) > SmallRegion {
		return nodes[:min(formerRanks, len(nodes))]
	}
	return nodes
}

// lookAt merges the records that nodes have of a name, and reports whether any has a complete copy of
// its bucket. It fails with scheduler.ErrNotReached unless all respond.
func (c *client) lookAt(ctx context.Context, name protocol.EntryName, nodes []peer.ID) (records protocol.Records, complete bool, err error) {
	replies, err := fanout.Map(ctx, len(nodes), nodes, func(ctx context.Context, id peer.ID) (scheduler.Reply, error) {
		return c.ask(ctx, scheduler.Ask{To: id, Question: scheduler.AskLook, Name: name})
	})
	if err != nil {
		return nil, false, fmt.Errorf("%w: %w", scheduler.ErrNotReached, err)
	}
	for _, r := range replies {
		complete = complete || len(r.Told.Incomplete) == 0
		for _, signed := range r.Told.Entries {
			if entry, err := protocol.ReadEntry(signed); err == nil && entry.EntryName == name {
				records = records.Merge(protocol.Record{Signed: signed, Entry: entry})
			}
		}
	}
	return records, complete, nil
}
