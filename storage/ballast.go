package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	ballastDir   = "ballast"
	ballastFiles = 8
	ballastBytes = 512 << 10 // per file; together they fit a log, a table being flushed and the manifest
	// ballastRetryDelay is the time to wait after a failed attempt to restore the ballast.
	ballastRetryDelay = time.Second

	// smallBudget is how much of the ballast small entries may use while the disk is full, which is
	// enough for thousands of pins and names. It is a quarter of the ballast because each entry is
	// written to a log and then to a table.
	smallBudget = ballastFiles * ballastBytes / 4
	// maxSmallEntry is the size of the largest such entry.
	maxSmallEntry = 4 << 10
)

// ballast is disk space that the store reserves in advance. The database cannot continue after a
// failed write, and free space does not always predict one: the user's disk quota may be exhausted.
// Each failed database write therefore deletes one ballast file and retries. The store refuses new
// data until the ballast has been restored.
type ballast struct {
	disk vfs.FS
	dir  string // empty if there is no ballast

	mu     sync.Mutex
	intact bool
	next   time.Time // earliest time of the next attempt to restore it
	err    error     // why the last attempt failed
	spent  int       // bytes of small entries written since the disk filled up
}

func newBallast(disk vfs.FS, dir string) *ballast { return &ballast{disk: disk, dir: dir} }

func (b *ballast) path(i int) string { return filepath.Join(b.dir, fmt.Sprint(i)) }

// release deletes one ballast file and reports whether there was one.
func (b *ballast) release() bool {
	if b.dir == "" {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.intact = false
	b.err = ErrFull
	b.next = time.Now().Add(ballastRetryDelay)
	for i := range ballastFiles {
		if b.disk.Remove(b.path(i)) == nil {
			return true
		}
	}
	return false
}

// restore recreates missing ballast files. It returns ErrFull while they do not fit.
func (b *ballast) restore() error {
	if b.dir == "" {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.intact && !time.Now().Before(b.next) {
		b.err = b.fill()
		b.intact = b.err == nil
		b.next = time.Now().Add(ballastRetryDelay)
	}
	if b.err == nil {
		b.spent = 0
	}
	return b.err
}

// allowSmall reports whether a small entry may be written to a full disk at the ballast's expense.
// Without this, other nodes could not name new content while a majority of the name's replicas are
// full.
func (b *ballast) allowSmall(bytes int) bool {
	if b.dir == "" || bytes > maxSmallEntry {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.spent+bytes > smallBudget {
		return false
	}
	b.spent += bytes
	return true
}

// fill writes the missing ballast files. The caller holds mu.
func (b *ballast) fill() error {
	err := b.disk.MkdirAll(b.dir, 0o700)
	var bytes []byte
	for i := 0; i < ballastFiles && err == nil; i++ {
		if info, e := b.disk.Stat(b.path(i)); e == nil && info.Size() == ballastBytes {
			continue
		}
		if bytes == nil { // random bytes, which no file system can compress
			bytes = make([]byte, ballastBytes)
			_, _ = rand.NewChaCha8([32]byte{}).Read(bytes)
		}
		err = b.write(b.path(i), bytes)
	}
	if err != nil {
		return fmt.Errorf("reserving space for the metadata: %w", wrapFull(err))
	}
	return nil
}

func (b *ballast) write(path string, data []byte) error {
	f, err := b.disk.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, ignoreAbsent(b.disk.Remove(path)))
	}
	return nil
}

func ignoreAbsent(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// retry repeats an operation that fails for lack of space while there is ballast to release.
func (b *ballast) retry(do func() error) error {
	for {
		err := do()
		if !isNoSpace(err) || !b.release() {
			return err
		}
	}
}

func isNoSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// ballastFile is a database file whose writes must not fail for lack of space.
type ballastFile struct {
	vfs.File
	ballast *ballast
}

func (f *ballastFile) Write(p []byte) (n int, err error) {
	err = f.ballast.retry(func() error {
		more, err := f.File.Write(p[n:])
		n += more
		return err
	})
	return n, err
}

// backoffFile is a database file whose writes may fail for lack of space. Pebble retries them
// immediately and indefinitely, so a failed write sleeps to avoid spinning.
type backoffFile struct{ vfs.File }

func (f *backoffFile) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	return n, backOff(err)
}

func backOff(err error) error {
	if isNoSpace(err) {
		time.Sleep(ballastRetryDelay)
	}
	return err
}
