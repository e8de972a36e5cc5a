// Package catalog describes the jobs on a node's disk, so that neither a waiting nor an ended job has to be loaded.
//
// Each such job has a [Row], and an ended one also a summary and a history. Rows are stored twice: by the job's start, for
// lists, and by its bucket, for expiry and for comparisons with other nodes. Memory holds only counts, and a digest for
// each bucket and peer.
//
// Invariant: a job with records on disk has a row that is current, or is marked as changed; see package ledger. A job
// that is loaded may have an outdated row of the open phase, or none.
//
// All methods are safe for concurrent use.
package catalog

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/core/job/ledger"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// Prefixes of the keys of ended jobs. The job's ID follows.
const (
	summaryPrefix = "ended/"
	historyPrefix = "history/"
)

// Catalog is the catalog in one store.
type Catalog struct {
	store   *storage.Store
	ledgers *ledger.Store

	mu      sync.Mutex // held while rows are written, so that the fields below match the disk
	phases  map[protocol.Phases]int
	buckets map[protocol.JobBucket]*bucket // those with rows
	members Members
	changes uint64
}

// bucket is what memory holds of the rows in a bucket.
type bucket struct {
	rows    int
	soonest time.Time // no job expires before then
	sums    *Sums     // nil until they are needed with the current members
}

// Open reads a catalog. It creates the rows first if an earlier release has written the store.
func Open(store *storage.Store, ledgers *ledger.Store, isLocal func(region string) bool) (*Catalog, error) {
	c := &Catalog{store: store, ledgers: ledgers, phases: map[protocol.Phases]int{}, buckets: map[protocol.JobBucket]*bucket{}}
	if err := c.Each(func(r *Row) error { c.count(r, 1); return nil }); err != nil {
		return nil, err
	}
	if err := c.migrate(isLocal); err != nil {
		return nil, fmt.Errorf("cataloging the jobs of an earlier release: %w", err)
	}
	return c, nil
}

// count adds a row to the counts and sums, or with n = -1 takes it out.
func (c *Catalog) count(r *Row, n int) {
	c.changes++
	c.phases[r.Phase] += n

	b := c.buckets[r.Bucket()]
	if b == nil {
		b = &bucket{soonest: r.KeepUntil}
		c.buckets[r.Bucket()] = b
	}
	b.rows += n
	if r.KeepUntil.Before(b.soonest) {
		b.soonest = r.KeepUntil
	}
	if b.sums != nil {
		b.sums.count(&c.members, r, n)
	}
	if b.rows == 0 {
		delete(c.buckets, r.Bucket())
	}
}

// Entry is all that the catalog stores of a job.
type Entry struct {
	Row
	Summary *ledger.Summary // nil while the job is open
	History []protocol.Event
}

// EntryOf returns the entry of an ended job. The caller adds what the summary does not tell.
func EntryOf(s *ledger.Summary) Entry {
	r := Row{JobBrief: s.State.Brief(), KeepUntil: s.KeepUntil, Copies: s.State.Wanted, Version: VersionOf(s)}
	r.LacksResult = !s.IsWhole()
	r.IsErased = s.IsTombstone
	r.IsSelfContained = s.IsTombstone
	if r.Started.IsZero() {
		r.Started = s.Created
	}
	return Entry{Row: r, Summary: s}
}

// VersionOf returns the version of an ended job, which is never zero.
func VersionOf(s *ledger.Summary) protocol.Digest {
	if s.Version == (protocol.Digest{}) { // this differs from the versions of other ends
		return sha256.Sum256([]byte(string(s.End) + string(s.State.Root)))
	}
	return s.Version
}

// Put stores the entries of distinct jobs in place of their earlier ones, and removes the marks of their changes. It
// stores all of them or none.
func (c *Catalog) Put(entries ...Entry) error {
	var u update
	for i := range entries {
		e, id := &entries[i], entries[i].Job.String()
		u.added = append(u.added, &e.Row)
		u.deleted = append(u.deleted, ledger.ChangeMark(e.Job).Key)
		if e.Summary != nil {
			u.pairs = append(u.pairs, storage.Pair{Key: summaryPrefix + id, Value: protocol.Encode(e.Summary)})
			u.pairs = append(u.pairs, storage.Pair{Key: historyPrefix + id, Value: protocol.Encode(e.History)})
		}
	}
	return c.apply(u)
}

// Erase replaces a job's ledger and entry, if it has any, with a tombstone. It does all of that or nothing.
func (c *Catalog) Erase(tombstone *ledger.Summary, isRemote bool) error {
	job := tombstone.State.Job
	records, err := c.ledgers.Keys(job)
	if err != nil {
		return err
	}

	row := EntryOf(tombstone).Row
	row.IsRemote = isRemote
	return c.apply(update{
		added:   []*Row{&row},
		pairs:   []storage.Pair{{Key: summaryPrefix + job.String(), Value: protocol.Encode(tombstone)}},
		deleted: append(records, historyPrefix+job.String()),
	})
}

// Retract deletes the entry of a job that is kept until the given time, and marks the job as changed.
func (c *Catalog) Retract(job protocol.CID, keepUntil time.Time) error {
	u := removalOf(job, keepUntil)
	u.pairs = []storage.Pair{ledger.ChangeMark(job)}
	return c.apply(u)
}

