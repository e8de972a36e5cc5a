package ledger

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"

	"github.com/meshnode/meshnode/protocol"
)

// Tombstone returns what stays of a removed job until it expires: the signed removal, and what the jobs that wait
// for it need to know of its end. It has only IDs, hashes, numbers and times. A field that is not listed here is dropped.
func (s *Summary) Tombstone() *Summary {
	st := &s.State
	t := &Summary{End: s.End, Created: s.Created, KeepUntil: s.KeepUntil, IsTombstone: true}
	t.State = protocol.JobState{
		Job: st.Job, Name: st.Name, Submitter: st.Submitter, Region: st.Region, RetryOf: st.RetryOf, Removal: st.Removal,
		Policy: st.Policy, Mode: st.Mode, Copies: st.Copies, Wanted: st.Wanted,
		Started: st.Started, Finished: st.Finished, RunUntil: st.RunUntil,
		State: st.State, Cause: st.Cause, Epoch: st.Epoch, Root: st.Root, Output: st.Output, Contest: st.Contest, Basis: st.Basis,
		Total: st.Total, Done: st.Done, Parts: st.Parts, Items: st.Items, ItemsDone: st.ItemsDone,
		Errands: st.Errands, CommandsDone: st.CommandsDone, Unwell: st.Unwell,
	}
	if !s.IsTombstone {
		t.State.Name = ErasedName(st.Job, st.Name)
	}
	if st.Service != nil {
		t.State.Service = &protocol.ServiceState{Successor: st.Service.Successor}
	}

	ending := []any{t.End, st.State, st.Cause, st.Epoch, st.Output, st.Done, st.Unwell, t.contestSize()}
	t.Version = sha256.Sum256(protocol.Encode(ending))
	return t
}

// ErasedName returns what a tombstone has in place of a job's name, which by default is its command. The hash is
// long enough to recognize the name in a lookup.
func ErasedName(job protocol.CID, name string) string {
	hash := sha256.Sum256([]byte(string(job) + name))
	return fmt.Sprintf("removed-%x", hash[:4])
}

// Supersedes reports whether one tombstone of a job replaces another. A node may erase a job before it has learned
// all about its end, so nodes keep the best informed tombstone. Ends rank as in scheduler.Plan.Ended.
func (s *Summary) Supersedes(other *Summary) bool {
	a, b := &s.State, &other.State
	order := cmp.Or(
		cmp.Compare(s.rankOfEnd(), other.rankOfEnd()),
		cmp.Compare(a.Epoch, b.Epoch),
		cmp.Compare(s.contestSize(), other.contestSize()),
		cmp.Compare(a.Done, b.Done),
		bytes.Compare(s.Version[:], other.Version[:]),
	)
	return order > 0
}

func (s *Summary) contestSize() int {
	return len(s.State.Contest.Successes) + len(s.State.Contest.Choices)
}

// rankOfEnd is 0 if only the removal is known. A node that lacks receipts cannot tell whether a final job has succeeded.
func (s *Summary) rankOfEnd() int {
	hasSucceeded := s.State.Unwell == 0 && s.State.Done == s.State.Total
	switch {
	case s.End == protocol.Final && hasSucceeded:
		return 4
	case s.End == protocol.Cancelled:
		return 3
	case s.End == protocol.Final:
		return 2
	case s.End == protocol.Failed:
		return 1
	}
	return 0
}
