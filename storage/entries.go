package storage

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/meshnode/meshnode/protocol"
)

// Entries is a store's replica of the mutable state of a mesh. For each name it keeps the records
// that protocol.Records.Merge retains, including tombstones.
//
// All methods are safe for concurrent use.
type Entries struct {
	store   *Store
	buckets [protocol.EntryBuckets]bucket
}

// Sync is Store.SyncMeta.
func (e *Entries) Sync() error { return e.store.SyncMeta() }

// bucket summarizes the entries of a bucket, so that replicas can compare it without reading it.
type bucket struct {
	mu               sync.Mutex
	namespace, other checksum // see protocol.Space.IsNamespace
}

// checksum is an order-independent summary of a set of names and their records.
type checksum struct {
	sum   protocol.Digest
	count int
}

func (b *bucket) part(namespace bool) *checksum {
	if namespace {
		return &b.namespace
	}
	return &b.other
}

// toggle adds a name to the checksum if delta is 1, and removes it if delta is -1.
func (c *checksum) toggle(d protocol.Digest, delta int) {
	c.sum = xor(c.sum, d)
	c.count += delta
}

func xor(a, b protocol.Digest) protocol.Digest {
	for i := range a {
		a[i] ^= b[i]
	}
	return a
}

// VersionOf summarizes the records of a name, which must not be empty.
func VersionOf(records protocol.Records) protocol.Version {
	v := protocol.Version{Name: records[0].Entry.EntryName, Stamp: records[0].Entry.Stamp}
	for _, r := range records {
		v.Sum = xor(v.Sum, sha256.Sum256(r.Signed.Body))
	}
	return v
}

// Merged is the outcome of merging an entry.
type Merged struct {
	// Taken reports that the entry is now stored and was not before.
	Taken bool
	// Other is the value of the name before the merge, or nil. OtherSigned is its head record.
	Other       *protocol.Entry
	OtherSigned protocol.Signed
}

// openEntries computes the bucket checksums.
func (s *Store) openEntries() (*Entries, error) {
	e := &Entries{store: s}
	return e, e.eachVersion([]byte{bucketSpace}, nil, func(v protocol.Version) (bool, error) {
		e.checksumOf(v.Name).toggle(v.Sum, 1)
		return true, nil
	})
}

func (e *Entries) checksumOf(name protocol.EntryName) *checksum {
	return e.buckets[name.Bucket()].part(name.Space.IsNamespace())
}

func entryKey(n protocol.EntryName) []byte {
	return spaceKey(entrySpace, string(n.Space)+"\x00"+n.Key)
}

func bucketKey(n protocol.EntryName) []byte {
	return append(bucketPrefix(n.Bucket(), n.Space), n.Key...)
}

func bucketPrefix(bucket int, space protocol.Space) []byte {
	return append([]byte{bucketSpace, byte(bucket)}, string(space)+"\x00"...)
}

// Merging is an entry to store, in its signed and its decoded form.
type Merging struct {
	Signed protocol.Signed
	Entry  *protocol.Entry
}

// Merge stores an entry unless the stored records make it obsolete. Once Merge has returned, a
// crash of the process cannot lose the entry. It fails with ErrFull.
func (e *Entries) Merge(signed protocol.Signed, entry *protocol.Entry) (Merged, error) {
	out, err := e.MergeAll([]Merging{{signed, entry}})
	if err != nil {
		return Merged{}, err
	}
	return out[0], nil
}

// MergeAll merges entries with distinct names in one atomic write. A record that a new head
// displaces without including it is retained in that same write.
func (e *Entries) MergeAll(all []Merging) ([]Merged, error) {
	release, err := e.store.use()
	if err != nil {
		return nil, err
	}
	defer release()
	defer e.lockFor(all)()
	out := make([]Merged, len(all))
	before, after := make([]protocol.Records, len(all)), make([]protocol.Version, len(all))
	batch := e.store.meta.newBatch()
	defer batch.Close()
	for i, m := range all {
		if before[i], err = e.records(m.Entry.EntryName); err != nil {
			return nil, err
		}
		if len(before[i]) > 0 {
			out[i].Other, out[i].OtherSigned = before[i].Entry(), before[i][0].Signed
		}
		records := before[i].Merge(protocol.Record(m))
		if records.Equal(before[i]) {
			continue
		}
		if len(records) > protocol.MaxRecords {
			return nil, fmt.Errorf("storing %q: more than %d concurrent records", m.Entry.Key, protocol.MaxRecords)
		}
		out[i].Taken, after[i] = true, VersionOf(records)
		name := m.Entry.EntryName
		if err := errors.Join(batch.Set(entryKey(name), encodeRecords(records), nil), batch.Set(bucketKey(name), protocol.Encode(after[i]), nil)); err != nil {
			return nil, err
		}
	}
	if batch.Empty() {
		return out, nil
	}
	if err := e.commit(batch); err != nil {
		return nil, fmt.Errorf("storing %q: %w", all[0].Entry.Key, err)
	}
	for i, m := range all {
		if !out[i].Taken {
			continue
		}
		sum := e.checksumOf(m.Entry.EntryName)
		if len(before[i]) > 0 {
			sum.toggle(VersionOf(before[i]).Sum, -1)
		}
		sum.toggle(after[i].Sum, 1)
	}
	return out, nil
}

