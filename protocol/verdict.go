package protocol

import (
	"iter"
	"math/bits"
)

// The sides of a partition may end a job of commands differently, and a failure on one side must not destroy
// the other's work. Such a job therefore has epochs. An end that reports a failure holds only for the epoch in
// which it was stated, and a Reopened fact begins the next one.

// MaxVoided limits the receipts that one Reopened fact voids.
const MaxVoided = 64

// maxEpoch keeps arithmetic on epochs and rounds from overflowing.
const maxEpoch = 1 << 30

// Verdict describes the tasks of a job that merges, as the author of a Final or Failed fact knew them. An end
// without a verdict is never void. Releases before 0.4 write none.
type Verdict struct {
	// Failed holds the tasks of the data stage that have not succeeded.
	Failed TaskSet `cbor:"1,keyasint,omitempty"`
	// Portable counts the results that portable nodes have produced.
	Portable int `cbor:"2,keyasint,omitempty"`
}

// Voids lists the receipts that a Reopened fact voids.
type Voids struct {
	Receipts []Voided `cbor:"1,keyasint"`
}

// All returns the receipts. V may be nil.
func (v *Voids) All() []Voided {
	if v == nil {
		return nil
	}
	return v.Receipts
}

// Voided identifies a receipt that reports a failure, although another run of its task was still going.
type Voided struct {
	_       struct{} `cbor:",toarray"`
	Task    Key
	Receipt Digest // the SHA2-256 hash of its signed body
}

// Custody says whether portable nodes may run a job while they reach no stationary one. The highest round is in
// effect.
type Custody struct {
	Round    int  `cbor:"1,keyasint"` // starts at 1
	Portable bool `cbor:"2,keyasint,omitempty"`
}

// Voidable reports whether f ends its job in a way that a later epoch voids. It may be nil.
func (f *Fact) Voidable() bool {
	if f == nil || f.Verdict == nil {
		return false
	}
	return f.Kind == Failed || f.Verdict.Failed.Len() > 0
}

// Merges reports whether the job's outcome is merged task by task after a partition, with a success taking
// precedence over a failure. That is so if its failures are part of its results, and it is not declared
// deterministic.
func (m *Manifest) Merges() bool {
	hasFailedResults := m.Traits().Merges || m.Items > 0
	return hasFailedResults && m.Mode != Strict
}

// epochsBounded checks the fields of a fact that concern epochs and custody.
func (f *Fact) epochsBounded() bool {
	if !inRange(f.Epoch, 0, maxEpoch) || f.Kind == Reopened && f.Epoch == 0 {
		return false
	}
	if v := f.Verdict; v != nil {
		isEnd := f.Kind == Final || f.Kind == Failed
		if !isEnd || len(v.Failed) > MaxTasks/8 || !inRange(v.Portable, 0, MaxTasks) {
			return false
		}
	}
	if voided := f.Voids.All(); len(voided) > MaxVoided || !all(voided, func(v *Voided) bool { return v.Task.valid() }) {
		return false
	}
	if f.Custody == nil {
		return f.Kind != Assigned
	}
	return f.Kind == Assigned && inRange(f.Custody.Round, 1, maxEpoch)
}

// TaskSet is a set of the tasks of one stage, with a bit for each index.
type TaskSet []byte

// Add adds the task with the given index.
func (s *TaskSet) Add(index int) {
	for len(*s) <= index/8 {
		*s = append(*s, 0)
	}
	(*s)[index/8] |= 1 << (index % 8)
}

// Has reports whether the set contains the task with the given index.
func (s TaskSet) Has(index int) bool { return index/8 < len(s) && s[index/8]&(1<<(index%8)) != 0 }

// Len returns the number of tasks in the set.
func (s TaskSet) Len() int {
	n := 0
	for _, b := range s {
		n += bits.OnesCount8(b)
	}
	return n
}

// All yields the indexes of the tasks in ascending order.
func (s TaskSet) All() iter.Seq[int] {
	return func(yield func(int) bool) {
		for index := range 8 * len(s) {
			if s.Has(index) && !yield(index) {
				return
			}
		}
	}
}
