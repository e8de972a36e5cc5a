package protocol

import (
	"errors"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// ErrBounds is returned for a message or request that decodes but exceeds a limit, or contains
// something that no honest peer sends.
var ErrBounds = errors.New("out of bounds")

func (m *Offer) bounded() bool {
	if !m.Job.Defined() || !inRange(m.Stage, 0, MaxStages-1) || !inRange(m.Tasks, 1, MaxOfferBatch) {
		return false
	}
	if !inRange(m.Estimate, 0, MaxEstimate) || m.Wait < 0 {
		return false
	}
	if len(m.Inputs) > MaxOfferInputs || !allSized(m.Inputs) {
		return false
	}
	return m.Needs.Bounded() && m.Turn.bounded() && m.Seat.bounded()
}

func (t *Turn) bounded() bool {
	order := t.Queue.known() && inRange(t.Priority, -MaxPriority, MaxPriority)
	times := inRange(t.Estimate, 0, MaxEstimate) && inRange(t.Limit, 0, MaxLife) && t.Transfer >= 0
	resources := inRange(t.Cores, 0, MaxCores) && t.Memory >= 0
	if !order || !times || !resources {
		return false
	}
	return inRange(t.Failed, 0, MaxRetries) && inRange(t.Depth, 0, MaxDepth)
}

// Bounded reports whether n is within the protocol's limits.
func (n Needs) Bounded() bool {
	if len(n.Kinds) > MaxFuncs || len(n.Funcs) > MaxFuncs {
		return false
	}
	if !all(n.Funcs, func(f *string) bool { return len(*f) <= MaxName }) {
		return false
	}
	if !inRange(n.Cores, 0, MaxCores) || n.Memory < 0 || !amountsBounded(n.Resources) {
		return false
	}
	if !milliGPUsBounded(n.MilliGPUs) || n.GPUMemory < 0 || !gpusBounded(n.GPUs) {
		return false
	}
	return len(n.Name) <= MaxName && labelsBounded(n.Labels) && labelsBounded(n.Nodes)
}

func labelsBounded(labels []string) bool { return labelsWithin(labels, MaxLabels) }

func labelsWithin(labels []string, limit int) bool {
	return len(labels) <= limit && !slices.ContainsFunc(labels, func(l string) bool { return l == "" || len(l) > MaxName })
}

func (m *Bid) bounded() bool {
	if !m.Job.Defined() || len(m.Refusal) > MaxText {
		return false
	}
	if !inRange(m.Tasks, 0, MaxOfferBatch) || !inRange(m.Start, 0, MaxEstimate) || m.Missing < 0 {
		return false
	}
	if len(m.Stops) > m.Tasks || slices.ContainsFunc(m.Stops, func(n int) bool { return n < 0 }) {
		return false
	}
	return m.Free.Bounded() && m.Ticket.bounded()
}

// bounded accepts nil, because a bid need not have a ticket.
func (t *Ticket) bounded() bool {
	if t == nil {
		return true
	}
	counts := t.Place > 0 && t.Stops >= 0
	times := inRange(t.Start, 0, MaxEstimate) && inRange(t.Renew, 0, MaxEstimate)
	return counts && times && len(t.Lacks) <= MaxName
}

func (m *Award) bounded() bool {
	tasksBounded := len(m.Tasks) <= MaxOfferBatch && awardedBounded(m.Tasks, m.Common)
	if !tasksBounded || !othersBounded(m.Others) {
		return false
	}
	return m.Job.Defined() && m.Turn.bounded()
}

func awardedBounded(tasks []Awarded, common []Input) bool {
	inputs := len(common)
	for _, t := range tasks {
		inputs += len(t.Inputs)
		if !t.Task.valid() || !inputsBounded(t.Inputs) {
			return false
		}
	}
	return inputs <= MaxInputs && inputsBounded(common)
}

func inputsBounded(list []Input) bool {
	return all(list, func(in *Input) bool {
		return in.CID.Defined() && in.Size >= 0 && peersBounded(in.Holders, MaxCopies)
	})
}

func (m *Ping) bounded() bool {
	n := 0
	for _, c := range m.Claims {
		n += 1 + len(c.Tasks)
		tasksBounded := inRange(c.Running, 0, len(c.Tasks)) && keysBounded(c.Tasks)
		if !c.Job.Defined() || !tasksBounded || !ReplicasBounded(c.Replicas) || len(c.Generations) > c.Running {
			return false
		}
		if len(c.Unstarted) > len(c.Tasks) || !keysBounded(c.Unstarted) {
			return false
		}
		if len(c.Parents) > c.Running || !keysBounded(c.Parents) || !c.Progress.bounded() {
			return false
		}
	}
	jobsBounded := len(m.Jobs) <= MaxInputs && allDefined(m.Jobs)
	return n <= MaxClaims && jobsBounded && preparationsBounded(m.Preparing)
}

func (m *Done) bounded() bool {
	return m.Job.Defined() && len(m.Receipts) <= 4*MaxReceiptBatch && len(m.Facts)+len(m.Extensions) <= 4*MaxReceiptBatch
}

func (m *Ack) bounded() bool { return m.Job.Defined() && len(m.Numbers) <= MaxAcks }

func (m *Announce) bounded() bool {
	bitmapsBounded := len(m.Have) <= MaxStages && all(m.Have, func(b *[]byte) bool { return len(*b) <= MaxTasks/8 })
	if len(m.Signed) > MaxSources || !countsBounded(m.Signed) {
		return false
	}
	return m.Job.Defined() && bitmapsBounded && len(m.Facts)+len(m.Extensions) <= MaxFacts
}

func (m *Steal) bounded() bool { return m.Slots >= 0 && m.Slots <= MaxCores && m.Has.Bounded() }

func (m *Loot) bounded() bool {
	if len(m.Tasks) > 0 && !m.Job.Defined() {
		return false
	}
	return len(m.Tasks) <= MaxClaims && awardedBounded(m.Tasks, m.Common) && m.Turn.bounded()
}

func (m *Stolen) bounded() bool  { return m.Job.Defined() && m.From != "" && keysBounded(m.Tasks) }
func (m *Release) bounded() bool { return m.Job.Defined() && keysBounded(m.Tasks) }

func (m *Return) bounded() bool {
	if m.Exit != nil && !m.Exit.bounded() {
		return false
	}
	return m.Job.Defined() && keysBounded(m.Tasks) && othersBounded(m.Unreached)
}

func keysBounded(keys []Key) bool {
	return len(keys) <= MaxClaims && !slices.ContainsFunc(keys, func(k Key) bool { return !k.valid() })
}

func allSized(list []Sized) bool {
	return !slices.ContainsFunc(list, func(s Sized) bool { return !s.CID.Defined() || s.Size < 0 })
}

// timeBounded reports whether t can be displayed in every time zone. JSON supports years up to
// 9999.
func timeBounded(t time.Time) bool { return t.Year() >= 0 && t.Year() < 9999 }

// inRange reports whether x is between low and high, inclusive.
func inRange[T ~int | ~int64](x, low, high T) bool { return low <= x && x <= high }

// peersBounded reports whether a list has at most limit IDs, and none is empty.
func peersBounded(ids []peer.ID, limit int) bool { return len(ids) <= limit && allNamed(ids) }

// rootsBounded reports whether a request names at most MaxRoots DAGs and single blocks, all defined.
func rootsBounded(roots, blocks []CID) bool {
	return len(roots)+len(blocks) <= MaxRoots && allDefined(roots) && allDefined(blocks)
}

// allNamed reports whether no ID is empty. An empty ID can be decoded but cannot be forwarded to
// another peer.
func allNamed(ids []peer.ID) bool { return !slices.Contains(ids, "") }

func allDefined(cids []CID) bool { return !slices.Contains(cids, "") }
