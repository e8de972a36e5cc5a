package entries

import (
	"errors"
	"fmt"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler"
	"github.com/meshnode/meshnode/storage"
)

// errMoved refuses a request about a key or a lock. Nothing was written.
var errMoved = fmt.Errorf("%w: the keys have moved to the region's voters, which an earlier release cannot reach",
	scheduler.ErrNotReached)

// Voted is the keys and locks among a node's entries. Release 0.6.0 keeps them there, and so does a region until
// package keystore has migrated them.
type Voted struct{ local *localReplica }

// Voted returns the keys and locks.
func (e *Entries) Voted() Voted { return Voted{e.local} }

// LeaveWhen sets the function that reports whether the node has left them. From then on it neither serves, stores nor
// sends any. LeaveWhen must be called before the node starts.
func (v Voted) LeaveWhen(hasLeft func() bool) { v.local.hasLeft = hasLeft }

// hasMoved reports whether the names of a space are no longer entries.
func (r *localReplica) hasMoved(space protocol.Space) bool {
	return space.IsVoted() && r.hasLeft != nil && r.hasLeft()
}

// Scan calls fn with the names after one, in order, until fn returns false. If the node has left them before, it sees
// every write that the node has acknowledged.
func (v Voted) Scan(after protocol.EntryName, fn func(protocol.Row) bool) error {
	if len(v.local.withheld.buckets()) > 0 {
		return errors.New("the names of an old backup are still set aside")
	}
	for i := range v.local.buckets {
		v.local.buckets[i].awaitWrites()
	}

	more := true
	for _, space := range []protocol.Space{protocol.SpaceValues, protocol.SpaceLocks} {
		q := protocol.List{Space: space}
		if space == after.Space {
			q.After = after.Key
		}
		if !more || space < after.Space {
			continue
		}
		err := v.local.store.Scan(q, func(records protocol.Records) (bool, error) {
			more = fn(protocol.Row{Name: records[0].Entry.EntryName, Signed: records[0].Signed})
			return more, nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitWrites returns when the write that may be in progress has ended.
func (k *acceptor) awaitWrites() {
	k.mu.Lock()
	defer k.mu.Unlock()
}

// Drop removes names that Scan has returned.
func (v Voted) Drop(rows []protocol.Row) error {
	for _, row := range rows {
		records, err := v.local.store.Records(row.Name)
		if err == nil && len(records) > 0 {
			err = v.local.store.Drop(storage.VersionOf(records))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