// Delete deletes the entry of a job that has no ledger anymore.
func (c *Catalog) Delete(job protocol.CID, keepUntil time.Time) error {
	return c.apply(removalOf(job, keepUntil))
}

// update is one atomic change of the store.
type update struct {
	added   []*Row
	removed []*Row // only their IDs and times of expiry are set
	pairs   []storage.Pair
	deleted []string
}

func removalOf(job protocol.CID, keepUntil time.Time) update {
	return update{
		removed: []*Row{{Job: job, KeepUntil: keepUntil}},
		deleted: []string{summaryPrefix + job.String(), historyPrefix + job.String()},
	}
}

func (c *Catalog) apply(u update) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	var replaced []*Row
	for _, r := range slices.Concat(u.added, u.removed) {
		key := r.bucketKey()
		value, err := c.store.GetMeta(key)
		if err != nil && !errors.Is(err, storage.ErrNotFound) {
			return err
		}
		if old, exists := decodeBucketRow(key, value); exists {
			replaced = append(replaced, &old)
			u.deleted = append(u.deleted, key, old.listKey())
		}
	}
	for _, r := range u.added {
		u.pairs = append(u.pairs, r.records()...)
	}
	if err := c.store.UpdateMetas(u.deleted, u.pairs); err != nil {
		return err
	}

	for _, r := range u.added {
		c.count(r, 1)
	}
	for _, r := range replaced {
		c.count(r, -1)
	}
	return nil
}

// Summary returns the summary of an ended job, or nil.
func (c *Catalog) Summary(job protocol.CID) *ledger.Summary {
	value, err := c.store.GetMeta(summaryPrefix + job.String())
	if err != nil {
		return nil
	}
	s := new(ledger.Summary)
	if protocol.Decode(value, s) != nil {
		return nil
	}
	return s
}

// History returns the history that was stored with a job's summary.
func (c *Catalog) History(job protocol.CID) (events []protocol.Event) {
	value, err := c.store.GetMeta(historyPrefix + job.String())
	if err != nil || protocol.Decode(value, &events) != nil {
		return nil
	}
	return events
}

// Each calls f with every row, without the fields that only lists need. It stops at the first error. The row is valid
// only during the call.
func (c *Catalog) Each(f func(*Row) error) error { return c.eachUnder(bucketPrefix, f) }

// EachIn is like Each for the rows of one bucket.
func (c *Catalog) EachIn(b protocol.JobBucket, f func(*Row) error) error {
	return c.eachUnder(prefixOf(b), f)
}

func (c *Catalog) eachUnder(prefix string, f func(*Row) error) error {
	var r Row
	return c.store.ListMeta(prefix, func(key string, value []byte) (err error) {
		var isValid bool
		if r, isValid = decodeBucketRow(key, value); isValid {
			err = f(&r)
		}
		return err
	})
}

// EachOpen is like Each for the open jobs. It sets only the fields of lists, and Place.
func (c *Catalog) EachOpen(f func(*Row) error) error {
	if err := c.eachListed(openList, f); err != nil {
		return err
	}
	return c.eachListed(backlogList, f)
}

// EachJob calls f once with every job that has records on disk. The row is nil if the job is marked as changed, and is
// otherwise as for Each.
func (c *Catalog) EachJob(f func(protocol.CID, *Row)) error {
	// A row and a mark replace each other, so nothing may be stored until the scan of the rows has its snapshot.
	c.mu.Lock()
	unlock := sync.OnceFunc(c.mu.Unlock)
	defer unlock()

	changed, err := c.ledgers.Changed()
	if err != nil {
		return err
	}
	slices.Sort(changed)
	err = c.Each(func(r *Row) error {
		unlock()
		if _, isChanged := slices.BinarySearch(changed, r.Job); !isChanged {
			f(r.Job, r)
		}
		return nil
	})
	unlock()

	for _, job := range changed {
		f(job, nil)
	}
	return err
}

// Expired returns the jobs that were to be kept only until before the given time, each with its own time. It reads
// only the buckets that have some.
func (c *Catalog) Expired(before time.Time) (map[protocol.CID]time.Time, error) {
	expired := map[protocol.CID]time.Time{}
	for _, b := range c.Buckets() {
		if err := c.addExpired(expired, b, before); err != nil {
			return nil, err
		}
	}
	return expired, nil
}

func (c *Catalog) addExpired(expired map[protocol.CID]time.Time, id protocol.JobBucket, before time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	b := c.buckets[id]
	if b == nil || !b.soonest.Before(before) {
		return nil
	}

	var soonest time.Time
	err := c.EachIn(id, func(r *Row) error {
		if soonest.IsZero() || r.KeepUntil.Before(soonest) {
			soonest = r.KeepUntil
		}
		if r.KeepUntil.Before(before) {
			expired[r.Job] = r.KeepUntil
		}
		return nil
	})
	if err == nil {
		b.soonest = soonest
	}
	return err
}

// Buckets returns the buckets that have rows, in order.
func (c *Catalog) Buckets() []protocol.JobBucket {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Sorted(maps.Keys(c.buckets))
}

// Changes grows whenever a row or a sum changes.
func (c *Catalog) Changes() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changes
}
