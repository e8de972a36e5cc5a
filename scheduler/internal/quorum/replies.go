package quorum

import (
	"encoding/binary"
	"hash/fnv"
	"time"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/effect"
)

// readRecords returns the records of the name among some entries, and notes their stamps.
func (a *Access) readRecords(entries []protocol.Signed) (records []protocol.Record) {
	for _, signed := range entries {
		if e, err := protocol.ReadEntry(signed); err == nil && e.EntryName == a.name {
			records = append(records, protocol.Record{Signed: signed, Entry: e})
			a.observe(e.Stamp)
		}
	}
	return records
}

// newest merges the records in the replies, and counts the replicas that have exactly the result.
func (a *Access) newest() (records protocol.Records, count int) {
	records = a.local.Merge(a.mirrors.records...)
	for _, r := range a.replies {
		if !r.refused {
			records = records.Merge(r.records...)
		}
	}
	for _, r := range a.replies {
		if !r.refused && r.records.Equal(records) {
			count++
		}
	}
	return records, count
}

// lacksEvidence reports whether the name appears absent although no complete replica has said so.
// Once every replica has replied, it ends the access.
func (a *Access) lacksEvidence() bool {
	if !a.needEvidence || a.localComplete || len(a.local) > 0 {
		return false
	}
	if a.mirrors.complete || len(a.mirrors.records) > 0 {
		return false
	}
	for _, r := range a.replies {
		if r.complete || len(r.records) > 0 {
			return false
		}
	}
	switch {
	case len(a.replies) < len(a.replicas):
	case len(a.mine) > 0:
		a.giveUp()
	default:
		a.end(nil, ErrIncomplete)
	}
	return true
}

// epoch identifies the replicas of this round. A young replica may have lost its state since an
// earlier round, so a quorum that needs one is also identified by the replicas' boot numbers. All
// replicas have replied in that case.
func (a *Access) epoch() uint64 {
	old := a.tally().old
	h := fnv.New64a()
	for _, id := range a.replicas {
		h.Write([]byte(id))
		if old < a.quorum() {
			h.Write(binary.BigEndian.AppendUint64(nil, a.replies[id].boot))
		}
	}
	return h.Sum64()
}

// repair brings the newest records to a quorum, because all later readers must see what one reader has seen. The
// next attempt writes them again. A read-only access passes them on as they are signed, as anti-entropy does, and
// then looks again.
func (a *Access) repair(now time.Time, newest protocol.Records) (out []effect.Effect) {
	for _, id := range a.replicas {
		if !a.readOnly || a.replies[id].records.Equal(newest) {
			continue
		}
		for _, record := range newest {
			out = append(out, a.requestWith(id, AskCopy, record))
		}
	}
	a.retry(now)
	return out
}
