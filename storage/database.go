package storage

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Sizes of the metadata database. A test mesh runs 50 databases in one process, and an idle node
// has a total budget of 60 MiB.
const (
	memTableBytes = 4 << 20 // reached only under heavy writes
	// logGrowth covers the five logs that Pebble may keep, and a flush. Pebble allocates a tenth more than a memtable for
	// a log when it begins one, even if that log stays short.
	logGrowth = 7 * memTableBytes
	// Pebble charges its memtables to the cache: usually two, and three during a flush. Without
	// extra space, each lookup would read and decompress a filter and two indexes. The cache
	// allocates only what has been read.
	cacheBytes = 3*memTableBytes + 12<<20
	testCache  = 128 << 20 // shared by all stores of a test mesh
	filterBits = 10        // per key, for 1% false positives
	openTables = 32
	// Keys are hashes, so each flushed table overlaps all lower ones and a compaction rewrites
	// them. Pebble compacts at mergeDepth/2 sublevels. With its default of two, the compactions
	// after a large job slow the next job by a third.
	mergeDepth = 10
)

// sharedCache serves all stores of a test mesh, since few of them are busy at once.
var sharedCache = sync.OnceValue(func() *pebble.Cache { return pebble.NewCache(testCache) })

// database holds the metadata and the small blocks.
type database struct {
	engine
	logs *lazyFS
}

// openDatabase opens the database. It uses Pebble directly because the datastore wrapper rewrites keys
// that look like paths.
func openDatabase(disk vfs.FS, ballast *ballast, dir string, volatile bool) (*database, error) {
	cache := sharedCache()
	if !volatile {
		cache = pebble.NewCache(cacheBytes)
		defer cache.Unref() // the database holds its own reference
	}
	logs := &lazyFS{FS: disk, ballast: ballast, volatile: volatile, open: map[*lazyFile]struct{}{}}
	db, err := pebble.Open(dir, &pebble.Options{
		FS:                          logs,
		Cache:                       cache,
		MemTableSize:                memTableBytes,
		MemTableStopWritesThreshold: 4,
		L0CompactionThreshold:       mergeDepth,
		L0StopWritesThreshold:       3 * mergeDepth,
		MaxOpenFiles:                openTables,
		CompactionConcurrencyRange:  func() (int, int) { return 1, 1 },
		DisableTableStats:           true, // a background job that only tunes compactions
		FormatMajorVersion:          databaseFormat,
		Logger:                      pebbleLogger{},
		Levels:                      bloomLevels(),
	})
	if err != nil {
		return nil, fmt.Errorf("opening the metadata: %w", err)
	}
	return &database{engine: pebbleEngine{db}, logs: logs}, nil
}

// bloomLevels gives every level a Bloom filter, because most lookups are for absent blocks.
func bloomLevels() (levels [7]pebble.LevelOptions) {
	for i := range levels {
		levels[i].FilterPolicy = bloom.FilterPolicy(filterBits)
	}
	return levels
}

// pebbleLogger discards Pebble's log, since errors that matter are returned to the caller. A broken
// invariant panics, as Pebble expects.
type pebbleLogger struct{}

func (pebbleLogger) Infof(string, ...any)  {}
func (pebbleLogger) Errorf(string, ...any) {}
func (pebbleLogger) Fatalf(format string, args ...any) {
	panic("storage: the metadata database failed: " + fmt.Sprintf(format, args...))
}

// lazyFS lets the write-ahead log survive a process crash without an fsync for each write. Pebble
// either buffers a record in memory (NoSync) or waits for fsync (Sync). Every write therefore uses
// Sync, and the log's fsync is a no-op until the sync method is called.
// The wrapper go-ds-pebble offers only NoSync and Sync, so the store uses Pebble directly.
type lazyFS struct {
	vfs.FS
	ballast  *ballast // for writes that must not fail for lack of space
	volatile bool     // nothing is ever synced
	mu       sync.Mutex
	open     map[*lazyFile]struct{} // logs that are being written

	reusing    sync.Mutex  // held while an obsolete log is renamed or emptied
	isEmptying atomic.Bool // see emptyAfter
}

// logSuffix ends the names of Pebble's write-ahead logs.
const logSuffix = ".log"

// compaction is Pebble's write category for compactions, which it retries if they fail.
const compaction vfs.DiskWriteCategory = "pebble-compaction"

