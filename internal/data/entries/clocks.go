package entries

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// No replica can tell whether its own clock or a writer's is wrong, so it accepts a stamp from the
// future. That is safe, because a write that has seen a stamp takes a higher one. Such a stamp still
// wins over concurrent writes to a key, and earlier releases refuse it, so its writer corrects it
// where it can.

const (
	// maxStampAhead exceeds the error of any clock. It only keeps a member from using up the stamps.
	maxStampAhead = 100 * 365 * 24 * time.Hour
	// futureAfter is how far ahead a stamp must be to count as in the future. Earlier releases
	// refuse it from there on.
	futureAfter = time.Minute
	// maxClockGap is how far apart two clocks that agree may be. It is well below a lock's lease.
	maxClockGap = 10 * time.Second
)

// clocks is what this node has seen of wrong clocks.
type clocks struct {
	differ sync.Map // the set of peers whose last answer had another time than this node's

	mu      sync.Mutex
	scanned bool           // newest covers the entries of earlier runs too
	newest  protocol.Stamp // no stored stamp is higher
}

func (c *clocks) stored(s protocol.Stamp) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.At > c.newest.At {
		c.newest = s
	}
}

// noteClock compares the time in a peer's answer with this node's.
func (e *Entries) noteClock(id peer.ID, theirs time.Time) {
	if id != e.cfg.ID && !theirs.IsZero() && theirs.Sub(e.cfg.Clock()).Abs() > maxClockGap {
		e.clocks.differ.Store(id, nil)
	} else {
		e.clocks.differ.Delete(id)
	}
}

// ClocksDiffer reports whether a live node last answered with another time than this node's.
func (e *Entries) ClocksDiffer() (differ bool) {
	e.clocks.differ.Range(func(id, _ any) bool {
		differ = slices.Contains(e.cfg.Region.Alive(), id.(peer.ID))
		return !differ
	})
	return differ
}

// ahead returns how far a stamp is ahead of this node's time.
func (e *Entries) ahead(s protocol.Stamp) time.Duration {
	return time.UnixMicro(s.At).Sub(e.cfg.Clock())
}

func (e *Entries) inFuture(s protocol.Stamp) bool { return e.ahead(s) > futureAfter }

// eachFuture calls fn for each local name that is stamped in the future, until fn returns false.
// After the first call it reads the store only if there may be such a name.
func (e *Entries) eachFuture(fn func(protocol.Version) bool) error {
	c := &e.clocks
	c.mu.Lock()
	none := c.scanned && !e.inFuture(c.newest)
	if !none {
		c.scanned, c.newest = false, protocol.Stamp{} // a restamp may have lowered it
	}
	c.mu.Unlock()
	if none {
		return nil
	}
	for bucket, more := 0, true; bucket < protocol.EntryBuckets; bucket++ {
		err := e.store.Versions(bucket, protocol.EntryName{}, func(v protocol.Version) (bool, error) {
			c.stored(v.Stamp)
			more = !e.inFuture(v.Stamp) || fn(v)
			return more, nil
		})
		if err != nil || !more {
			return err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.scanned = true
	return nil
}

// Future returns the number of local names that are stamped in the future, and how far the latest
// is ahead.
func (e *Entries) Future() (names int, ahead time.Duration) {
	e.warn(e.eachFuture(func(v protocol.Version) bool {
		names, ahead = names+1, max(ahead, e.ahead(v.Stamp))
		return true
	}))
	return names, ahead
}

// restampOwn gives the current time to the entries that this node stamped in the future, provided
// that no other node has them. Otherwise the original would return, and undo the writes that were
// made in between. Every storing member must therefore answer, and agree on the time.
func (e *Entries) restampOwn(ctx context.Context, m membership) {
	if !m.known || len(e.Offline()) > 0 || e.ClocksDiffer() {
		return
	}
	others := slices.DeleteFunc(slices.Clone(m.storing), func(id peer.ID) bool { return id == e.cfg.ID })
	e.warn(e.eachFuture(func(v protocol.Version) bool {
		if v.Stamp.By != e.cfg.ID {
			return true
		}
		theirs, _, err := e.lookAt(ctx, v.Name, others)
		if err != nil || e.ClocksDiffer() {
			return false
		}
		if len(theirs) > 0 && e.inFuture(theirs[0].Entry.Stamp) {
			return false // a peer that has one of them is about to receive the rest
		}
		err = e.restamp(v, theirs)
		e.warn(err)
		return err == nil
	}))
}

// restamp replaces the local records of a name with one that has the same value and the current
// time. Like the original, it is ordered after the records of the other nodes.
func (e *Entries) restamp(v protocol.Version, theirs protocol.Records) error {
	k := &e.buckets[v.Name.Bucket()]
	k.mu.Lock()
	defer k.mu.Unlock()
	records, err := e.store.Records(v.Name)
	if err != nil {
		return err
	}
	busy := k.promises.Held(time.Now(), v.Name).At > v.Stamp.At // a write is building on the original
	replaced := len(records) == 0 || storage.VersionOf(records) != v
	if busy || replaced {
		return nil
	}
	entry := *records.Entry()
	entry.Stamp.At = e.cfg.Clock().UnixMicro()
	entry.Tentative = false
	if len(theirs) > 0 {
		entry.Stamp.At = max(entry.Stamp.At, theirs[0].Entry.Stamp.At+1)
	}
	entry.Saw = slices.DeleteFunc(slices.Clone(entry.Saw), func(s protocol.Stamp) bool { return s.At >= entry.Stamp.At })
	if entry.Space == protocol.SpaceFiles {
		state := records.Entry().FileState() // an older format derives its dots from the stamps
		entry.Value, entry.File = nil, &state
	}
	signed, err := e.sign(&entry)
	if err != nil {
		return err
	}
	if err := e.store.Replace(v, storage.Merging{Signed: signed, Entry: &entry}); err != nil {
		return err
	}
	k.promises.Free(v.Name, v.Stamp)
	e.changes.add(v.Name)
	return nil
}
