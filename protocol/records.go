package protocol

import (
	"bytes"
	"cmp"
	"slices"
	"time"
)

// MaxRecords bounds the concurrent records that a node stores for one name. Each side of a
// partition contributes one, and the next write replaces them all.
const MaxRecords = 32

// roundWindow bounds the age of a tentative record that a later round may discard. Competing rounds
// are seconds apart; over a longer time, a replica might have handed its copy to others.
const roundWindow = 15 * time.Second

// Record is an entry together with its signed form.
type Record struct {
	Signed Signed
	Entry  *Entry
}

// Records are the records of one name that a replica must keep, highest stamp first.
//
// The first is the head: the value of the name's Paxos register. A path of the shared tree also
// keeps every record with a write that no later record includes. Other spaces keep only the head.
type Records []Record

// Merge returns the records to keep of rs and more, which must all have the same name. Replicas
// that exchange their records converge to the same result.
func (rs Records) Merge(more ...Record) Records {
	all := slices.Concat(rs, more)
	slices.SortFunc(all, func(a, b Record) int {
		return cmp.Or(b.Entry.Stamp.Compare(a.Entry.Stamp), bytes.Compare(b.Signed.Body, a.Signed.Body))
	})
	all = slices.CompactFunc(all, sameRecord)
	if len(all) < 2 || all[0].Entry.Space != SpaceFiles {
		return all[:min(1, len(all))]
	}
	kept := Records{all[0]}
	for _, r := range all[1:] {
		state := r.Entry.FileState()
		obsolete := slices.ContainsFunc(kept, func(later Record) bool {
			return r.Entry.LostTo(later.Entry) || later.Entry.FileState().Includes(state)
		})
		if !obsolete {
			kept = append(kept, r)
		}
	}
	return kept
}

func sameRecord(a, b Record) bool { return bytes.Equal(a.Signed.Body, b.Signed.Body) }

// Equal reports whether rs and o are the same records.
func (rs Records) Equal(o Records) bool { return slices.EqualFunc(rs, o, sameRecord) }

// Entry returns the value of the name, or nil if there are no records. It has the head's stamp
// and, for a path of the shared tree, the joined state of all records.
func (rs Records) Entry() *Entry {
	switch len(rs) {
	case 0:
		return nil
	case 1:
		return rs[0].Entry
	}
	joined, state := *rs[0].Entry, rs[0].Entry.FileState()
	for _, r := range rs[1:] {
		state = state.Join(r.Entry.FileState())
	}
	joined.Value = nil
	joined.File = &state
	joined.Deleted = len(state.Versions) == 0
	joined.Tentative = false
	return &joined
}

// LostTo reports whether Paxos orders e before a later entry, so that e is obsolete even if the
// later entry does not include it.
//
// Rounds among the same replicas have intersecting quorums: had e been chosen, the later round
// would have built on it. A record that lost such a race was never acknowledged, and keeping it
// would turn ordinary contention into conflict files.
func (e *Entry) LostTo(later *Entry) bool {
	age := later.Stamp.At - e.Stamp.At
	sameReplicas := e.Epoch == later.Epoch
	justBefore := e.Stamp.Compare(later.Stamp) < 0 && age < roundWindow.Microseconds()
	return e.Tentative && sameReplicas && justBefore
}
