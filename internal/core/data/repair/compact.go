package repair

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/meshnode/meshnode/storage"
)

// Deleted records and small blocks linger in the files of the store until it is compacted. That rewrites the whole
// database, so a node does it only at a user's request, and after it has erased jobs.

const (
	// erasurePrefix begins a key for each period in which data was erased. The period's start follows, in Unix seconds.
	erasurePrefix = "erasure/"
	erasurePeriod = time.Hour
	// compactAfter counts from the start of a period. Two collections then have followed its end, and deleted the blocks.
	compactAfter = erasurePeriod + 2*collectEvery
)

// NoteErasure schedules a compaction. A restart does not cancel it.
func (c *Collector) NoteErasure() {
	key := erasurePrefix + strconv.FormatInt(time.Now().Truncate(erasurePeriod).Unix(), 10)
	if _, err := c.cfg.Store.GetMeta(key); err == nil {
		return
	}
	if err := c.cfg.Store.PutMeta(key, nil); err != nil && !errors.Is(err, storage.ErrFull) { // the next erasure tries again
		c.cfg.Logger.Warn("failed to schedule a compaction", "error", err)
	}
}

// CollectAndCompact is Collect at a user's request. It leaves no trace of what it deletes in the store's files,
// unless the disk is still too full to rewrite them.
func (c *Collector) CollectAndCompact(ctx context.Context, o storage.CollectOptions) (storage.Collected, error) {
	if o.DryRun {
		return c.Collect(ctx, o)
	}
	c.runErasers(ctx)
	done, err := c.Collect(ctx, o)
	if err != nil {
		return done, err
	}

	err = c.cfg.Store.Compact(ctx)
	if errors.Is(err, storage.ErrFull) {
		c.NoteErasure()
		return done, nil
	}
	return done, err
}

func (c *Collector) runErasers(ctx context.Context) {
	for _, erase := range c.Erasers {
		erase(ctx)
	}
}

// compactIfDue does the compaction that NoteErasure has scheduled.
func (c *Collector) compactIfDue(ctx context.Context) {
	var due []string
	err := c.cfg.Store.ListMeta(erasurePrefix, func(key string, _ []byte) error {
		start, _ := strconv.ParseInt(strings.TrimPrefix(key, erasurePrefix), 10, 64) // a damaged key is due
		if time.Since(time.Unix(start, 0)).Abs() >= compactAfter {
			due = append(due, key)
		}
		return nil
	})
	if err == nil && len(due) > 0 {
		err = c.compact(ctx, due)
	}
	if err != nil && ctx.Err() == nil {
		c.cfg.Logger.Warn("failed to compact the store; retrying later", "error", err)
	}
}

func (c *Collector) compact(ctx context.Context, periods []string) error {
	c.runErasers(ctx)
	if err := c.cfg.Store.Compact(ctx); err != nil {
		return err
	}
	return c.cfg.Store.UpdateMetas(periods, nil)
}
