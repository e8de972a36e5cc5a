package entries

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// coverage is the durable record of which namespace buckets are complete on this node.
//
// A bucket becomes complete when this node has received everything from a node on which it is
// complete, or from every storing member; for the only storing member, that is nothing. It stays
// complete, though possibly stale, until this node hands it over and drops it.
type coverage struct {
	store *storage.Entries
	mu    sync.Mutex                     // serializes updates
	state atomic.Pointer[coverageRecord] // immutable
}

// coverageRecord is the stored form of coverage.
type coverageRecord struct {
	// Scope names the mesh and the region. The record is void if the node moves to another one.
	Scope    string                      `cbor:"1,keyasint"`
	Complete [protocol.EntryBuckets]bool `cbor:"2,keyasint"`
	// Horizon is the time, in microseconds, before which tombstones may be dropped.
	Horizon int64 `cbor:"3,keyasint,omitempty"`
}

func openCoverage(cfg Config, hasEntries bool) (*coverage, error) {
	stored, err := cfg.Store.Coverage()
	upgraded := errors.Is(err, storage.ErrNotFound) && hasEntries
	if err != nil && !errors.Is(err, storage.ErrNotFound) {
		return nil, fmt.Errorf("reading which buckets are complete: %w", err)
	}
	c, scope := &coverage{store: cfg.Store}, cfg.Region.MeshID()+"/"+cfg.Region.Region()
	var record coverageRecord
	if protocol.Decode(stored, &record) == nil && record.Scope == scope {
		c.state.Store(&record)
		return c, nil
	}
	record = coverageRecord{Scope: scope}
	storing, known := cfg.Region.Storing()
	if upgraded || known && len(storing) == 1 {
		// Store formats 2 and 3 kept no record. A node that ranks among the replicas of all members
		// was a replica whichever of them were online, so it received every write that it could.
		for bucket := range record.Complete {
			record.Complete[bucket] = slices.Contains(replicasOf(bucket, storing), cfg.ID)
		}
	}
	c.state.Store(&record)
	if err := cfg.Store.SetCoverage(protocol.Encode(record)); err != nil {
		return nil, fmt.Errorf("recording which buckets are complete: %w", err)
	}
	return c, nil
}

func (c *coverage) has(bucket int) bool { return c.state.Load().Complete[bucket] }

func (c *coverage) hasAll() bool { return !slices.Contains(c.state.Load().Complete[:], false) }

func (c *coverage) horizon() int64 { return c.state.Load().Horizon }

// set marks buckets as complete or incomplete.
func (c *coverage) set(buckets []int, complete bool) error {
	return c.update(func(r *coverageRecord) {
		for _, bucket := range buckets {
			r.Complete[bucket] = complete
		}
	})
}

// advance moves the horizon forward.
func (c *coverage) advance(horizon int64) error {
	return c.update(func(r *coverageRecord) { r.Horizon = max(r.Horizon, horizon) })
}

func (c *coverage) update(change func(*coverageRecord)) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	old := c.state.Load()
	next := *old
	change(&next)
	if next == *old {
		return nil
	}
	if err := c.store.SetCoverage(protocol.Encode(next)); err != nil {
		return fmt.Errorf("recording which buckets are complete: %w", err)
	}
	c.state.Store(&next)
	return nil
}
