package meter

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/core/net/rpc"
	"github.com/meshnode/meshnode/protocol"
)

// maxResponses bounds the responses in which one node lists its copies.
const maxResponses = 64

var copiesCall = protocol.Call[copiesRequest, copiesResponse]{Number: 119, Name: "kept hours"}

type copiesRequest struct {
	Since time.Time `cbor:"1,keyasint"`
	After string    `cbor:"2,keyasint,omitempty"` // the last node of the previous response
}

// Bounded implements protocol.Question.
func (copiesRequest) Bounded() bool { return true }

type copiesResponse struct {
	protocol.Answerer
	Copies  []copied `cbor:"2,keyasint,omitempty"`
	HasMore bool     `cbor:"4,keyasint,omitempty"`
}

// Bounded implements protocol.Answer.
func (r copiesResponse) Bounded() bool {
	isInvalid := func(c copied) bool { return !areBounded(c.Amounts) }
	return len(r.Copies) <= maxSubmitters && !slices.ContainsFunc(r.Copies, isInvalid)
}

// copied is what a copy of a node's record has for a period.
type copied struct {
	Node    peer.ID     `cbor:"1,keyasint"`
	Stamp   stamp       `cbor:"2,keyasint"`
	Amounts []Amount    `cbor:"3,keyasint,omitempty"`
	Damaged []time.Time `cbor:"4,keyasint,omitempty"` // the days that Amounts lacks
}

// replace returns the amounts of a node that cannot be asked for the given reason, and why some or all of them are
// missing. The copy may be nil.
func (c *copied) replace(reason string) (_ []Amount, why string) {
	switch {
	case c == nil:
		return nil, reason
	case len(c.Damaged) > 0 || c.Stamp.IsFinal:
		return c.Amounts, damageText(c.Damaged)
	}
	return c.Amounts, fmt.Sprintf("%s; only its work after %s UTC is missing", reason, c.Stamp.At.UTC().Format(time.DateTime))
}

// latestCopies returns the latest copy of each record that a live storing node has. If a node does not respond, the
// report names the workers whose hours are then missing.
func (r *Reporter) latestCopies(ctx context.Context, since time.Time, peers []api.Peer) map[peer.ID]*copied {
	var mu sync.Mutex
	latest := map[peer.ID]*copied{}
	fanout.Each(maxAsked, peers, func(_ int, p api.Peer) {
		roles := r.Cluster.PastRoles(p.ID)
		mayStore := len(roles) == 0 || slices.Contains(roles, protocol.RoleStore)
		if !p.Live() || !mayStore {
			return
		}

		found := r.askCopies(ctx, p.ID, since)
		mu.Lock()
		defer mu.Unlock()
		for _, c := range found {
			if known := latest[c.Node]; known == nil || c.Stamp.At.After(known.Stamp.At) {
				latest[c.Node] = &c
			}
		}
	})
	return latest
}

// askCopies returns the copies that a node has, as far as it responds.
func (r *Reporter) askCopies(ctx context.Context, id peer.ID, since time.Time) (all []copied) {
	q := &copiesRequest{Since: since}
	for range maxResponses {
		a, err := rpc.Ask(ctx, r.Cluster.Wire, id, copiesCall, q, rpc.CallWait)
		if err != nil {
			break
		}
		all = append(all, a.Copies...)
		if !a.HasMore || len(a.Copies) == 0 {
			break
		}
		q.After = all[len(all)-1].Node.String()
	}
	return all
}
