package entries

import (
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// mergeAll stores verified entries, and reports for each whether it, or a record that supersedes
// it, is now stored. With accept, an entry is stored only if its ballot was promised.
func (r *localReplica) mergeAll(all []storage.Merging, accept bool) (kept []bool, err error) {
	for len(all) > 0 {
		n := distinctPrefix(all)
		some, err := r.mergeDistinct(all[:n], accept)
		if err != nil {
			return nil, err
		}
		kept, all = append(kept, some...), all[n:]
	}
	return kept, nil
}

// distinctPrefix returns the number of entries before the first repeated name.
func distinctPrefix(all []storage.Merging) int {
	seen := make(map[protocol.EntryName]bool, len(all))
	for i, m := range all {
		if seen[m.Entry.EntryName] {
			return i
		}
		seen[m.Entry.EntryName] = true
	}
	return len(all)
}

func (r *localReplica) mergeDistinct(all []storage.Merging, accept bool) ([]bool, error) {
	kept := make([]bool, len(all))
	var taken []storage.Merging
	unlock := r.lockFor(all)
	for i, m := range all {
		if r.hasMoved(m.Entry.Space) {
			continue
		}
		if kept[i] = r.expired(m.Entry) && r.head(m.Entry.EntryName).IsZero(); kept[i] {
			continue // a replica that has not dropped it yet must not bring it back
		}
		if kept[i] = r.admits(m.Entry, accept); kept[i] {
			taken = append(taken, m)
		}
	}
	merged, err := r.store.MergeAll(taken)
	unlock()
	if err != nil {
		return nil, err
	}
	for i, m := range taken {
		if merged[i].Taken {
			r.clocks.stored(m.Entry.Stamp)
			r.changes.add(m.Entry.EntryName)
			r.cfg.Stored(merged[i].Other, m.Entry)
		}
	}
	return kept, nil
}

// admits reports whether this node's promises allow storing an entry. Promises protect only the
// head, so a concurrent record from another partition gets in even while the name is busy. The
// caller holds the bucket's lock.
func (r *localReplica) admits(entry *protocol.Entry, accept bool) bool {
	return r.buckets[entry.Bucket()].promises.Takes(time.Now(), entry.EntryName, entry.Stamp, accept) ||
		!accept && entry.Stamp.Compare(r.head(entry.EntryName)) <= 0
}

// head returns the highest stamp stored under a name, or the zero stamp.
func (r *localReplica) head(name protocol.EntryName) protocol.Stamp {
	_, entry, err := r.store.Get(name)
	if err != nil {
		return protocol.Stamp{}
	}
	return entry.Stamp
}

// lockFor locks the buckets of the entries, in ascending order to avoid deadlock.
func (r *localReplica) lockFor(all []storage.Merging) (unlock func()) {
	buckets := storage.BucketsOf(all)
	for _, i := range buckets {
		r.buckets[i].mu.Lock()
	}
	return func() {
		for _, i := range buckets {
			r.buckets[i].mu.Unlock()
		}
	}
}
