package protocol

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
)

func (s *JobState) bounded() bool {
	if len(s.Cause) > MaxName {
		return false
	}
	return s.State.known() && len(s.Name) <= MaxName && len(s.Error) <= MaxText && len(s.Waiting) <= MaxText && s.Policy.check() == nil &&
		noneNegative(s.Total, s.Done, s.Running, s.Queued, s.Executions, s.Parts, s.CommandsDone) && s.Bytes >= 0 && s.BytesDone >= 0 &&
		timeBounded(s.Started) && timeBounded(s.Finished) && timeBounded(s.RunUntil) && noneNegative(s.Items, s.ItemsDone) &&
		s.Copies >= 0 && s.Copies <= MaxCopies && s.Wanted >= 0 && s.Wanted <= MaxCopies && len(s.Mode) <= MaxName && s.Require.Check() == nil &&
		len(s.Region) <= MaxRegion && len(s.Stewards) <= MaxSources && allNamed(s.Stewards) &&
		len(s.Distrusted) <= MaxSources && allNamed(s.Distrusted) && countsBounded(s.Workers) &&
		s.Place >= 0 && s.RunTime >= 0 && len(s.Nodes) <= MaxSources && allNamed(s.Nodes) &&
		(s.Removal == nil || len(s.Removal.Body)+len(s.Removal.Sig) <= 4*MaxText)
}

// known also accepts the zero value, which is the state of a job that is known only by its ID.
func (s State) known() bool {
	return s == "" || s == StatePending || s == StateRunning || s == StateProvisional || s.Ended()
}

func (h *Holders) bounded() bool { return len(h.Peers) <= MaxCopies && allNamed(h.Peers) }

func (r *TaskRun) bounded() bool {
	return r.Task.valid() && r.Worker != "" && len(r.Stage) <= MaxName && r.Took >= 0 && len(r.Failed) <= MaxText &&
		len(r.Tail) <= MaxTail && r.Size >= 0 && countersBounded(r.Counters) && r.Item.bounded()
}

func (e *Event) bounded() bool {
	return len(e.Kind) <= MaxName && timeBounded(e.At) && keysBounded(e.Tasks) && len(e.Peers) <= MaxSources && allNamed(e.Peers) && e.Took >= 0 &&
		noneNegative(e.Room, e.Times, e.CommandsFailed) && len(e.Text) <= MaxText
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
