package storage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
)

// Compact rewrites the database, so that its files no longer contain what was deleted before the call. Metadata and
// small blocks otherwise linger in tables and logs until later writes displace them. A table that a reader is using
// goes when that reader has finished.
//
// Compact takes time in proportion to the size of the database. It waits for collections and snapshots, and fails
// with ErrFull on a full disk.
func (s *Store) Compact(ctx context.Context) error {
	release, err := s.begin(ctx)
	if err != nil {
		return err
	}
	defer release()
	select {
	case s.usage.turn <- struct{}{}: // a snapshot copies the logs
		defer func() { <-s.usage.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}

	if err = s.checkSpace(logGrowth); err == nil {
		err = s.meta.compact(ctx, filepath.Join(s.dir, metaDir))
	}
	if err != nil {
		return fmt.Errorf("compacting the store in %s: %w", s.dir, wrapFull(err))
	}
	return nil
}

// compact empties the logs of the database in dir, and merges all its tables.
func (db *database) compact(ctx context.Context, dir string) error {
	if err := db.logs.emptyAfter(dir, db.Flush); err != nil {
		return err
	}
	return db.Compact(ctx, []byte{0}, []byte{0xff}, false)
}

// emptyAfter calls flush, which must make the logs in dir obsolete, and then empties those logs. Pebble keeps
// obsolete logs for reuse, and overwrites them only as far as the new records reach.
func (l *lazyFS) emptyAfter(dir string, flush func() error) error {
	l.isEmptying.Store(true)
	defer l.isEmptying.Store(false)

	l.reusing.Lock() // so that no log changes its name during the listing
	names, err := l.List(dir)
	l.reusing.Unlock()
	if err != nil {
		return err
	}
	if err := flush(); err != nil {
		return err
	}

	l.reusing.Lock()
	defer l.reusing.Unlock()
	for _, name := range names {
		if strings.HasSuffix(name, logSuffix) {
			err = errors.Join(err, l.empty(l.PathJoin(dir, name)))
		}
	}
	return err
}

// empty replaces an obsolete log with an empty file, unless it is gone. The caller holds reusing.
func (l *lazyFS) empty(name string) error {
	if _, err := l.Stat(name); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return l.ballast.retry(func() error {
		f, err := l.FS.Create(name, "")
		if err != nil {
			return err
		}
		return f.Close()
	})
}
