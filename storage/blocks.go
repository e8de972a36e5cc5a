package storage

import (
	"context"
	"encoding/base32"
	"errors"
	"fmt"

	"github.com/ipfs/go-datastore"

	"github.com/meshnode/meshnode/protocol"
)

// blockKey returns the flatfs key of c. Flatfs allows only upper-case letters and digits. The key
// includes the codec, because the same bytes have different links under different codecs.
func blockKey(c protocol.CID) datastore.Key {
	return datastore.RawKey("/" + base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString([]byte(c)))
}

func (s *Store) stripe(c protocol.CID) int { return int(c[len(c)-1]) % stripes }

// Has reports whether the block is stored.
func (s *Store) Has(ctx context.Context, c protocol.CID) (bool, error) {
	release, err := s.use()
	if err != nil {
		return false, err
	}
	defer release()
	if !c.Defined() {
		return false, nil
	}
	for {
		runs := s.usage.touch(c)
		here, err := s.has(ctx, c)
		if err != nil || !here || s.usage.touch(c) == runs {
			return here, err
		}
	}
}

func (s *Store) has(ctx context.Context, c protocol.CID) (bool, error) {
	if s.readCache.Get(c) != nil { // typically a block from which many tasks each read a few lines
		return true, nil
	}
	size, err := s.sizeOf(ctx, c)
	if errors.Is(err, ErrNotFound) {
		return false, s.integrity.noticeMissing(ctx, c)
	}
	// A power failure may leave a new file empty.
	return err == nil && (size > 0 || c.Verify(nil)), err
}

// Size returns the size of a stored block, or ErrNotFound.
func (s *Store) Size(ctx context.Context, c protocol.CID) (int64, error) {
	release, err := s.use()
	if err != nil {
		return 0, err
	}
	defer release()
	return s.sizeOf(ctx, c)
}

// sizeOf is Size for a caller that already holds the store open.
func (s *Store) sizeOf(ctx context.Context, c protocol.CID) (int64, error) {
	if !c.Defined() {
		return 0, ErrNotFound
	}
	size, err := s.raw.size(ctx, c)
	if err != nil {
		return 0, fmt.Errorf("looking up block %s: %w", c, err)
	}
	return int64(size), nil
}

