package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/internal/core/data/dag"
	"github.com/meshnode/meshnode/internal/core/data/extent"
	"github.com/meshnode/meshnode/storage/internal/account"
	"github.com/meshnode/meshnode/storage/internal/joined"
	"github.com/meshnode/meshnode/storage/internal/recent"
)

// Errors that callers can test for with errors.Is.
var (
	// ErrInUse means that another process or Store has the directory open.
	ErrInUse = errors.New("in use by another process")
	// ErrNotFound means that the block or key is not in this store.
	ErrNotFound = dag.ErrNotFound
	// ErrFull means that the disk is full or the quota is exhausted.
	ErrFull = disk.ErrFull
	// ErrMismatch means that a block's bytes do not match its CID.
	ErrMismatch = dag.ErrMismatch
	// ErrClosed means that the store was closed.
	ErrClosed = disk.ErrClosed
)

// stripes is the number of locks for block writes. Two writers of the same block take the same
// lock, so the block is counted once.
const stripes = 64

// Store keeps blocks and metadata in a directory.
type Store struct {
	dir    string
	lock   *os.File
	meta   *database
	raw    rawBlocks
	synced syncMarker
	disk   vfs.FS // the file system under meta
	flush  *flusher

	diskSpace spaceCache
	syncs     syncGroup
	syncCalls atomic.Int64 // counts the calls of Sync, even in a volatile store, for the tests of a job's cost
	tidying   sync.Mutex   // serializes tidyJoined

	ballast      *ballast
	repairedLogs []Mended // set by open
	unclean      bool     // set by open
	volatile     bool     // set by open

	entries   *Entries
	integrity *Integrity

	account   account.Accountant
	counts    blockCounts
	named     atomic.Bool // see Named
	readCache recent.Reads
	verified  *verifiedSet

	refs           references
	scratchMemory  atomic.Int64 // the bytes of scratch files that are in memory
	scratchResults sync.Map     // protocol.CID -> *Scratch

	writing [stripes]sync.Mutex // indexed by the last byte of the CID

	marks completeMarks
	gaps  gapCache

	usage   *usage     // for collections
	leasing sync.Mutex // serializes changes to leases

	gate    gate
	closing sync.Once
	result  error // the result of Close
}

// Config configures a store. The zero value of a field selects its default.
type Config struct {
	Dir string // required
	// Volatile disables fsync. It is meant for stores that do not outlive their process, such as
	// those of a test mesh. Files that are deleted before they reach the disk cost almost nothing.
	Volatile bool
	// Quota limits the total size of blocks in bytes. Zero means no limit.
	Quota int64
	// MetaFS replaces the file system under the metadata and the small blocks. It lets a test drop unflushed writes.
	MetaFS vfs.FS
}

// Open opens the store in dir, creating it if necessary. It returns ErrInUse while another process
// has the store open. The lock is released however that process exits.
func Open(dir string) (*Store, error) { return OpenConfig(Config{Dir: dir}) }

// OpenConfig is like Open with more options.
func OpenConfig(cfg Config) (*Store, error) {
	return openOn(cmp.Or(cfg.MetaFS, vfs.Default), cfg)
}

// CheckRoom returns ErrFull if the disk is too full to open the store in dir. Another process may have it open.
func CheckRoom(dir string) error {
	s := &Store{dir: dir, ballast: newBallast(vfs.Default, filepath.Join(dir, ballastDir))}
	if err := s.checkSpace(openReserve); err != nil {
		return fmt.Errorf("opening the store in %s: %w", dir, wrapFull(err))
	}
	return nil
}

