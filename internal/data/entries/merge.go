package entries

import (
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// mergeAll keeps entries that were checked, unless something forbids it, and reports of each
// whether it, or what replaces it, is kept now. With accept they are ones whose ballots must
// have been promised.
func (e *Entries) mergeAll(all []storage.Merging, accept bool) (kept []bool, err error) {
	for len(all) > 0 {
		n := different(all)
		some, err := e.mergeDifferent(all[:n], accept)
		if err != nil {
			return nil, err
		}
		kept, all = append(kept, some...), all[n:]
	}
	return kept, nil
}

// different is how many entries there are before a name comes again.
func different(all []storage.Merging) int {
	seen := make(map[protocol.EntryName]bool, len(all))
	for i, m := range all {
		if seen[m.Entry.EntryName] {
			return i
		}
		seen[m.Entry.EntryName] = true
	}
	return len(all)
}

// mergeDifferent is mergeAll of entries whose names are all different.
func (e *Entries) mergeDifferent(all []storage.Merging, accept bool) ([]bool, error) {
	kept := make([]bool, len(all))
	var taken []storage.Merging
	unlock := e.lockFor(all)
	for i, m := range all {
		// Who has not forgotten yet what is long past brings it back.
		past := e.isPast(m.Entry)
		kept[i] = past || e.buckets[m.Entry.Bucket()].promises.Takes(time.Now(), m.Entry.EntryName, m.Entry.Stamp, accept)
		if kept[i] && !past {
			taken = append(taken, m)
		}
	}
	merged, err := e.store.MergeAll(taken)
	unlock()
	if err != nil {
		return nil, err
	}
	for i, m := range taken {
		e.tell(m.Entry, merged[i])
	}
	return kept, nil
}

// lockFor locks this node's part in keeping the buckets of entries, in their order: so no two
// wait for each other.
func (e *Entries) lockFor(all []storage.Merging) (unlock func()) {
	buckets := storage.BucketsOf(all)
	for _, i := range buckets {
		e.buckets[i].mu.Lock()
	}
	return func() {
		for _, i := range buckets {
			e.buckets[i].mu.Unlock()
		}
	}
}

// tell tells those who want to know what came of an entry.
func (e *Entries) tell(entry *protocol.Entry, m storage.Merged) {
	if m.Taken {
		e.changes.add(entry.EntryName)
		if entry.Space == protocol.SpacePins {
			e.cfg.Pinned(entry)
		}
	}
	switch {
	case m.Other == nil:
	case m.Taken && !entry.Knows(m.Other.Stamp):
		e.cfg.Lost(m.Other)
	case !m.Taken && !m.Other.Knows(entry.Stamp):
		e.cfg.Lost(entry)
	}
}
