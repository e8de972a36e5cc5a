package protocol

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
)

func (s *JobState) bounded() bool {
	if !s.State.known() || s.Policy.check() != nil || s.Require.Check() != nil {
		return false
	}
	if s.Removal != nil && len(s.Removal.Body)+len(s.Removal.Sig) > 4*MaxText {
		return false
	}
	if !s.Schedule.bounded() || !timeBounded(s.Lapses) {
		return false
	}
	if !noneNegative(s.Epoch, s.Rivals, s.Preempted) || len(s.Reopened) > MaxText || !liveRunsBounded(s.Silent) {
		return false
	}
	if !s.Contest.bounded() || len(s.Basis) > MaxBasis {
		return false
	}
	if !s.stringsBounded() || !s.countsBounded() || !preparationsBounded(s.Preparing) {
		return false
	}
	return s.timesBounded() && s.nodesBounded() && s.Service.bounded()
}

func (s *JobState) stringsBounded() bool {
	names := len(s.Name) <= MaxName && len(s.Mode) <= MaxName && len(s.Region) <= MaxRegion
	reasons := len(s.Error) <= MaxText && len(s.Waiting) <= MaxText && len(s.Cause) <= MaxName
	return names && reasons
}

func (s *JobState) countsBounded() bool {
	if !noneNegative(s.Total, s.Done, s.Running, s.Queued, s.Executions, s.Parts, s.CommandsDone, s.Items, s.ItemsDone, s.Place) {
		return false
	}
	if s.Bytes < 0 || s.BytesDone < 0 || !s.Progress.bounded() {
		return false
	}
	return inRange(s.Copies, 0, MaxCopies) && inRange(s.Wanted, 0, MaxCopies)
}

func (s *JobState) timesBounded() bool {
	if s.RunTime < 0 {
		return false
	}
	return timeBounded(s.Started) && timeBounded(s.Finished) && timeBounded(s.RunUntil)
}

func (s *JobState) nodesBounded() bool {
	for _, ids := range [][]peer.ID{s.Stewards, s.Distrusted, s.Nodes} {
		if !peersBounded(ids, MaxSources) {
			return false
		}
	}
	return countsBounded(s.Workers)
}

// known also accepts the zero value, which is the state of a job that is known only by its ID.
func (s State) known() bool {
	switch s {
	case "", StatePending, StateRunning, StateProvisional:
		return true
	}
	return s.Ended()
}

func (h *Holders) bounded() bool { return len(h.Peers) <= MaxCopies && allNamed(h.Peers) }

func (r *TaskRun) bounded() bool {
	if !r.Task.valid() || r.Worker == "" || !r.Item.bounded() {
		return false
	}
	if len(r.Stage) > MaxName || len(r.Failed) > MaxText || len(r.Tail) > MaxTail {
		return false
	}
	return r.Took >= 0 && r.Size >= 0 && countersBounded(r.Counters)
}

func (e *Event) bounded() bool {
	if len(e.Kind) > MaxName || len(e.Text) > MaxText {
		return false
	}
	if !keysBounded(e.Tasks) || !peersBounded(e.Peers, MaxSources) {
		return false
	}
	return timeBounded(e.At) && e.Took >= 0 && noneNegative(e.Room, e.Times, e.CommandsFailed)
}

func noneNegative(counts ...int) bool { return slices.Min(counts) >= 0 }

func countsBounded(counts map[peer.ID]int) bool {
	for id, n := range counts {
		if n < 0 || id == "" {
			return false
		}
	}
	return true
}

func all[T any](list []T, bounded func(*T) bool) bool {
	for i := range list {
		if !bounded(&list[i]) {
			return false
		}
	}
	return true
}
