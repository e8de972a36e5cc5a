package entries

import (
	"time"

	"github.com/meshnode/meshnode/internal/core/data/pins"
	"github.com/meshnode/meshnode/internal/core/data/trash"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

const (
	// backupAge is how long a tombstone of the namespace or of a user's pin is kept at least, even if
	// every member has seen it. withheld.go handles a node that is restored from an older backup.
	backupAge = 90 * 24 * time.Hour
	// forgetAfter is how long memos, locks, the entries of the trash and the tombstones of files' pins
	// are kept. The tree removes such a pin again if it returns, because no file needs it.
	forgetAfter = 30 * 24 * time.Hour
	// expireEvery is how often expired entries are dropped.
	expireEvery = time.Hour
)

// latestHorizon returns the furthest that the horizon may advance now.
func (r *localReplica) latestHorizon() int64 { return r.cfg.Clock().Add(-backupAge).UnixMicro() }

// expired reports whether an entry may be dropped.
func (r *localReplica) expired(entry *protocol.Entry) bool {
	if entry.Space.IsNamespace() || pins.IsUserPin(entry.EntryName) {
		return entry.Deleted && entry.Stamp.At < r.coverage.horizon()
	}

	isPin := entry.Space == protocol.SpacePins && !entry.Deleted && !trash.IsItem(entry.EntryName)
	if isPin || entry.Stamp.At >= r.cfg.Clock().Add(-forgetAfter).UnixMicro() {
		return false
	}
	job, isKey := entry.KeyedJob()
	return !isKey || r.cfg.Clock().After(job.Until)
}

// expirePromises frees the promises of buckets that are no longer written.
func (r *localReplica) expirePromises() {
	for i := range r.buckets {
		k := &r.buckets[i]
		k.mu.Lock()
		k.promises.Expire(time.Now())
		k.mu.Unlock()
	}
}

// dropExpired drops the expired entries.
func (r *localReplica) dropExpired() {
	for _, space := range protocol.Spaces() {
		err := r.store.Scan(protocol.List{Space: space}, func(records protocol.Records) (bool, error) {
			if !r.expired(records.Entry()) {
				return true, nil
			}
			return true, r.store.Drop(storage.VersionOf(records))
		})
		if err != nil {
			r.cfg.Logger.Warn("failed to drop expired entries", "space", space, "error", err)
		}
	}
}
