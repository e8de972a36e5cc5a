package storage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	flatfs "github.com/ipfs/go-ds-flatfs"

	"github.com/meshnode/meshnode/protocol"
)

// Errors that callers may want to tell apart.
var (
	// ErrInUse: another process, or another Store, has the directory open.
	ErrInUse = errors.New("in use by another process")
	// ErrNotFound: the block or key is not in this store.
	ErrNotFound = errors.New("not in this store")
	// ErrFull: the disk has no room left, or the user's quota is used up.
	ErrFull = errors.New("the disk is full: free some space, or use a directory on another disk")
	// ErrMismatch: the bytes are not what the CID names.
	ErrMismatch = errors.New("the bytes are not what the CID names")
	// ErrClosed: the store was closed.
	ErrClosed = errors.New("the store is closed")
)

// Getter finds a block by its name. What it returns has been checked against
// the CID and must not be changed.
type Getter interface {
	Get(ctx context.Context, c protocol.CID) ([]byte, error)
}

// stripes is how many locks guard writes of blocks: two writers of one block
// wait for each other, so that it is counted once.
const stripes = 64

// Store keeps blocks and facts in a directory.
type Store struct {
	dir   string
	lock  *os.File
	data  *flatfs.Datastore
	meta  *pebble.DB
	disk  vfs.FS  // beneath meta
	logs  *lazyFS // under meta
	flush *flusher

	ballast *ballast
	mended  []Mended // written by open
	doubted bool     // the same

	entries *Entries

	blocks, bytes atomic.Int64
	counted       atomic.Bool // blocks and bytes are what is on the disk
	named         atomic.Bool // what is to be kept is: see Named
	recent        recent
	fresh         fresh
	proven        *proven

	writing [stripes]sync.Mutex // of blocks, by the last byte of their CID

	marks      sync.Mutex // orders marks of completeness and removals
	generation uint64     // counts removals that have begun or ended; guarded by marks
	removing   int        // removals that have not ended; guarded by marks
	gaps       gaps

	quota   atomic.Int64
	usage   *usage     // for collections
	leasing sync.Mutex // orders changes of leases

	life    sync.Mutex
	closed  bool           // guarded by life
	uses    sync.WaitGroup // calls under way; only grows under life, before closed
	closing sync.Once
	result  error // of closing
}

// Config configures a store. The zero value of a field means its default.
type Config struct {
	Dir string // required
	// Volatile leaves it to the system when writes reach the disk itself. It
	// is for stores that end with their process, as those of a test mesh:
	// files that are removed before they reach the disk cost next to nothing.
	Volatile bool
	// Quota is how many bytes of blocks the store takes; 0: as many as the disk
	// has room for.
	Quota int64
}

// Open opens the store in dir and creates it if needed. It fails with ErrInUse
// while another process has it open; that ends with the process, however it
// dies.
func Open(dir string) (*Store, error) { return OpenConfig(Config{Dir: dir}) }

// OpenConfig is Open with further choices.
func OpenConfig(cfg Config) (*Store, error) {
	return openOn(vfs.Default, cfg)
}

// openOn is OpenConfig with the file system that is beneath the database.
func openOn(disk vfs.FS, cfg Config) (*Store, error) {
	s := &Store{dir: cfg.Dir, disk: disk, usage: newUsage(), proven: newProven()}
	s.SetQuota(cfg.Quota)
	if err := s.open(cfg.Volatile); err != nil {
		_ = s.Close()
		if pebble.IsCorruptionError(err) && !errors.Is(err, ErrDamaged) { // a table, which is read later
			err = damage(err)
		}
		return nil, fmt.Errorf("opening the store in %s: %w", cfg.Dir, full(err))
	}
	return s, nil
}

func (s *Store) open(volatile bool) error {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	var err error
	if s.lock, err = lockFile(filepath.Join(s.dir, lockName)); err != nil {
		return err
	}
	s.ballast = newBallast(s.disk, filepath.Join(s.dir, "ballast"))
	if volatile {
		s.ballast.dir = ""
	}
	if err := s.room(openReserve); err != nil {
		return err
	}
	if !volatile {
		if err := s.beginSynced(); err != nil {
			return err
		}
	}
	_, err = os.Stat(filepath.Join(s.dir, metaDir))
	isNew := errors.Is(err, os.ErrNotExist)
	if s.data, err = openBlocks(filepath.Join(s.dir, "blocks")); err != nil {
		return err
	}
	if err := s.openMended(volatile); err != nil {
		return err
	}
	s.flush = newFlusher(s.syncAll)
	if volatile {
		s.flush.stop()
	}
	if s.entries, err = s.openEntries(); err != nil {
		return err
	}
	if err := s.loadFormat(); err != nil {
		return err
	}
	if err := s.loadCounts(); err != nil {
		return err
	}
	if isNew && s.blocks.Load() == 0 { // it has never been closed, and has lost nothing
		s.doubted = false
	}
	s.flush.touch() // what was here may not be on the disk itself
	return nil
}

// Entries are the mutable things that the store keeps.
func (s *Store) Entries() *Entries { return s.entries }

// Close writes everything to the disk and releases the directory. It waits for
// calls that are under way; calls after it fail with ErrClosed. It may be
// called twice.
func (s *Store) Close() error {
	s.closing.Do(func() { s.result = s.close() })
	return s.result
}

func (s *Store) close() error {
	s.life.Lock()
	s.closed = true
	s.life.Unlock()
	s.uses.Wait()
	var errs []error
	if s.flush != nil {
		s.flush.stop()
	}
	if s.counted.Load() {
		errs = append(errs, s.saveCounts())
	}
	if s.meta != nil {
		errs = append(errs, s.meta.Close())
	}
	if s.data != nil {
		errs = append(errs, s.data.Close())
	}
	if s.lock != nil {
		errs = append(errs, s.lock.Close())
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("closing the store in %s: %w", s.dir, full(err))
	}
	return nil
}

// begin is use, unless ctx has ended.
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
func (s *Store) use() (release func(), err error) {
	s.life.Lock()
	defer s.life.Unlock()
	if s.closed {
		return nil, ErrClosed
	}
	s.uses.Add(1)
	return s.uses.Done, nil
}
