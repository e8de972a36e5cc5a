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
	return m.Job.Defined() && m.Tasks > 0 && m.Tasks <= MaxOfferBatch && m.Estimate >= 0 &&
		m.Estimate <= MaxEstimate && m.Wait >= 0 && m.Stage >= 0 && m.Stage < MaxStages &&
		len(m.Inputs) <= MaxOfferInputs && allSized(m.Inputs) && m.Needs.Bounded() && m.Turn.bounded()
}

func (t *Turn) bounded() bool {
	return t.Queue.known() && t.Priority >= -MaxPriority && t.Priority <= MaxPriority && t.Estimate >= 0 && t.Estimate <= MaxEstimate &&
		t.Cores >= 0 && t.Cores <= MaxCores && t.Memory >= 0 && t.Transfer >= 0 && t.Limit >= 0 && t.Limit <= MaxLife &&
		t.Failed >= 0 && t.Failed <= MaxRetries
}

// Bounded reports whether n is within the protocol's limits.
func (n Needs) Bounded() bool {
	return len(n.Funcs) <= MaxFuncs && all(n.Funcs, func(f *string) bool { return len(*f) <= MaxName }) &&
		len(n.Kinds) <= MaxFuncs && n.Cores >= 0 && n.Cores <= MaxCores && n.Memory >= 0 && labelsBounded(n.Labels) &&
		amountsBounded(n.Resources) && milliGPUsBounded(n.MilliGPUs) && n.GPUMemory >= 0 && labelsBounded(n.Nodes) &&
		len(n.Name) <= MaxName && gpusBounded(n.GPUs)
}

func labelsBounded(labels []string) bool {
	return len(labels) <= MaxLabels && !slices.ContainsFunc(labels, func(l string) bool { return l == "" || len(l) > MaxName })
}

func (m *Bid) bounded() bool {
	t := m.Ticket
	return m.Job.Defined() && m.Tasks >= 0 && m.Tasks <= MaxOfferBatch && m.Start >= 0 && m.Start <= MaxEstimate &&
		m.Missing >= 0 && len(m.Refusal) <= MaxText && m.Free.Bounded() &&
		(t == nil || t.Place > 0 && len(t.Lacks) <= MaxName && t.Start >= 0 && t.Start <= MaxEstimate)
}

func (m *Award) bounded() bool {
	return m.Job.Defined() && len(m.Tasks) <= MaxOfferBatch && awardedBounded(m.Tasks, m.Common) && m.Turn.bounded()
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
	return !slices.ContainsFunc(list, func(in Input) bool {
		return !in.CID.Defined() || in.Size < 0 || len(in.Holders) > MaxCopies || !allNamed(in.Holders)
	})
}

func (m *Ping) bounded() bool {
	n := 0
	for _, c := range m.Claims {
		n += 1 + len(c.Tasks)
		if !c.Job.Defined() || c.Running < 0 || c.Running > len(c.Tasks) || !keysBounded(c.Tasks) {
			return false
		}
	}
	return n <= MaxClaims && len(m.Jobs) <= MaxInputs && allDefined(m.Jobs)
}

func (m *Done) bounded() bool {
	return m.Job.Defined() && len(m.Receipts) <= 4*MaxReceiptBatch && len(m.Facts)+len(m.Extensions) <= 4*MaxReceiptBatch
}

func (m *Ack) bounded() bool { return m.Job.Defined() && len(m.Numbers) <= MaxAcks }

func (m *Announce) bounded() bool {
	return m.Job.Defined() && len(m.Have) <= MaxStages && all(m.Have, func(b *[]byte) bool { return len(*b) <= MaxTasks/8 }) &&
		len(m.Facts)+len(m.Extensions) <= MaxFacts
}

func (m *Steal) bounded() bool { return m.Slots >= 0 && m.Slots <= MaxCores && m.Has.Bounded() }

func (m *Loot) bounded() bool {
	return (m.Job.Defined() || len(m.Tasks) == 0) && len(m.Tasks) <= MaxClaims && awardedBounded(m.Tasks, m.Common) && m.Turn.bounded()
}

func (m *Stolen) bounded() bool  { return m.Job.Defined() && m.From != "" && keysBounded(m.Tasks) }
func (m *Release) bounded() bool { return m.Job.Defined() && keysBounded(m.Tasks) }
func (m *Return) bounded() bool  { return m.Job.Defined() && keysBounded(m.Tasks) }

func keysBounded(keys []Key) bool {
	return len(keys) <= MaxClaims && !slices.ContainsFunc(keys, func(k Key) bool { return !k.valid() })
}

func allSized(list []Sized) bool {
	return !slices.ContainsFunc(list, func(s Sized) bool { return !s.CID.Defined() || s.Size < 0 })
}

// timeBounded reports whether t can be displayed in every time zone. JSON supports years up to
// 9999.
func timeBounded(t time.Time) bool { return t.Year() >= 0 && t.Year() < 9999 }

// allNamed reports whether no ID is empty. An empty ID can be decoded but cannot be forwarded to
// another peer.
func allNamed(ids []peer.ID) bool { return !slices.Contains(ids, "") }

func allDefined(cids []CID) bool { return !slices.Contains(cids, "") }
