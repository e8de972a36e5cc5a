package storage

import (
	"context"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// engine is the part of Pebble that the store uses. No field or method of a Store may lead to
// Pebble's DB, Batch or Iterator, because every package that mentions a Store would then compile
// Pebble's generic code again.
type engine interface {
	keyWriter
	// read returns a copy of the value under key, or ErrNotFound.
	read(key []byte) ([]byte, error)
	// sizes returns the size of the value under each key, or -1 if it is absent. Sorted keys take a
	// single pass through the tables.
	sizes(keys [][]byte) ([]int, error)
	// scan calls fn for each key that begins with prefix, starting at from, until fn returns false.
	// It iterates over a snapshot. The key and the value are valid only during the call.
	scan(prefix, from []byte, fn func(key, value []byte) (bool, error)) error
	newBatch() writeBatch
	// checkpoint creates a directory with a database that has all earlier writes. It shares the tables by hard links.
	checkpoint(dir string) error
	// Flush writes the memtables to tables, and begins a new log.
	Flush() error
	Compact(ctx context.Context, start, end []byte, parallelize bool) error
}

// keyWriter changes keys, either at once or as part of a batch.
type keyWriter interface {
	Set(key, value []byte, o *pebble.WriteOptions) error
	Delete(key []byte, o *pebble.WriteOptions) error
	DeleteRange(start, end []byte, o *pebble.WriteOptions) error
	Close() error
}

// writeBatch collects changes that are committed together.
type writeBatch interface {
	keyWriter
	Empty() bool
	Len() int // in bytes
	Commit(o *pebble.WriteOptions) error
}

// pebbleEngine is the only engine.
type pebbleEngine struct{ *pebble.DB }

func (db pebbleEngine) newBatch() writeBatch { return db.NewBatch() }

func (db pebbleEngine) checkpoint(dir string) error {
	return db.Checkpoint(dir, pebble.WithFlushedWAL())
}

func (db pebbleEngine) read(key []byte) ([]byte, error) {
	value, done, err := db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, missingKey(key[1:])
	}
	if err != nil {
		return nil, fmt.Errorf("reading %q: %w", key[1:], err)
	}
	defer done.Close()
	return append([]byte{}, value...), nil
}

func (db pebbleEngine) sizes(keys [][]byte) ([]int, error) {
	// Most keys are absent, so even the last level's filters pay off, although Get skips them.
	it, err := db.NewIter(&pebble.IterOptions{UseL6Filters: true})
	if err != nil {
		return nil, err
	}
	defer it.Close() // errors are checked below
	sizes := make([]int, len(keys))
	for i, key := range keys {
		sizes[i] = -1
		if it.SeekPrefixGE(key) { // the prefix is the whole key
			sizes[i] = len(it.Value())
		}
		if err := it.Error(); err != nil {
			return nil, fmt.Errorf("reading %q: %w", key[1:], err)
		}
	}
	return sizes, nil
}

func (db pebbleEngine) scan(prefix, from []byte, fn func(key, value []byte) (bool, error)) error {
	if from == nil {
		from = prefix
	}
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: prefixEnd(prefix)})
	if err != nil {
		return fmt.Errorf("listing %q: %w", prefix, err)
	}
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.ValueAndErr()
		if err != nil {
			return fmt.Errorf("listing %q: %w", prefix, err)
		}
		if more, err := fn(it.Key(), value); err != nil || !more {
			return err
		}
	}
	if err := it.Error(); err != nil {
		return fmt.Errorf("listing %q: %w", prefix, err)
	}
	return nil
}

// pebbleOf returns all of Pebble's API, for rebuilding and for tests.
func pebbleOf(db *database) *pebble.DB { return db.engine.(pebbleEngine).DB }
