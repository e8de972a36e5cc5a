package storage

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"

	"github.com/meshnode/meshnode/protocol"
)

// The store has had these formats. Data that is not mentioned here is the same in all of them.
//
//   - Format 1 had no leases, pins or garbage collection, so it does not record what to retain.
//   - Format 2 adds formatKey, which confirms that all older content has been given roots.
//   - Format 3 writes the receipts of a report together, which earlier releases cannot read.
//   - Format 4 gives a path a version vector and possibly several records, which earlier releases
//     would drop.
//   - Format 5 may keep the leaves of a file joined, where earlier releases would not find them.
//   - Format 6 has a catalog of its jobs, which earlier releases would leave outdated.
//   - Format 7 moves keys and locks from the entries to rows of their own, where earlier releases would not find them.

const (
	formatKey = "format"
	format    = 7
	// witnessKey is where format 1 releases save their counts on a clean shutdown. They delete or
	// overwrite it when they open the store. If it still matches the copy in formatKey, no such
	// release has run since and added content that has no root.
	witnessKey = "counts"

	// databaseFormat is the format of Pebble's own files. It is not pebble.FormatNewest, because a program that embeds
	// a node may link a newer Pebble. That would convert the store, and the program's previous build could not open it.
	databaseFormat = pebble.FormatValueSeparation
	// databaseMarker names the file in which Pebble records that format, such as marker.format-version.000011.024.
	databaseMarker = "format-version"
)

var (
	// ErrUnnamed is returned by Collect until the content left by a format 1 release has been given
	// roots. See Store.Named.
	ErrUnnamed = errors.New("files stored by an earlier release have not been marked for retention yet: try again in a minute")
	errNewer   = errors.New("a later release of meshnode has written it: update this one")
)

// checkDatabaseFormat returns errNewer if a newer Pebble has converted the database in dir. Pebble's own error for
// that has no type, and so would pass for damage.
func checkDatabaseFormat(disk vfs.FS, dir string) error {
	marker, err := atomicfs.ReadMarker(disk, dir, databaseMarker)
	if err != nil { // the store is new, or opening it will report the fault
		return nil
	}
	found, err := strconv.ParseUint(marker, 10, 64)
	if err != nil { // likewise
		return nil
	}
	if found > uint64(pebble.FormatNewest) {
		return fmt.Errorf("its database has Pebble's format %d, and this build reads up to %d: %w",
			found, pebble.FormatNewest, errNewer)
	}
	return nil
}

// loadFormat determines whether all content has roots. That is trivially true of an empty store, so
// its format is written before anything else.
func (s *Store) loadFormat() error {
	b, err := s.meta.getInternal(formatKey)
	if errors.Is(err, ErrNotFound) {
		var empty bool
		if empty, err = s.raw.isEmpty(); err == nil && empty {
			return s.writeFormat()
		}
	}
	if err != nil {
		return err
	}
	if len(b) > 0 && b[0] > format {
		return errNewer
	}
	witness, err := s.meta.getInternal(witnessKey)
	if err != nil && !errors.Is(err, ErrNotFound) {
		return err
	}
	s.named.Store(len(b) > 1 && bytes.Equal(b[1:], witness))
	switch {
	case !s.named.Load(): // the saved counts predate the old release's writes
		return s.meta.deleteInternal(countsKey)
	case b[0] < format:
		return s.writeFormat()
	}
	return nil
}

// Named reports whether all content that must be retained has a root, as Collect requires. It is
// false after a format 1 release has used the store. The caller must then lease that content or
// list it in Kept, and call SetNamed.
func (s *Store) Named() bool { return s.named.Load() }

// SetNamed records that the existing content is now leased or will be listed in Kept. Once it has
// returned, the record survives a crash or a power failure.
func (s *Store) SetNamed() error {
	release, err := s.use()
	if err != nil {
		return err
	}
	defer release()
	if err = s.meta.logs.sync(); err == nil { // the leases must be durable first
		err = s.writeFormat()
	}
	if err != nil {
		return fmt.Errorf("recording that the store in %s is of format %d: %w", s.dir, format, wrapFull(err))
	}
	return nil
}

func (s *Store) writeFormat() error {
	blocks, size := s.Stats()
	witness := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(blocks)), uint64(size))
	batch := s.meta.newBatch()
	defer batch.Close()
	err := errors.Join(
		batch.Set(spaceKey(internalSpace, witnessKey), witness, nil),
		batch.Set(spaceKey(internalSpace, formatKey), append([]byte{format}, witness...), nil))
	if err == nil {
		err = batch.Commit(pebble.Sync)
	}
	if err == nil {
		err = s.meta.logs.sync()
	}
	s.named.Store(err == nil)
	return err
}

// Tops lists the roots of the files and directories in a store, complete or not. These are the
// UnixFS blocks that no other UnixFS block links to.
type Tops struct {
	All []protocol.CID
	// Shuffled contains the roots that are shuffle files written by tasks.
	Shuffled map[protocol.CID]bool
}

// Tops finds the roots of all files and directories. It keeps every CID in memory, and reads the
// blocks that may have links one at a time.
func (s *Store) Tops(ctx context.Context) (Tops, error) {
	release, err := s.use()
	if err != nil {
		return Tops{}, err
	}
	defer release()
	out := Tops{Shuffled: map[protocol.CID]bool{}}
	out.All, err = s.unlinked(ctx, func(c protocol.CID) (bool, error) {
		if c.Codec() == protocol.CodecDagCBOR { // a job document
			return false, s.noteShuffle(ctx, c, out.Shuffled)
		}
		return true, nil
	})
	if err != nil {
		return Tops{}, fmt.Errorf("looking for files and folders: %w", err)
	}
	return out, nil
}

// noteShuffle adds the file of doc to files if doc describes a shuffle.
func (s *Store) noteShuffle(ctx context.Context, doc protocol.CID, files map[protocol.CID]bool) error {
	data, err := s.get(ctx, doc)
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	var shuffle protocol.Shuffle
	if err == nil && protocol.Decode(data, &shuffle) == nil && shuffle.File.Defined() {
		files[shuffle.File] = true
	}
	return err
}
