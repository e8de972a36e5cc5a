package storage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"syscall"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

// DefaultScrubRate is how many bytes a second are scrubbed: a slow disk does not
// notice, and a terabyte takes a day and a half.
const DefaultScrubRate = 8 << 20

// ScrubOptions is how to scrub. The zero value of a field means its default.
type ScrubOptions struct {
	// BytesPerSecond bounds how fast blocks are read: DefaultScrubRate. A negative
	// one sets no bound.
	BytesPerSecond int64
	// Progress is told how many bytes were read, after each block; nil for nobody.
	Progress func(bytes int64)
}

// Scrubbed is what came of scrubbing.
type Scrubbed struct {
	Blocks, Bytes int64 // read
	Damaged       int64 // blocks, of these, that were removed
	Others        int64 // files among those of the blocks that are none; they are left
}

// Scrub reads every block from the disk and holds it against its name. One that is
// damaged, cut off or cannot be read is removed, and then told to report, which
// may be nil: it can be fetched again from whoever has it. To scrub is no use of a
// block. What is written meanwhile may be left out. It ends early, with what was
// done until then, when ctx ends.
func (s *Store) Scrub(ctx context.Context, o ScrubOptions, report func(damaged protocol.CID)) (Scrubbed, error) {
	release, err := s.begin(ctx)
	if err != nil {
		return Scrubbed{}, err
	}
	defer release()
	s.recent.clear() // it is the disk that counts
	s.fresh.clear()
	r := scrubbing{store: s, report: report, progress: o.Progress, pace: newPace(o.BytesPerSecond)}
	err = s.smallNames(ctx, func(c protocol.CID) error { return r.check(ctx, c) })
	if err == nil {
		err = s.files(ctx, func(_ string, c protocol.CID, _ fs.DirEntry) error { return r.check(ctx, c) },
			func(string) { r.done.Others++ })
	}
	if err != nil {
		err = fmt.Errorf("scrubbing the store in %s: %w", s.dir, err)
	}
	return r.done, err
}

// scrubbing is a Scrub that runs.
type scrubbing struct {
	store    *Store
	report   func(protocol.CID)
	progress func(int64)
	pace     pace
	done     Scrubbed
}

func (r *scrubbing) check(ctx context.Context, c protocol.CID) error {
	data, err := r.store.load(ctx, c)
	switch {
	case errors.Is(err, ErrNotFound): // removed meanwhile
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
	return r.pace.wait(ctx, len(data))
}

func (r *scrubbing) damaged(ctx context.Context, c protocol.CID) error {
	gone, err := r.store.removeDamaged(ctx, c)
	if err != nil || !gone {
		return err
	}
	r.done.Damaged++
	if r.report != nil {
		r.report(c)
	}
	return nil
}

// pace holds a reader to a rate.
type pace struct {
	rate int64     // bytes a second; none if not positive
	next time.Time // no more is read before
}

func newPace(rate int64) pace {
	if rate == 0 {
		rate = DefaultScrubRate
	}
	return pace{rate: rate, next: time.Now()}
}

// paceSlack is how far ahead of the rate a reader may be: to wait for each of many
// small blocks would cost more than they do.
const paceSlack = 10 * time.Millisecond

// wait returns when n more bytes have been due.
func (p *pace) wait(ctx context.Context, n int) error {
	if p.rate <= 0 {
		return ctx.Err()
	}
	// Time that was lost is not made up for: nothing is read in a burst.
	p.next = later(p.next, time.Now().Add(-paceSlack)).Add(time.Duration(float64(n) / float64(p.rate) * float64(time.Second)))
	ahead := time.Until(p.next)
	if ahead < paceSlack {
		return ctx.Err()
	}
	timer := time.NewTimer(ahead)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