// Get returns a block, or ErrNotFound. A block that is corrupt on disk is deleted, reported as not
// found, and listed by Integrity.Lost. Get also returns the leaves that are read in place; see
// ImportInPlace.
func (s *Store) Get(ctx context.Context, c protocol.CID) ([]byte, error) {
	release, err := s.begin(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	if !c.Defined() {
		return nil, fmt.Errorf("empty CID: %w", ErrNotFound)
	}
	s.usage.touch(c)
	return s.getAnywhere(ctx, c, s.get)
}

// get returns a stored block, without protecting it from garbage collection.
func (s *Store) get(ctx context.Context, c protocol.CID) ([]byte, error) {
	if data := s.readCache.Get(c); data != nil {
		return data, nil
	}
	data, err := s.integrity.loadVerified(ctx, c)
	if err == nil {
		s.readCache.Put(c, data)
	}
	return data, err
}

// Unchecked returns a Getter that does not verify raw blocks against their CIDs. Use it when the
// recipient verifies the blocks, or a checksum of their content.
func (s *Store) Unchecked() Getter { return unchecked{s} }

type unchecked struct{ *Store }

// Get implements Getter.
func (u unchecked) Get(ctx context.Context, c protocol.CID) ([]byte, error) {
	if c.Codec() != protocol.CodecRaw {
		return u.Store.Get(ctx, c)
	}
	release, err := u.begin(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	u.usage.touch(c)
	return u.getAnywhere(ctx, c, u.load)
}

// load leaves only a wrong hash for the recipient to find.
func (u unchecked) load(ctx context.Context, c protocol.CID) ([]byte, error) {
	data, err := u.raw.load(ctx, c)
	size, recorded := u.raw.recordedSize(c)
	if recorded && (err != nil || size != len(data)) {
		return u.integrity.loadVerified(ctx, c)
	}
	return data, err
}

// Add stores a block and returns its CID. Once Add has returned, a crash of the process cannot lose
// the block. A block that is already stored is not written again, unless its file is damaged. If
// there is no space, Add returns ErrFull and leaves nothing behind.
func (s *Store) Add(ctx context.Context, codec uint64, data []byte) (protocol.CID, error) {
	c, _, err := s.AddNew(ctx, codec, data)
	return c, err
}

// AddNew is like Add and also reports whether the block was new.
func (s *Store) AddNew(ctx context.Context, codec uint64, data []byte) (c protocol.CID, isNew bool, err error) {
	if len(data) > protocol.MaxBlock {
		return "", false, fmt.Errorf("%w: a block of %d bytes, at most %d", protocol.ErrTooLarge, len(data), protocol.MaxBlock)
	}
	c = protocol.NewCID(codec, data)
	isNew, err = s.putVerified(ctx, c, data)
	return c, isNew, err
}

// Put is like Add for a block whose CID the caller supplies. It returns ErrMismatch if data does
// not match c.
func (s *Store) Put(ctx context.Context, c protocol.CID, data []byte) error {
	_, err := s.PutNew(ctx, c, data)
	return err
}

// PutNew is like Put and also reports whether the block was new.
func (s *Store) PutNew(ctx context.Context, c protocol.CID, data []byte) (isNew bool, err error) {
	if len(data) > protocol.MaxBlock {
		return false, fmt.Errorf("block %s: %w: %d bytes, at most %d", c, protocol.ErrTooLarge, len(data), protocol.MaxBlock)
	}
	if !c.Verify(data) {
		return false, fmt.Errorf("block %s: %w", c, ErrMismatch)
	}
	return s.putVerified(ctx, c, data)
}

// putVerified writes a block that is known to match c, unless it is already stored.
func (s *Store) putVerified(ctx context.Context, c protocol.CID, data []byte) (isNew bool, err error) {
	release, err := s.begin(ctx)
	if err != nil {
		return false, err
	}
	defer release()
	s.verified.Note(c, data)
	if !IsSmall(len(data)) {
		if err := s.integrity.discardIfDamaged(ctx, c); err != nil {
			return false, fmt.Errorf("writing block %s: %w", c, err)
		}
	}
	isNew, busy, err := s.writeTracked(ctx, c, data)
	for busy != nil && err == nil { // the stored copy is being deleted, so write it again
		<-busy
		isNew, busy, err = s.writeTracked(ctx, c, data)
	}
	if err != nil {
		return false, fmt.Errorf("writing block %s: %w", c, wrapFull(err))
	}
	if isNew && s.integrity.lost.Remove(c) {
		return false, nil // the block belongs to older content, so a failed import must not take it back
	}
	return isNew, nil
}

// writeTracked is like write, and also protects the blocks that c links to, which nothing else may
// reference. The collector cannot delete anything between the write and that protection, so a
// caller that finds the DAG complete through c can rely on it.
func (s *Store) writeTracked(ctx context.Context, c protocol.CID, data []byte) (isNew bool, busy <-chan struct{}, err error) {
	if c.Codec() == protocol.CodecRaw {
		return s.write(ctx, c, data)
	}
	s.usage.arrivals.RLock()
	defer s.usage.arrivals.RUnlock()
	isNew, busy, err = s.write(ctx, c, data)
	if err == nil && busy == nil {
		s.usage.noteDAG(c)
	}
	return isNew, busy, err
}

// write stores a block. If the stored copy is being deleted, write returns a channel that is closed
// when the deletion ends. A file of the wrong length was truncated by a power failure and is
// rewritten. It may have been counted at its full size, so the next Open recounts.
func (s *Store) write(ctx context.Context, c protocol.CID, data []byte) (isNew bool, busy <-chan struct{}, err error) {
	lock := &s.writing[s.stripe(c)]
	lock.Lock()
	defer lock.Unlock()
	size, err := s.raw.sizeBeforeWrite(ctx, c, len(data))
	absent := errors.Is(err, ErrNotFound)
	switch {
	case absent:
		size = 0
	case err != nil:
		return false, nil, err
	case size == len(data):
		_, busy = s.usage.note(c)
		return false, busy, nil
	}
	if !absent {
		s.counts.exact.Store(false)
	}
	if err := s.account.Admit(ctx, int64(len(data)-size), func() error { return s.raw.save(ctx, c, data) }); err != nil {
		return false, nil, err
	}
	if absent {
		s.counts.blocks.Add(1)
	}
	s.flush.touch()
	_, busy = s.usage.note(c)
	return true, busy, nil
}

// Delete removes a block. Deleting a block that is not stored is not an error.
func (s *Store) Delete(ctx context.Context, c protocol.CID) error {
	release, err := s.use()
	if err != nil {
		return err
	}
	defer release()
	if _, err = s.sizeOf(ctx, c); errors.Is(err, ErrNotFound) {
		return nil
	} else if err == nil {
		_, err = s.removeIf(ctx, c, nil)
	}
	return err
}

// removeIf deletes a block if condition is nil or returns true. It clears all completeness marks, since
// any DAG may contain the block.
func (s *Store) removeIf(ctx context.Context, c protocol.CID, condition func() (bool, error)) (gone bool, err error) {
	if err := s.marks.beginRemoval(nil); err != nil {
		return false, fmt.Errorf("removing block %s: %w", c, err)
	}
	defer s.marks.endRemoval()
	s.readCache.Clear()
	_, notJoined := s.raw.joined.Size(c)
	_, gone, err = s.drop(ctx, c, condition)
	s.usage.forget(digestOf(c))
	if notJoined == nil {
		s.tidyJoined(ctx)
	}
	return gone, err
}

// drop deletes a block if condition is nil or returns true. The condition runs with writers of the
// block locked out. The caller must have called beginRemoval.
func (s *Store) drop(ctx context.Context, c protocol.CID, condition func() (bool, error)) (size int, gone bool, err error) {
	lock := &s.writing[s.stripe(c)]
	lock.Lock()
	defer lock.Unlock()
	size, err = s.raw.size(ctx, c)
	if errors.Is(err, ErrNotFound) {
		return 0, false, nil
	}
	remove := true
	if err == nil && condition != nil {
		remove, err = condition()
	}
	if err == nil && remove {
		err = s.raw.erase(ctx, c)
	}
	if err != nil {
		return 0, false, fmt.Errorf("removing block %s: %w", c, err)
	}
	if !remove {
		return 0, false, nil
	}
	s.counts.blocks.Add(-1)
	s.account.Blocks.Add(-int64(size))
	s.flush.touch()
	return size, true, nil
}
