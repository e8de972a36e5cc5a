package voting

import (
	"time"

	"github.com/meshnode/meshnode/protocol"
)

const (
	// SweepEvery is how often Voter.Sweep should be called. A tombstone lasts at least that long.
	SweepEvery = time.Hour
	// forgetAfter is how long locks and the keys of jobs are kept at least.
	forgetAfter = 30 * 24 * time.Hour
)

func isExpired(e *protocol.Entry, now time.Time) bool {
	age := now.Sub(time.UnixMicro(e.Stamp.At))
	if e.Deleted {
		return age > SweepEvery
	}
	if e.Space != protocol.SpaceLocks || age <= forgetAfter {
		return false
	}
	job, isKey := e.KeyedJob()
	return !isKey || now.After(job.Until)
}

// Sweep drops the expired entries. It spares the names that have changed since the last sweep, because the clock may
// be wrong. Each voter sweeps by itself.
//
// A former voter drops its whole copy, which may hold what was deleted since, once enough others have the keys.
// Sweep must not run during Node.Upkeep.
func (n *Node) Sweep() error {
	v := n.voter
	if v.abandonCopy() {
		return EachPage(v.disk, func(rows []protocol.Row) error {
			return v.drop(rows, func(*protocol.Entry) bool { return v.standing.Copy == nil })
		})
	}

	now, isRecent := n.world.Clock(), v.beginSweep()
	return EachPage(v.disk, func(rows []protocol.Row) error {
		return v.drop(rows, func(e *protocol.Entry) bool {
			return v.standing.Holds() && !isRecent[e.EntryName] && isExpired(e, now)
		})
	})
}

// abandonCopy forgets the node's copy if it is no longer needed, and reports whether it has.
func (v *Voter) abandonCopy() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := &v.standing
	if s.isFenced() || s.Known.has(s.Self) || len(s.Known.Nodes()) < protocol.DefaultCopies {
		return false
	}
	if s.Copy != nil {
		s.Copy, s.Written = nil, Write{}
		v.unsaved = true
	}
	v.invitation = invitation{}
	return true
}

// beginSweep returns the names that have changed since its last call.
func (v *Voter) beginSweep() map[protocol.EntryName]bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	names, _ := v.log.since(v.sweptAt)
	v.sweptAt = v.log.end
	isRecent := map[protocol.EntryName]bool{}
	for _, name := range names {
		isRecent[name] = true
	}
	return isRecent
}

// drop removes the rows that are unchanged and whose entries match. It calls matches under the lock.
func (v *Voter) drop(rows []protocol.Row, matches func(*protocol.Entry) bool) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	var absent []protocol.Row
	for _, row := range rows {
		entry, err := row.Entry()
		if err != nil || !matches(entry) {
			continue
		}
		if current, err := v.disk.Get(row.Name); err == nil && current.Equal(row) {
			absent = append(absent, protocol.Row{Name: row.Name})
		}
	}
	if len(absent) == 0 {
		return nil
	}
	v.sweep++
	return v.write(v.standing.State, absent)
}
