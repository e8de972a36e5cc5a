package entries

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// No replica can tell whether its own clock or a writer's is wrong, so it accepts a stamp from the
// future. That is safe, because a write that has seen a stamp takes a higher one. Such a stamp still
// wins over concurrent writes to a key, and earlier releases refuse it, so its writer corrects it
// where it can. Refusing such a stamp would hide acknowledged writes from a node whose clock is slow.

const (
	// maxStampAhead exceeds the error of any clock. It only keeps a member from using up the stamps.
	maxStampAhead = 100 * 365 * 24 * time.Hour
	// futureAfter is how far ahead a stamp must be to count as in the future. Earlier releases
	// refuse it from there on.
	futureAfter = time.Minute
	// maxClockGap is how far apart two clocks that agree may be. It is well below a lock's lease.
	maxClockGap = 10 * time.Second
)

// clocks is what this node has seen of wrong clocks: peers that report another time, and stamps from
// the future. It is safe for concurrent use.
//
// While scanned is set, no stamp in the store is higher than newest. That holds because the replica
// passes each stamp that it stores to stored.
type clocks struct {
	cfg   *Config
	store *storage.Entries

	wrongPeers sync.Map // the set of peers whose last answer had another time than this node's

	mu      sync.Mutex
	scanned bool // newest covers the entries of earlier runs too
	newest  protocol.Stamp
}

func (c *clocks) stored(s protocol.Stamp) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.At > c.newest.At {
		c.newest = s
	}
}

// note compares the time in a peer's answer with this node's.
func (c *clocks) note(id peer.ID, theirs time.Time) {
	if id != c.cfg.ID && !theirs.IsZero() && theirs.Sub(c.cfg.Clock()).Abs() > maxClockGap {
		c.wrongPeers.Store(id, nil)
	} else {
		c.wrongPeers.Delete(id)
	}
}

// NoteClock is called with the time in a peer's answer to an RPC of another package.
func (e *Entries) NoteClock(id peer.ID, theirs time.Time) { e.clocks.note(id, theirs) }

// ClocksDiffer reports whether a live node last answered with another time than this node's.
func (e *Entries) ClocksDiffer() bool { return e.clocks.differ() }

func (c *clocks) differ() (differ bool) {
	c.wrongPeers.Range(func(id, _ any) bool {
		differ = slices.Contains(c.cfg.Region.Alive(), id.(peer.ID))
		return !differ
	})
	return differ
}

// ahead returns how far a stamp is ahead of this node's time.
func (c *clocks) ahead(s protocol.Stamp) time.Duration {
	return time.UnixMicro(s.At).Sub(c.cfg.Clock())
}

func (c *clocks) inFuture(s protocol.Stamp) bool { return c.ahead(s) > futureAfter }

func (c *clocks) checkStamp(s protocol.Stamp) error { return CheckStamp(s, c.cfg.Clock()) }

// CheckStamp refuses a stamp that no wrong clock explains.
func CheckStamp(s protocol.Stamp, now time.Time) error {
	if at := time.UnixMicro(s.At); at.Sub(now) > maxStampAhead {
		return rpc.WithCause(api.RefusedBounds,
			fmt.Errorf("the entry is stamped in the future (%s): check the clock of the node that wrote it", at.Format(time.RFC3339)))
	}
	return nil
}

// eachFuture calls fn for each local name that is stamped in the future, until fn returns false.
// After the first call it reads the store only if there may be such a name.
func (c *clocks) eachFuture(fn func(protocol.Version) bool) error {
	c.mu.Lock()
	none := c.scanned && !c.inFuture(c.newest)
	if !none {
		c.scanned, c.newest = false, protocol.Stamp{} // a restamp may have lowered it
	}
	c.mu.Unlock()
	if none {
		return nil
	}
	for bucket, more := 0, true; bucket < protocol.EntryBuckets; bucket++ {
		err := c.store.Versions(bucket, protocol.EntryName{}, func(v protocol.Version) (bool, error) {
			c.stored(v.Stamp)
			more = !c.inFuture(v.Stamp) || fn(v)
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
	e.cfg.warn(e.clocks.eachFuture(func(v protocol.Version) bool {
		names, ahead = names+1, max(ahead, e.clocks.ahead(v.Stamp))
		return true
	}))
	return names, ahead
}

// restampOwn gives the current time to the entries that this node stamped in the future, provided
// that no other node has them. Otherwise the original would return, and undo the writes that were
// made in between. Every storing member must therefore answer, and agree on the time.
func (ae *antiEntropy) restampOwn(ctx context.Context, m membership) {
	if !m.known || len(ae.cfg.offline()) > 0 || ae.clocks.differ() {
		return
	}
	others := slices.DeleteFunc(slices.Clone(m.storing), func(id peer.ID) bool { return id == ae.cfg.ID })
	ae.cfg.warn(ae.clocks.eachFuture(func(v protocol.Version) bool {
		if v.Stamp.By != ae.cfg.ID || ae.local.hasMoved(v.Name.Space) {
			return true
		}
		theirs, _, err := ae.client.lookAt(ctx, v.Name, others)
		if err != nil || ae.clocks.differ() {
			return false
		}
		if len(theirs) > 0 && ae.clocks.inFuture(theirs[0].Entry.Stamp) {
			return false // a peer that has one of them is about to receive the rest
		}
		err = ae.restamp(v, theirs)
		ae.cfg.warn(err)
		return err == nil
	}))
}

// restamp replaces the local records of a name with one that has the same value and the current
// time. Like the original, it is ordered after the records of the other nodes.
func (ae *antiEntropy) restamp(v protocol.Version, theirs protocol.Records) error {
	k := &ae.local.buckets[v.Name.Bucket()]
	k.mu.Lock()
	defer k.mu.Unlock()
	records, err := ae.store.Records(v.Name)
	if err != nil {
		return err
	}
	busy := k.promises.Held(time.Now(), v.Name).At > v.Stamp.At // a write is building on the original
	replaced := len(records) == 0 || storage.VersionOf(records) != v
	if busy || replaced {
		return nil
	}
	entry := *records.Entry()
	entry.Stamp.At = ae.cfg.Clock().UnixMicro()
	entry.Tentative = false
	if len(theirs) > 0 {
		entry.Stamp.At = max(entry.Stamp.At, theirs[0].Entry.Stamp.At+1)
	}
	entry.Saw = slices.DeleteFunc(slices.Clone(entry.Saw), func(s protocol.Stamp) bool { return s.At >= entry.Stamp.At })
	if entry.Space == protocol.SpaceFiles {
		state := records.Entry().FileState() // an older format derives its dots from the stamps
		entry.Value, entry.File = nil, &state
	}
	signed, err := ae.verifier.sign(&entry)
	if err != nil {
		return err
	}
	if err := ae.store.Replace(v, storage.Merging{Signed: signed, Entry: &entry}); err != nil {
		return err
	}
	k.promises.Free(v.Name, v.Stamp)
	ae.local.changes.add(v.Name)
	return nil
}
