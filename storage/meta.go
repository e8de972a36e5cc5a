package storage

import (
	"bytes"
	"fmt"
	"strconv"

	"github.com/cockroachdb/pebble/v2"
)

// The first byte of a database key selects its key space: the caller's metadata, the store's own
// metadata, completeness marks, leases, small blocks, entries, keys, or records of block files and losses.
const (
	userSpace     = 'u'
	internalSpace = 'i'
	completeSpace = 'c'
	leaseSpace    = 'l'
	smallSpace    = 'b' // blocks that are too small for files of their own
	entrySpace    = 'e' // entries, by space and key
	bucketSpace   = 'f' // their versions, by bucket
	rowSpace      = 'k' // see Keys
	fileSpace     = 'r' // the records of block files
	lostSpace     = 'm' // see Integrity.Lost
)

// Limits on metadata, which is meant for small records. A manifest or a batch of receipts fits, and
// larger content belongs in blocks.
const (
	maxKey   = 1 << 10
	maxValue = 4 << 20
)

func spaceKey(space byte, key string) []byte { return append([]byte{space}, key...) }

// PutMeta stores value under key. Once it has returned, a crash of the process cannot lose the
// value. A power failure within a second can, unless SyncMeta was called. It returns ErrFull if
// there is no space.
func (s *Store) PutMeta(key string, value []byte) error { return s.PutMetas([]Pair{{key, value}}) }

// update stores the changes that fill adds to a batch, all of them or none. It describes an error with what.
func (s *Store) update(what string, fill func(writeBatch) error) error {
	release, err := s.use()
	if err != nil {
		return err
	}
	defer release()
	batch := s.meta.newBatch()
	defer batch.Close()
	if err = fill(batch); err == nil && !batch.Empty() {
		err = s.commit(batch)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}

// commit writes a batch to the log, and schedules the flush that makes it survive a power failure.
func (s *Store) commit(batch writeBatch) error {
	if err := batch.Commit(pebble.Sync); err != nil {
		return wrapFull(err)
	}
	s.flush.touch()
	return nil
}

// SyncMeta returns when all values and entries that were stored before the call are on disk. Unlike Sync, it does not
// wait for the files of blocks. Concurrent calls share a flush.
func (s *Store) SyncMeta() error {
	release, err := s.use()
	if err != nil {
		return err
	}
	defer release()
	return s.meta.logs.sync()
}

// GetMeta returns the value under key, or ErrNotFound.
func (s *Store) GetMeta(key string) ([]byte, error) {
	release, err := s.use()
	if err != nil {
		return nil, err
	}
	defer release()
	return s.meta.read(spaceKey(userSpace, key))
}

// DeleteMeta removes key. It is not an error if the key does not exist.
func (s *Store) DeleteMeta(key string) error {
	return s.update("deleting "+strconv.Quote(key), func(b writeBatch) error { return b.Delete(spaceKey(userSpace, key), nil) })
}

// ListMeta calls fn for each key that begins with prefix, in byte order. It iterates over a
// snapshot, so it does not see changes that fn makes. The function may retain value. An error from
// fn stops the listing and is returned.
func (s *Store) ListMeta(prefix string, fn func(key string, value []byte) error) error {
	return s.ListMetaFrom(prefix, prefix, fn)
}

// ListMetaFrom is like ListMeta, but leaves out the keys that sort before first.
func (s *Store) ListMetaFrom(prefix, first string, fn func(key string, value []byte) error) error {
	release, err := s.use()
	if err != nil {
		return err
	}
	defer release()
	return s.meta.scan(spaceKey(userSpace, prefix), spaceKey(userSpace, max(prefix, first)), func(key, value []byte) (bool, error) {
		return true, fn(string(key[1:]), bytes.Clone(value))
	})
}

// prefixEnd returns the smallest key that sorts after all keys with the prefix. One exists because
// no key begins with 0xff.
func prefixEnd(prefix []byte) []byte {
	end := bytes.Clone(prefix)
	for i := len(end) - 1; ; i-- {
		if end[i] < 0xff {
			end[i]++
			return end[:i+1]
		}
	}
}

// missingKey is ErrNotFound for a key. It is formatted only on demand, because most lookups miss and
// few of those errors are printed.
type missingKey string

func (k missingKey) Error() string { return fmt.Sprintf("%q: %v", string(k), ErrNotFound) }
func (k missingKey) Unwrap() error { return ErrNotFound }

func (db *database) getInternal(key string) ([]byte, error) {
	return db.read(spaceKey(internalSpace, key))
}

func (s *Store) putInternal(key string, value []byte) error {
	if s.checkSpace(metaReserve) != nil {
		return nil // internal values can be recomputed, so this is not an error
	}
	return s.meta.Set(spaceKey(internalSpace, key), value, pebble.Sync)
}

func (db *database) deleteInternal(key string) error {
	return db.Delete(spaceKey(internalSpace, key), pebble.Sync)
}