func (l *lazyFS) Create(name string, category vfs.DiskWriteCategory) (f vfs.File, err error) {
	if category == compaction {
		if f, err = l.FS.Create(name, category); err != nil {
			return nil, backOff(err)
		}
		return l.wrap(name, &backoffFile{f}), nil
	}
	err = l.ballast.retry(func() (err error) { f, err = l.FS.Create(name, category); return err })
	if err != nil {
		return nil, err
	}
	return l.wrap(name, &ballastFile{f, l.ballast}), nil
}

func (l *lazyFS) ReuseForWrite(oldname, newname string, category vfs.DiskWriteCategory) (f vfs.File, err error) {
	l.reusing.Lock()
	defer l.reusing.Unlock()
	if l.isEmptying.Load() {
		_ = l.empty(oldname) // Pebble would not survive an error, and the next compaction empties this log
	}

	err = l.ballast.retry(func() (err error) { f, err = l.FS.ReuseForWrite(oldname, newname, category); return err })
	if err != nil {
		return nil, err
	}
	return l.wrap(newname, &ballastFile{f, l.ballast}), nil
}

func (l *lazyFS) OpenDir(name string) (vfs.File, error) {
	f, err := l.FS.OpenDir(name)
	if err != nil || !l.volatile {
		return f, err
	}
	return &unsynced{f}, nil
}

// Unwrap returns the underlying file system to Pebble.
func (l *lazyFS) Unwrap() vfs.FS { return l.FS }

func (l *lazyFS) wrap(name string, f vfs.File) vfs.File {
	switch {
	case l.volatile:
		return &unsynced{f}
	case !strings.HasSuffix(name, logSuffix):
		return f
	}
	lazy := &lazyFile{unsynced: unsynced{f}, fs: l}
	l.mu.Lock()
	l.open[lazy] = struct{}{}
	l.mu.Unlock()
	return lazy
}

// sync flushes the open logs that have new records. Callers that arrive during a flush share the next one, because
// all but the first find nothing new.
func (l *lazyFS) sync() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for f := range l.open {
		if !f.isDirty.Swap(false) {
			continue
		}
		if err := f.File.SyncData(); err != nil {
			f.isDirty.Store(true)
			return fmt.Errorf("syncing the metadata: %w", wrapFull(err))
		}
	}
	return nil
}

// unsynced is a file that is never synced.
type unsynced struct{ vfs.File }

func (*unsynced) Sync() error                { return nil }
func (*unsynced) SyncData() error            { return nil }
func (*unsynced) SyncTo(int64) (bool, error) { return false, nil }

// lazyFile is a write-ahead log.
type lazyFile struct {
	unsynced
	fs      *lazyFS
	isDirty atomic.Bool // it was written since its last flush began
}

func (f *lazyFile) Write(p []byte) (int, error) {
	defer f.isDirty.Store(true)
	return f.File.Write(p)
}

// Close syncs the log first, because Pebble treats any truncated log but the newest as corrupt. Until then the log
// counts as open, so that a concurrent sync does not miss its records.
func (f *lazyFile) Close() error {
	err := f.File.SyncData()
	f.fs.mu.Lock()
	delete(f.fs.open, f)
	f.fs.mu.Unlock()
	return cmp.Or(err, f.File.Close())
}

var _ vfs.FS = (*lazyFS)(nil)

// syncAll flushes blocks and logs to disk.
func (s *Store) syncAll() error {
	return s.syncs.do(s.syncNow)
}

// syncNow is one flush. Calls must not overlap.
func (s *Store) syncNow() error {
	began := time.Now()
	if err := errors.Join(s.meta.logs.sync(), s.raw.sync()); err != nil {
		// Make the next Open treat the shutdown as unclean.
		s.counts.exact.Store(false)
		return fmt.Errorf("flushing the store in %s: %w", s.dir, wrapFull(err))
	}
	s.synced.advance(began)
	return nil
}

// Sync returns when no power failure can lose an earlier write. The store otherwise flushes by itself, within
// about a second. Sync does nothing in a volatile store.
func (s *Store) Sync() error {
	release, err := s.use()
	if err != nil {
		return err
	}
	defer release()
	s.syncCalls.Add(1)
	if s.raw.unsynced == nil {
		return nil
	}
	return s.syncAll()
}
