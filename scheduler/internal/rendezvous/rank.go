// Package rendezvous ranks the nodes for a job, a piece of content or an entry, so that all nodes with the same
// members choose the same ones. Only a [Keeping] has state, and it is not safe for concurrent use.
package rendezvous

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/scheduler/internal/lists"
)

// Rank orders members by their rendezvous hash with key, highest first (Thaler and Ravishankar,
// "Using name-based mappings to increase hit rates", 1998). All nodes with the same members compute
// the same order, and removing a member leaves the order of the others unchanged.
func Rank(key string, members []peer.ID) []peer.ID {
	type ranked struct {
		id     peer.ID
		weight [sha256.Size]byte
	}
	all := make([]ranked, len(members))
	for i, id := range members {
		all[i] = ranked{id, sha256.Sum256([]byte(key + "\x00" + string(id)))}
	}
	slices.SortFunc(all, func(a, b ranked) int {
		return cmp.Or(bytes.Compare(b.weight[:], a.weight[:]), cmp.Compare(a.id, b.id))
	})
	out := make([]peer.ID, len(all))
	for i, r := range all {
		out[i] = r.id
	}
	return out
}

// Stewards returns the coordinators of a job, in rank order.
func Stewards(job protocol.CID, copies int, members []peer.ID) []peer.ID {
	return lists.First(copies, Rank(string(job), members))
}
