// Package wallog repairs the write-ahead logs of a Pebble database after a power failure.
package wallog

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"

	pebblelog "github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/wal"
)

// Cut describes a log that was truncated.
type Cut struct {
	Aside string // path of a copy of the log as it was found
	Bytes int64  // bytes discarded
}

// Repair truncates each log at its first damaged record, after copying it to aside.
func Repair(disk vfs.FS, dir, aside string) (repaired []Cut, err error) {
	logs, err := wal.Scan(wal.Dir{FS: disk, Dirname: dir})
	for i := 0; i < len(logs) && err == nil; i++ {
		var m *Cut
		if m, err = repairLog(disk, logs[i], aside, i == len(logs)-1); m != nil {
			repaired = append(repaired, *m)
		}
	}
	if err != nil {
		return repaired, fmt.Errorf("repairing the log: %w", err)
	}
	return repaired, nil
}

// repairLog returns nil for an intact log. Only the last log may end in the middle of a record.
func repairLog(disk vfs.FS, log wal.LogicalLog, aside string, last bool) (*Cut, error) {
	whole, damage := validPrefix(log)
	if damage == nil || last && errors.Is(damage, pebblelog.ErrUnexpectedEOF) {
		return nil, nil
	}
	if !pebblelog.IsInvalidRecord(damage) {
		return nil, damage
	}
	_, path := log.SegmentLocation(0) // this database's logs have one file each
	info, err := disk.Stat(path)
	if err != nil {
		return nil, err
	}
	m := &Cut{Aside: filepath.Join(aside, fmt.Sprintf("%s-%d", filepath.Base(path), info.ModTime().Unix())), Bytes: info.Size() - whole}
	if err := copyDurably(disk, path, m.Aside); err != nil {
		return nil, err
	}
	return m, truncateFile(disk, path, whole)
}

// validPrefix returns the number of bytes before a log's first damaged record, and the error found
// there.
func validPrefix(log wal.LogicalLog) (size int64, damage error) {
	r := log.OpenForRead()
	defer r.Close()
	for {
		one, at, err := r.NextRecord()
		if err == nil {
			_, err = io.Copy(io.Discard, one)
		}
		switch {
		case errors.Is(err, io.EOF):
			return at.Physical, nil
		case err != nil:
			return at.Physical, err
		}
	}
}

// copyDurably copies a file and returns when the copy is on disk.
func copyDurably(disk vfs.FS, path, to string) error {
	if err := disk.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	if err := vfs.Copy(disk, path, to); err != nil {
		return err
	}
	return SyncDir(disk, filepath.Dir(to))
}

// truncateFile truncates a file to size and returns when the change is on disk.
func truncateFile(disk vfs.FS, path string, size int64) error {
	from, err := disk.Open(path)
	if err != nil {
		return err
	}
	defer from.Close()
	short := path + ".short"
	to, err := disk.Create(short, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = io.CopyN(to, from, size)
	if err == nil {
		err = to.Sync()
	}
	if err = errors.Join(err, to.Close()); err == nil {
		err = disk.Rename(short, path)
	}
	if err != nil {
		return err
	}
	return SyncDir(disk, filepath.Dir(path))
}

// SyncDir flushes a directory's entries to disk.
func SyncDir(disk vfs.FS, path string) error {
	dir, err := disk.OpenDir(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