// lockFor locks the buckets of the entries, in ascending order to avoid deadlock.
func (e *Entries) lockFor(all []Merging) (unlock func()) {
	buckets := BucketsOf(all)
	for _, i := range buckets {
		e.buckets[i].mu.Lock()
	}
	return func() {
		for _, i := range buckets {
			e.buckets[i].mu.Unlock()
		}
	}
}

// BucketsOf returns the distinct buckets of the entries in ascending order.
func BucketsOf(all []Merging) []int {
	buckets := make([]int, len(all))
	for i, m := range all {
		buckets[i] = m.Entry.Bucket()
	}
	slices.Sort(buckets)
	return slices.Compact(buckets)
}

func (e *Entries) commit(batch writeBatch) error {
	if full := e.store.checkSpace(metaReserve); full != nil && !e.store.ballast.allowSmall(batch.Len()) {
		return full
	}
	return e.store.commit(batch)
}

// Drop removes a name if its records still match v.
func (e *Entries) Drop(v protocol.Version) error { return e.replace(v, nil) }

// Replace makes m the only record of its name if the records still match v, even if they have a
// higher stamp. A crash leaves either the old records or the new one.
func (e *Entries) Replace(v protocol.Version, m Merging) error {
	if m.Entry.EntryName != v.Name {
		return fmt.Errorf("replacing %q: the new entry has the name %q", v.Name.Key, m.Entry.Key)
	}
	return e.replace(v, protocol.Records{protocol.Record(m)})
}

func (e *Entries) replace(v protocol.Version, with protocol.Records) error {
	release, err := e.store.use()
	if err != nil {
		return err
	}
	defer release()
	b := &e.buckets[v.Name.Bucket()]
	b.mu.Lock()
	defer b.mu.Unlock()
	records, err := e.records(v.Name)
	if err != nil || len(records) == 0 || VersionOf(records).Sum != v.Sum {
		return err
	}
	batch := e.store.meta.newBatch()
	defer batch.Close()
	err = errors.Join(batch.Delete(entryKey(v.Name), nil), batch.Delete(bucketKey(v.Name), nil))
	if len(with) > 0 {
		err = errors.Join(err, batch.Set(entryKey(v.Name), encodeRecords(with), nil), batch.Set(bucketKey(v.Name), protocol.Encode(VersionOf(with)), nil))
	}
	if err == nil {
		err = e.store.commit(batch)
	}
	if err != nil {
		return fmt.Errorf("updating %q: %w", v.Name.Key, err)
	}
	e.checksumOf(v.Name).toggle(v.Sum, -1)
	if len(with) > 0 {
		e.checksumOf(v.Name).toggle(VersionOf(with).Sum, 1)
	}
	return nil
}

// Sum returns the checksum of a bucket and the number of names in it.
func (e *Entries) Sum(bucket int) (protocol.Digest, int) {
	b := &e.buckets[bucket]
	b.mu.Lock()
	defer b.mu.Unlock()
	return xor(b.namespace.sum, b.other.sum), b.namespace.count + b.other.count
}

// PartSum is like Sum, restricted to the spaces whose IsNamespace equals namespace.
func (e *Entries) PartSum(bucket int, namespace bool) (protocol.Digest, int) {
	b := &e.buckets[bucket]
	b.mu.Lock()
	defer b.mu.Unlock()
	part := b.part(namespace)
	return part.sum, part.count
}

// coverageKey holds the replication layer's record of which buckets are complete here.
const coverageKey = "coverage"

// Coverage returns the value last passed to SetCoverage. It fails with ErrNotFound if there is
// none, as in a store of format 3. Rebuild makes it empty, because entries may have been lost.
func (e *Entries) Coverage() ([]byte, error) {
	release, err := e.store.use()
	if err != nil {
		return nil, err
	}
	defer release()
	return e.store.meta.getInternal(coverageKey)
}

// SetCoverage stores a record of which buckets are complete. It shares a log with the entries, so
// after a crash it never claims entries that were lost.
func (e *Entries) SetCoverage(value []byte) error {
	release, err := e.store.use()
	if err != nil {
		return err
	}
	defer release()
	batch := e.store.meta.newBatch()
	defer batch.Close()
	if err := batch.Set(spaceKey(internalSpace, coverageKey), value, nil); err != nil {
		return err
	}
	return e.commit(batch)
}
