package storage

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/wal"

	"github.com/meshnode/meshnode/internal/base/disk"
)

// ErrDamaged means that the store's database cannot be opened, for example because the disk lost
// part of it. Rebuild recovers what remains.
var ErrDamaged = errors.New("the store's database is damaged")

const (
	metaDir = "meta"
	// rebuiltDir holds the database that will replace the damaged one.
	rebuiltDir = "meta.new"
	// seqSpace is the key space for the sequence numbers of recovered keys during a rebuild.
	seqSpace = 0xfe
)

// wrapDamaged wraps an error from opening the database in ErrDamaged, unless the cause is a lack of
// space or permission.
func wrapDamaged(err error) error {
	if err == nil || isNoSpace(err) || errors.Is(err, fs.ErrPermission) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrDamaged, err)
}

// Rebuild replaces the database of the store in dir with a new one that contains all readable data
// from the old one. It moves the old database aside and returns its path. Unreadable small blocks,
// names and metadata are lost, although other nodes may have copies. It returns ErrInUse if the
// store is open.
func Rebuild(dir string) (aside string, err error) {
	lock, err := lockFile(filepath.Join(dir, lockName))
	if err != nil {
		return "", err
	}
	defer unlockFile(lock)
	old, fresh := filepath.Join(dir, metaDir), filepath.Join(dir, rebuiltDir)
	if err := checkDatabaseFormat(vfs.Default, old); err != nil { // its tables would all seem unreadable
		return "", fmt.Errorf("rebuilding the database in %s: %w", dir, err)
	}
	aside = filepath.Join(dir, damagedDir, fmt.Sprintf("%s-%d", metaDir, time.Now().Unix()))
	err = errors.Join(os.RemoveAll(fresh), os.MkdirAll(filepath.Dir(aside), 0o700), os.RemoveAll(filepath.Join(dir, seatFile)))
	if err == nil {
		err = salvage(old, fresh)
	}
	if err == nil {
		err = os.Rename(old, aside)
	}
	if err == nil {
		err = finishRebuild(dir)
	}
	if err != nil {
		return "", fmt.Errorf("rebuilding the database in %s: %w", dir, wrapFull(err))
	}
	return aside, nil
}

// finishRebuild moves a rebuilt database into place if no database is there.
func finishRebuild(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, metaDir)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	err := os.Rename(filepath.Join(dir, rebuiltDir), filepath.Join(dir, metaDir))
	if errors.Is(err, fs.ErrNotExist) { // the store is new
		return nil
	}
	return errors.Join(err, disk.SyncDir(dir))
}

// salvage copies the readable data of a database into a new one.
func salvage(old, fresh string) (err error) {
	db, err := openDatabase(vfs.Default, newBallast(vfs.Default, ""), fresh, false)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	files, err := os.ReadDir(old)
	if err != nil {
		return err
	}
	for _, f := range files {
		if strings.HasSuffix(f.Name(), ".sst") {
			if err := copyTable(pebbleOf(db), filepath.Join(old, f.Name())); err != nil {
				return err
			}
		}
	}
	if err := copyLogs(pebbleOf(db), old); err != nil {
		return err
	}
	// Clear the derived state, so that it is recomputed. These writes sync, which also makes the
	// earlier ones durable. No earlier sync is needed, because an interrupted rebuild starts over.
	return errors.Join(
		db.DeleteRange([]byte{seqSpace}, []byte{seqSpace + 1}, pebble.Sync),
		db.DeleteRange([]byte{completeSpace}, []byte{completeSpace + 1}, pebble.Sync),
		db.Set(spaceKey(internalSpace, coverageKey), nil, pebble.Sync),
		db.Delete(spaceKey(internalSpace, countsKey), pebble.Sync))
}

// copyTable copies the keys of a table that precede its first damaged block or follow its last.
func copyTable(db *pebble.DB, path string) error {
	f, err := vfs.Default.Open(path)
	if err != nil {
		return err
	}
	readable, err := sstable.NewSimpleReadable(f)
	if err != nil {
		return errors.Join(err, f.Close())
	}
	o := &pebble.Options{}
	o.EnsureDefaults()
	table, err := sstable.NewReader(context.Background(), readable, o.MakeReaderOptions())
	if err != nil { // the whole table is unreadable
		return nil
	}
	defer table.Close()
	it, err := table.NewIter(sstable.NoTransforms, nil, nil, sstable.AssertNoBlobHandles)
	if err != nil {
		return nil
	}
	defer it.Close()
	for kv := it.First(); kv != nil; kv = it.Next() {
		if value, _, e := kv.Value(nil); e == nil {
			err = errors.Join(err, copyKey(db, kv.K.UserKey, uint64(kv.SeqNum()), kv.Kind(), value))
		}
	}
	if it.Error() == nil {
		return err
	}
	for kv := it.Last(); kv != nil; kv = it.Prev() {
		if value, _, e := kv.Value(nil); e == nil {
			err = errors.Join(err, copyKey(db, kv.K.UserKey, uint64(kv.SeqNum()), kv.Kind(), value))
		}
	}
	return err
}

// copyKey copies one version of a key unless another table supplied a newer one.
func copyKey(db *pebble.DB, key []byte, age uint64, kind pebble.InternalKeyKind, value []byte) error {
	note := append([]byte{seqSpace}, key...)
	was, done, err := db.Get(note)
	if err == nil {
		newer := binary.BigEndian.Uint64(was) > age
		if err := done.Close(); err != nil || newer {
			return err
		}
	} else if !errors.Is(err, pebble.ErrNotFound) {
		return err
	}
	batch := db.NewBatch()
	defer batch.Close()
	err = batch.Set(note, binary.BigEndian.AppendUint64(nil, age), nil)
	switch kind {
	case pebble.InternalKeyKindSet, pebble.InternalKeyKindSetWithDelete:
		err = errors.Join(err, batch.Set(key, value, nil))
	default:
		err = errors.Join(err, batch.Delete(key, nil))
	}
	return errors.Join(err, batch.Commit(pebble.NoSync))
}

// copyLogs replays the write-ahead logs, which are at least as new as every table.
func copyLogs(db *pebble.DB, dir string) error {
	logs, err := wal.Scan(wal.Dir{FS: vfs.Default, Dirname: dir})
	if err != nil {
		return err
	}
	for _, log := range logs {
		if err := copyLog(db, log); err != nil {
			return err
		}
	}
	return nil
}

func copyLog(db *pebble.DB, log wal.LogicalLog) error {
	r := log.OpenForRead()
	defer r.Close()
	for {
		record, _, err := r.NextRecord()
		if err != nil { // the end of the log, or of its readable part
			return nil
		}
		data, err := io.ReadAll(record)
		if err != nil {
			return nil
		}
		batch := db.NewBatch()
		if batch.SetRepr(data) != nil || batch.Empty() {
			continue
		}
		if err := db.Apply(batch, pebble.NoSync); err != nil {
			return err
		}
	}
}