// openOn is like OpenConfig with a custom file system for the database.
func openOn(disk vfs.FS, cfg Config) (*Store, error) {
	s := &Store{dir: cfg.Dir, raw: rawBlocks{dir: cfg.Dir}, synced: syncMarker{cfg.Dir}, disk: disk, usage: newUsage(), verified: newVerifiedSet()}
	s.raw.large = s.verified.Has
	s.account.DiskFree = s.freeForBlocks
	s.SetQuota(cfg.Quota)
	if err := s.open(cfg.Volatile); err != nil {
		_ = s.Close()
		if pebble.IsCorruptionError(err) && !errors.Is(err, ErrDamaged) { // a corrupt table is found only when it is read
			err = wrapDamaged(err)
		}
		return nil, fmt.Errorf("opening the store in %s: %w", cfg.Dir, wrapFull(err))
	}
	return s, nil
}

func (s *Store) open(volatile bool) error {
	s.volatile = volatile
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	var err error
	if s.lock, err = lockFile(filepath.Join(s.dir, lockName)); err != nil {
		return err
	}
	if err := os.RemoveAll(filepath.Join(s.dir, snapshotDir)); err != nil {
		return err
	}
	s.ballast = newBallast(s.disk, filepath.Join(s.dir, ballastDir))
	if volatile {
		s.ballast.dir = ""
	}
	if err := s.checkSpace(openReserve); err != nil {
		return err
	}
	if !volatile {
		if err := s.synced.create(); err != nil {
			return err
		}
		s.raw.unsynced = disk.NewUnsynced(filepath.Dir(s.dir))
	}
	_, err = os.Stat(filepath.Join(s.dir, metaDir))
	isNew := errors.Is(err, os.ErrNotExist)
	if s.raw.data, err = openBlocks(filepath.Join(s.dir, BlocksDir)); err != nil {
		return err
	}
	if s.raw.joined, err = joined.Open(filepath.Join(s.dir, "joined"), s.raw.unsynced, s.synced.unsyncedSince()); err != nil {
		return err
	}
	if err := s.openRepairing(volatile); err != nil {
		return err
	}
	s.raw.meta = s.meta
	s.marks.meta = s.meta
	s.counts.account = &s.account
	s.flush = newFlusher(func() { _ = s.syncAll() }) // the next Open deals with a failure
	if volatile {
		s.flush.stop()
	}
	if s.entries, err = s.openEntries(); err != nil {
		return err
	}
	if err := s.loadFormat(); err != nil {
		return err
	}
	if s.integrity, err = openIntegrity(s); err != nil {
		return err
	}
	if err := s.loadCounts(); err != nil {
		return err
	}
	if isNew && s.counts.blocks.Load() == 0 { // a new store was never closed, but has lost nothing
		s.unclean = false
	}
	s.raw.unsynced.Add(filepath.Join(s.dir, metaDir)) // existing data may not be on disk yet
	s.flush.touch()
	return nil
}

// Entries returns the store's replica of the mesh's mutable state.
func (s *Store) Entries() *Entries { return s.entries }

// Close waits for calls in progress, flushes everything to disk and unlocks the directory. Later
// calls to the store return ErrClosed. Close may be called more than once.
func (s *Store) Close() error {
	s.closing.Do(func() { s.result = s.close() })
	return s.result
}

func (s *Store) close() error {
	s.gate.shut()
	s.refs.Drop(func(*extent.File) bool { return true })
	var errs []error
	if s.flush != nil {
		s.flush.stop()
	}
	if s.counts.exact.Load() && s.raw.joined.AllSealed() {
		errs = append(errs, s.putInternal(countsKey, s.counts.encode()))
	}
	if s.meta != nil {
		errs = append(errs, s.meta.Close())
	}
	if s.raw.data != nil {
		errs = append(errs, s.raw.data.Close())
	}
	if s.lock != nil {
		errs = append(errs, unlockFile(s.lock))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("closing the store in %s: %w", s.dir, wrapFull(err))
	}
	return nil
}

// begin is like use but fails if ctx is done.
func (s *Store) begin(ctx context.Context) (release func(), err error) {
	if release, err = s.use(); err != nil {
		return nil, err
	}
	if err = ctx.Err(); err != nil {
		release()
		return nil, err
	}
	return release, nil
}

// use keeps the store open until release is called. Uses may nest.
func (s *Store) use() (release func(), err error) { return s.gate.enter() }
