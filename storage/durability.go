package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	flatfs "github.com/ipfs/go-ds-flatfs"

	"github.com/meshnode/meshnode/internal/base/disk"
)

// The modification time of syncedFile is the time up to which all writes are on disk. After an
// unclean shutdown, Open verifies the newer block files, because a power failure can leave a file
// with the right length and wrong content. Older files need no check, however large the store is.
const syncedFile = "synced"

// clockSlack is how far a file's modification time may precede the write, because the kernel uses a
// coarse clock.
const clockSlack = time.Second

// syncMarker maintains the syncedFile of the store in dir.
type syncMarker struct{ dir string }

// advance records that all writes before at are on disk.
func (m syncMarker) advance(at time.Time) {
	// If this fails, the next Open only verifies more files than necessary.
	path := filepath.Join(m.dir, syncedFile)
	if err := os.Chtimes(path, at, at); errors.Is(err, fs.ErrNotExist) && os.WriteFile(path, nil, 0o600) == nil {
		_ = os.Chtimes(path, at, at)
	}
}

// create records that nothing in a new store is on disk yet. Without syncedFile, the store
// would look like one from an earlier release, whose blocks are trusted.
func (m syncMarker) create() error {
	if _, err := os.Stat(filepath.Join(m.dir, "blocks")); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := os.OpenFile(filepath.Join(m.dir, syncedFile), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	err = errors.Join(os.Chtimes(f.Name(), time.Unix(0, 0), time.Unix(0, 0)), f.Sync(), f.Close())
	if dir, e := os.Open(m.dir); e == nil {
		err = errors.Join(err, dir.Sync(), dir.Close())
	}
	return err
}

// unsyncedSince returns the time after which writes may not have reached the disk.
func (m syncMarker) unsyncedSince() time.Time {
	info, err := os.Stat(filepath.Join(m.dir, syncedFile))
	if err != nil { // the store is from an earlier release
		return time.Now()
	}
	return info.ModTime().Add(-clockSlack)
}

// blockLayout shards by two characters. That gives 1,024 directories, so a million blocks make about
// a thousand files in each.
var blockLayout = flatfs.NextToLast(2)

// openBlocks opens or creates the block directory.
func openBlocks(dir string) (*flatfs.Datastore, error) {
	if err := ensureLayout(dir, blockLayout); err != nil {
		return nil, fmt.Errorf("preparing the folder of the blocks: %w", err)
	}
	return flatfs.CreateOrOpen(dir, blockLayout, false)
}

// ensureLayout makes sure that the sharding file is intact. Flatfs does not sync that file and
// cannot open without it.
func ensureLayout(dir string, layout *flatfs.ShardIdV1) error {
	path := filepath.Join(dir, flatfs.SHARDING_FN)
	text := []byte(layout.String() + "\n")
	if b, err := os.ReadFile(path); err == nil && len(bytes.Trim(b, "\x00")) > 0 {
		return nil // flatfs reports a different layout itself
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return ReplaceFile(path, text, true)
}

// ReplaceFile writes a file with mode 0600 atomically, so that a crash leaves either the old or the
// new content. If sync is set, the same holds for a power failure, and the file is on disk when
// ReplaceFile returns.
func ReplaceFile(path string, data []byte, sync bool) error {
	return disk.ReplaceFile(path, data, sync)
}
