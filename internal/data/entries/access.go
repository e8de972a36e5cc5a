package entries

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/net/wire"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
)

// Read returns the entry that counts under a name, nil for nothing.
func (e *Entries) Read(ctx context.Context, name protocol.EntryName) (*protocol.Entry, error) {
	return e.access(ctx, name, nil)
}

// Change makes of what is under a name, nil for nothing, what it shall be.
func (e *Entries) Change(ctx context.Context, name protocol.EntryName, change scheduler.Change) (*protocol.Entry, error) {
	if err := e.cfg.MayWrite(name.Space); err != nil {
		return nil, err
	}
	release, err := e.writing.hold(ctx, name)
	if err != nil {
		return nil, err
	}
	defer release()
	return e.access(ctx, name, change)
}

// access reads or changes an entry. Where too few nodes answer nothing has been changed, and
// it is tried again for a while.
func (e *Entries) access(ctx context.Context, name protocol.EntryName, change scheduler.Change) (*protocol.Entry, error) {
	select {
	case e.asking.accesses <- struct{}{}:
		defer func() { <-e.asking.accesses }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	for began := time.Now(); ; {
		if err := e.cfg.Over(); err != nil {
			return nil, err
		}
		entry, err := e.accessOnce(ctx, name, change)
		if !errors.Is(err, scheduler.ErrNotReached) || time.Since(began) > reachFor {
			return entry, err
		}
		select {
		case <-time.After(reachAgain):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (e *Entries) accessOnce(ctx context.Context, name protocol.EntryName, change scheduler.Change) (*protocol.Entry, error) {
	sign := func(entry *protocol.Entry) (protocol.Signed, error) {
		signed, err := protocol.SignEntry(entry, e.cfg.Mesh.Key())
		if err == nil {
			e.proven.note(signed)
		}
		return signed, err
	}
	ranked := scheduler.Keepers(name.Bucket(), e.cfg.Keepers())
	a := scheduler.NewAccess(name, entryCopies, e.cfg.ID, ranked, change, sign, e.cfg.Clock, rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())))
	if err := e.cfg.Wire.Pursue(ctx, a, e.ask); err != nil {
		return nil, err
	}
	for _, free := range a.Free() {
		wire.Tell(e.cfg.Wire, free.To, protocol.PromiseCall, &protocol.Promise{Name: free.Name, Ballot: free.Ballot, Over: true})
	}
	return a.Result()
}

// askAlone puts a question of an access to a node by itself.
func (e *Entries) askAlone(ctx context.Context, a scheduler.Ask) (scheduler.Reply, error) {
	select {
	case e.asking.alone <- struct{}{}:
		defer func() { <-e.asking.alone }()
	case <-ctx.Done():
		return scheduler.Reply{}, ctx.Err()
	}
	var answer *protocol.EntryAnswer
	var err error
	switch a.Question {
	case scheduler.AskLook:
		answer, err = askEntries(ctx, e, a.To, protocol.LookCall, &protocol.Look{Names: []protocol.EntryName{a.Name}}, wire.CallWait)
	case scheduler.AskPromise:
		answer, err = askEntries(ctx, e, a.To, protocol.PromiseCall, &protocol.Promise{Name: a.Name, Ballot: a.Ballot}, wire.CallWait)
	default:
		q := &protocol.Keep{Entries: []protocol.Signed{a.Entry}, Accept: a.Question == scheduler.AskAccept}
		answer, err = askEntries(ctx, e, a.To, protocol.KeepCall, q, wire.CallWait)
	}
	if err == nil && a.Question == scheduler.AskCopy && (answer.Told.Promised == nil || *answer.Told.Promised != a.Ballot) {
		err = wire.RemoteError("it has promised otherwise")
	}
	r := wire.ReplyOf(answer)
	if answer != nil {
		r.Told = answer.Told
	}
	return r, err
}

// askEntries calls a node about entries, and checks those that it tells.
func askEntries[Q protocol.Question](ctx context.Context, e *Entries, to peer.ID, c protocol.Call[Q, protocol.EntryAnswer], q *Q, wait time.Duration) (*protocol.EntryAnswer, error) {
	answer, err := wire.Ask(ctx, e.cfg.Wire, to, c, q, wait)
	if err != nil {
		return answer, err // which may say why
	}
	if err := e.checkTold(ctx, to, answer.Told); err != nil {
		return nil, err
	}
	return answer, nil
}

// checkTold checks what a node tells of entries.
func (e *Entries) checkTold(ctx context.Context, by peer.ID, told *protocol.Told) error {
	if told == nil {
		return errors.New("an answer without what was asked for")
	}
	if by == e.cfg.ID {
		return nil
	}
	_, err := e.open(ctx, by, told.Entries)
	if err != nil {
		e.cfg.Refused(wire.CauseOf(err))
	}
	return err
}

// listing is what several nodes have of the entries under a prefix.
type listing struct {
	mu       sync.Mutex
	entries  map[string]*protocol.Entry // that count, deletions too
	answered map[peer.ID][]int          // who, and of which buckets it may lack some
}

// gather asks nodes for the entries under a prefix.
func (e *Entries) gather(ctx context.Context, q protocol.List, ask []peer.ID) *listing {
	l := &listing{entries: map[string]*protocol.Entry{}, answered: map[peer.ID][]int{}}
	var wg sync.WaitGroup
	for _, id := range ask {
		wg.Go(func() {
			for q := q; ; {
				answer, err := askEntries(ctx, e, id, protocol.ListCall, &q, wire.CallWait)
				if err != nil {
					return
				}
				last := l.add(q, answer.Told.Entries)
				if !answer.Told.More || last <= q.After {
					l.mu.Lock()
					l.answered[id] = answer.Told.Buckets
					l.mu.Unlock()
					return
				}
				q.After = last
			}
		})
	}
	wg.Wait()
	return l
}

// add notes entries and returns the last of their keys.
func (l *listing) add(q protocol.List, signed []protocol.Signed) (last string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range signed {
		entry, err := protocol.ReadEntry(s)
		if err != nil || entry.Space != q.Space || !strings.HasPrefix(entry.Key, q.Prefix) {
			continue
		}
		last = max(last, entry.Key)
		if is := l.entries[entry.Key]; is == nil || is.Stamp.Compare(entry.Stamp) < 0 {
			l.entries[entry.Key] = entry
		}
	}
	return last
}

// keepersOf are the members that keep a bucket's entries.
func keepersOf(bucket int, members []peer.ID) []peer.ID {
	ranked := scheduler.Keepers(bucket, members)
	return ranked[:min(entryCopies, len(ranked))]
}

// has reports whether most of those who keep a bucket have answered, or all, where some
// of them may lack entries.
func (l *listing) has(bucket int, members []peer.ID) bool {
	keepers := keepersOf(bucket, members)
	all, old := 0, 0
	for _, id := range keepers {
		young, answered := l.answered[id]
		if answered {
			all++
			if !slices.Contains(young, bucket) {
				old++
			}
		}
	}
	return len(keepers) > 0 && (all == len(keepers) || old > len(keepers)/2)
}

// What too few answer is asked for again: who has just died is missed soon, and somebody
// else keeps what it kept; who is busy answers later.
const (
	reachFor   = 10 * time.Second
	reachAgain = 200 * time.Millisecond
)

// listed asks for a list until enough have answered, or time is up.
func (e *Entries) listed(ctx context.Context, q protocol.List, ask func(members []peer.ID) []peer.ID, enough func(l *listing, members []peer.ID) bool) (map[string]*protocol.Entry, error) {
	for began := time.Now(); ; {
		if err := e.cfg.Over(); err != nil {
			return nil, err
		}
		members := e.cfg.Keepers()
		asked := ask(members)
		l := e.gather(ctx, q, asked)
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case enough(l, members):
			return l.entries, nil
		case time.Since(began) > reachFor:
			return nil, fmt.Errorf("%w: %d of %d nodes did not answer", scheduler.ErrNotReached, len(asked)-len(l.answered), len(asked))
		}
		select {
		case <-time.After(reachAgain):
		case <-ctx.Done():
		}
	}
}

// List returns the entries of a space whose keys begin with a prefix, by key,
// deletions too. Each is what was there at some moment of the call. It fails with
// scheduler.ErrNotReached.
func (e *Entries) List(ctx context.Context, space protocol.Space, prefix string) (map[string]*protocol.Entry, error) {
	all := func(members []peer.ID) []peer.ID { return members }
	return e.listed(ctx, protocol.List{Space: space, Prefix: prefix}, all, func(l *listing, members []peer.ID) bool {
		for bucket := range protocol.EntryBuckets {
			if !l.has(bucket, members) {
				return false
			}
		}
		return true
	})
}

// Folder returns the entries of the paths in a folder, which ends in "/", by path. It
// fails with scheduler.ErrNotReached.
func (e *Entries) Folder(ctx context.Context, path string) (map[string]*protocol.Entry, error) {
	bucket := protocol.EntryName{Space: protocol.SpaceFiles, Key: path}.Bucket()
	keepers := func(members []peer.ID) []peer.ID { return keepersOf(bucket, members) }
	q := protocol.List{Space: protocol.SpaceFiles, Prefix: path, InFolder: true}
	return e.listed(ctx, q, keepers, func(l *listing, members []peer.ID) bool { return l.has(bucket, members) })
}
