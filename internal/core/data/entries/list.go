package entries

import (
	"context"
	"errors"
	"fmt"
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
}

// listed says in which buckets a node's part of a listing may lack entries.
type listed struct{ young, incomplete []int }

// gather asks nodes for the entries that q selects.
func (c *client) gather(ctx context.Context, q protocol.List, ask []peer.ID) *listing {
	l := &listing{records: map[string]protocol.Records{}, answered: map[peer.ID]listed{}}
	fanout.Each(len(ask), ask, func(_ int, id peer.ID) {
		var gaps listed
		for q := q; ; {
			answer, err := askEntries(ctx, c, id, protocol.ListCall, &q, rpc.CallWait)
			if err != nil {
				return
			}
			gaps = listed{union(gaps.young, answer.Told.Buckets), union(gaps.incomplete, answer.Told.Incomplete)}
			last := l.add(q, answer.Told.Entries)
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

func union(a, b []int) []int { return slices.Compact(slices.Sorted(slices.Values(append(a, b...)))) }

// add merges a page into the listing and returns its last key.
func (l *listing) add(q protocol.List, signed []protocol.Signed) (last string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range signed {
		entry, err := protocol.ReadEntry(s)
		if err != nil || entry.Space != q.Space || !strings.HasPrefix(entry.Key, q.Prefix) {
			continue
		}
		last = max(last, entry.Key)
		l.records[entry.Key] = l.records[entry.Key].Merge(protocol.Record{Signed: s, Entry: entry})
	}
	return last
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
	shards := shardsOf(q)
	err = e.retry(ctx, func() error {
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

// ListDir is like List for the paths directly inside a directory, which must end in "/".
func (e *Entries) ListDir(ctx context.Context, path string) (map[string]*protocol.Entry, error) {
	return e.listAll(ctx, protocol.List{Space: protocol.SpaceFiles, Prefix: path, InFolder: true})
}

// HoldsNamespace reports whether this node has a complete copy of the whole namespace.
func (e *Entries) HoldsNamespace() bool { return e.local.coverage.hasAll() }

// Survey returns the value of a name merged from every live node that may hold it, not only from a
// quorum of its replicas. It sees writes that a rejoining node has not yet passed on, so repairs use
// it to confirm what they are about to do. It fails with scheduler.ErrNotReached unless all respond.
func (e *Entries) Survey(ctx context.Context, name protocol.EntryName) (*protocol.Entry, error) {
	nodes := scheduler.Keepers(name.Bucket(), e.cfg.Live())
	if len(nodes) > SmallRegion {
		nodes = nodes[:min(formerRanks, len(nodes))]
	}
	records, complete, err := e.client.lookAt(ctx, name, nodes)
	if err != nil {
		return nil, err
	}
	if len(records) == 0 && !complete {
		return nil, e.nameOffline(scheduler.ErrIncomplete, e.cfg.offline())
	}
	return records.Entry(), nil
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
