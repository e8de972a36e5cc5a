package entries

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"sync"

	"github.com/meshnode/meshnode/internal/base/disk"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// A backup that is older than backupAge may have names whose tombstones the mesh has dropped since, and would bring
// them back. A node that starts from one therefore moves its old names to a file, and marks their buckets as incomplete.
// It then gets the tree as a new member does. When a bucket is complete again, its names return, except those that the
// source would have if they still existed. So if all other members were lost and are removed, the whole backup counts.
//
// The file has frames: the horizon of the backup, and then one signed entry in each.

// withheld holds those names. It is safe for concurrent use.
type withheld struct {
	path    string
	horizon int64 // as in the backup

	mu       sync.Mutex
	byBucket map[int][]storage.Merging
}

// withholdOldNames moves the old names of a restored store to the file, if the backup may lack tombstones that have expired.
func (r *localReplica) withholdOldNames() error {
	limit := r.latestHorizon()
	content := &bytes.Buffer{}
	_ = protocol.WriteFrame(content, protocol.Encode(r.coverage.horizon())) // a buffer does not fail
	var old []protocol.Version
	var buckets []int
	hasRecent := false
	err := eachVersion(r.store, func(v protocol.Version) error {
		hasRecent = hasRecent || v.Stamp.At >= limit
		if hasRecent || !v.Name.Space.IsNamespace() {
			return nil
		}
		records, err := r.store.Records(v.Name)
		for _, record := range records {
			_ = protocol.WriteFrame(content, protocol.Encode(record.Signed))
		}
		old = append(old, v)
		buckets = append(buckets, v.Name.Bucket())
		return err
	})
	if err != nil || hasRecent || len(old) == 0 { // a recent entry shows that the backup is recent too
		return err
	}

	if err := disk.ReplaceFile(r.cfg.WithheldFile, content.Bytes(), true); err != nil {
		return err
	}
	if err := r.coverage.set(buckets, false); err != nil {
		return err
	}
	for _, v := range old {
		if err := r.store.Drop(v); err != nil {
			return err
		}
	}
	r.cfg.Logger.Warn("the backup is old, so this node takes the shared tree from the other members; "+
		"if they are lost, remove them with meshnode member remove to get that of the backup", "names", len(old))
	return r.store.Sync()
}

// readWithheld returns the names in a file whose buckets are not complete. The file need not exist.
func readWithheld(path string, c *coverage) (*withheld, error) {
	w := &withheld{path: path, byBucket: map[int][]storage.Merging{}}
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return w, nil
	} else if err != nil {
		return nil, err
	}

	in := bufio.NewReader(bytes.NewReader(content))
	next := func(v any) error {
		frame, err := protocol.ReadFrame(in, protocol.MaxMessage)
		if err != nil {
			return err
		}
		return protocol.Decode(frame, v)
	}
	if err := next(&w.horizon); err != nil {
		return nil, fmt.Errorf("reading %s: %w", path, err)
	}
	for {
		var m storage.Merging
		err := next(&m.Signed)
		if err == io.EOF { // ReadFrame does not wrap it
			return w, nil
		}
		if err == nil {
			m.Entry, err = protocol.ReadEntry(m.Signed)
		}
		if err != nil {
			return nil, fmt.Errorf("reading %s: %w", path, err)
		}
		if bucket := m.Entry.Bucket(); !c.has(bucket) {
			w.byBucket[bucket] = append(w.byBucket[bucket], m)
		}
	}
}

// buckets returns those that have withheld names.
func (w *withheld) buckets() []int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Collect(maps.Keys(w.byBucket))
}

// complete marks buckets as complete, after it has returned their withheld names. The horizon is that of the node which
// has sent its whole copy, or zero if no node has. That node has every older name that still exists.
func (r *localReplica) complete(buckets []int, horizon int64) error {
	w := r.withheld
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.byBucket) == 0 {
		return r.coverage.set(buckets, true)
	}

	isRemoved := func(m storage.Merging) bool { return horizon > w.horizon && m.Entry.Stamp.At < horizon }
	var returning []storage.Merging
	for _, bucket := range buckets {
		returning = append(returning, w.byBucket[bucket]...)
	}
	returning = slices.DeleteFunc(returning, isRemoved)
	for _, m := range returning {
		if !r.hasMoved(m.Entry.Space) {
			continue
		}
		if _, err := r.store.Merge(m.Signed, m.Entry); err != nil { // for the founding that waits for it
			return err
		}
	}
	kept, err := r.mergeAll(slices.DeleteFunc(returning, func(m storage.Merging) bool { return r.hasMoved(m.Entry.Space) }), false)
	if err == nil && slices.Contains(kept, false) {
		err = errDeferred
	}
	if err != nil {
		return err
	}
	if err := r.coverage.set(buckets, true); err != nil {
		return err
	}

	for _, bucket := range buckets {
		delete(w.byBucket, bucket)
	}
	if len(w.byBucket) > 0 {
		return nil
	}
	r.wakeRounds()
	if err := r.store.Sync(); err != nil {
		return err
	}
	return os.Remove(w.path)
}
