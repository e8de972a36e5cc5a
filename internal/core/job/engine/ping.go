package engine

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// pingBuilder builds a protocol.Ping within its limits. A peer rejects an oversized one entirely.
type pingBuilder struct {
	protocol.Ping
	index map[protocol.CID]int // of each job's claim
	size  int                  // the jobs and tasks in Claims
}

// addClaim adds as much of a claim as fits, running tasks first. The rest is offered again.
func (h *pingBuilder) addClaim(c protocol.Claim) {
	at, known := h.index[c.Job]
	room := protocol.MaxClaims - h.size
	if !known {
		room--
	}
	if room <= 0 || len(c.Tasks) == 0 {
		return
	}
	if len(c.Tasks) > room {
		c.Tasks = c.Tasks[:room]
		c.Running = min(c.Running, room)
		c.Generations = c.Generations[:min(len(c.Generations), room)]
		c.Parents = c.Parents[:min(len(c.Parents), room)]
	}
	c.Unstarted = slices.DeleteFunc(slices.Clone(c.Unstarted), func(k protocol.Key) bool { return !slices.Contains(c.Tasks, k) })
	h.size += len(c.Tasks)
	if known {
		old := &h.Claims[at]
		old.Tasks = slices.Insert(old.Tasks, old.Running, c.Tasks...)
		old.Running += c.Running
		old.Unstarted = append(old.Unstarted, c.Unstarted...)
		return
	}
	h.size++
	h.index[c.Job] = len(h.Claims)
	h.Claims = append(h.Claims, c)
}

// addJob adds a job that this node coordinates, and reports whether it fit.
func (h *pingBuilder) addJob(job protocol.CID) bool {
	if len(h.Jobs) >= protocol.MaxInputs {
		return false
	}
	h.Jobs = append(h.Jobs, job)
	return true
}

// pingRound holds the heartbeats of one round, by recipient.
type pingRound map[peer.ID]*pingBuilder

// to returns the heartbeat for a recipient.
func (all pingRound) to(id peer.ID) *pingBuilder {
	if all[id] == nil {
		all[id] = &pingBuilder{index: map[protocol.CID]int{}}
	}
	return all[id]
}
