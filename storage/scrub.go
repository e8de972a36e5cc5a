package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"syscall"

	"github.com/meshnode/meshnode/protocol"
)

// DefaultScrubRate is the default scrub rate in bytes per second. It barely loads a slow disk, and
// covers a terabyte in a day and a half.
const DefaultScrubRate = 8 << 20

// ScrubOptions configures Scrub. The zero value of a field selects its default.
type ScrubOptions struct {
	// BytesPerSecond limits the read rate. The default is DefaultScrubRate, and a negative value
	// means no limit.
	BytesPerSecond int64
	// Progress, if not nil, is called after each block with the number of bytes read so far.
	Progress func(bytes int64)
}

// Scrubbed is the result of a scrub.
type Scrubbed struct {
	Blocks, Bytes int64 // read
	Damaged       int64 // blocks that were deleted as damaged
	Others        int64 // stray files in the block directory, which are left in place
}

// Scrub reads every block from disk and verifies it against its CID. It deletes each corrupt,
// truncated or unreadable block and passes it to report, if that is not nil, so that the caller can
// fetch it from another node. It adds those blocks to Integrity.Lost, and also the ones whose files have
// disappeared. Scrubbing a block does not protect it from collection, and concurrent writes may be
// skipped. If ctx is canceled, Scrub returns the result so far.
func (s *Store) Scrub(ctx context.Context, o ScrubOptions, report func(damaged protocol.CID)) (Scrubbed, error) {
	release, err := s.begin(ctx)
	if err != nil {
		return Scrubbed{}, err
	}
	defer release()
	s.readCache.Clear() // read from the disk, not from the caches
	s.raw.writeCache.Clear()
	r := scrubber{store: s, report: report, progress: o.Progress, limiter: newScrubLimiter(cmp.Or(o.BytesPerSecond, DefaultScrubRate))}
	err = s.raw.eachSmallBlock(ctx, func(c protocol.CID) error { return r.check(ctx, c) })
	if err == nil {
		err = s.raw.eachLargeBlock(ctx, func(c protocol.CID) error { return r.check(ctx, c) }, func(string) { r.done.Others++ })
	}
	if err == nil {
		err = s.integrity.findMissing(ctx)
	}
	if err != nil {
		err = fmt.Errorf("scrubbing the store in %s: %w", s.dir, err)
	}
	return r.done, err
}

// scrubber is the state of one call to Scrub.
type scrubber struct {
	store    *Store
	report   func(protocol.CID)
	progress func(int64)
	limiter  scrubLimiter
	done     Scrubbed
}

func (r *scrubber) check(ctx context.Context, c protocol.CID) error {
	data, err := r.store.raw.load(ctx, c)
	switch {
	case errors.Is(err, ErrNotFound): // deleted during the scrub
		return nil
	case err != nil && !errors.Is(err, syscall.EIO):
		return err
	}
	r.done.Blocks++
	r.done.Bytes += int64(len(data))
	if err != nil || !c.Verify(data) {
		if err := r.damaged(ctx, c); err != nil {
			return err
		}
	}
	if r.progress != nil {
		r.progress(r.done.Bytes)
	}
	return r.limiter.wait(ctx, len(data))
}

func (r *scrubber) damaged(ctx context.Context, c protocol.CID) error {
	gone, err := r.store.integrity.removeDamaged(ctx, c)
	if err != nil || !gone {
		return err
	}
	r.done.Damaged++
	if r.report != nil {
		r.report(c)
	}
	return nil
}
