package swim

import (
	"hash/maphash"
	"math"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
)

// scanStates calls onSuspect for each suspect message in list and onAlive for each alive message,
// unless the message was seen recently. It skips anything unexpected.
func scanStates(list [][]byte, heard *dedupSet, onSuspect, onAlive func(stateBody)) {
	for _, m := range list {
		isState := len(m) > 1 && (m[0] == suspectMessage || m[0] == aliveMessage)
		if !isState || !heard.add(m) {
			continue
		}
		var s stateBody
		switch {
		case decodeMessage(m, &s) != nil || s.Node == "":
		case m[0] == suspectMessage:
			onSuspect(s)
		default:
			onAlive(s)
		}
	}
}

// dedupSet remembers recent messages in two generations, and drops the older one when the newer is
// full. It is safe for concurrent use.
type dedupSet struct {
	mu           sync.Mutex
	fresh, older map[uint64]bool
}

// dedupSize is the size of one generation. It covers a few seconds, in which memberlist finishes
// retransmitting a message.
const dedupSize = 1 << 10

var dedupSeed = maphash.MakeSeed()

// has reports whether a message is recorded.
func (r *dedupSet) has(m []byte) bool {
	sum := maphash.Bytes(dedupSeed, m)
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.fresh[sum] || r.older[sum]
}

// add records a message and reports whether it is new.
func (r *dedupSet) add(m []byte) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	sum := maphash.Bytes(dedupSeed, m)
	if r.fresh[sum] || r.older[sum] {
		return false
	}
	if r.fresh == nil || len(r.fresh) == dedupSize {
		r.older, r.fresh = r.fresh, map[uint64]bool{}
	}
	r.fresh[sum] = true
	return true
}

// observeStates returns a function that feeds memberlist's outgoing messages to the view.
// Memberlist sends each message several times, and the view sees it once.
func observeStates(v *view.View, c *memberlist.Config) func([][]byte) {
	var heard dedupSet
	return func(list [][]byte) {
		scanStates(list, &heard, func(s stateBody) {
			now := time.Now()
			if p, err := peer.Decode(s.Node); err == nil && !v.JustReturned(s.From, now) {
				v.RecordSuspicion(p, s.Incarnation, now.Add(maxSuspicionTime(c, v.NumUp())))
			}
		}, func(s stateBody) {
			if p, err := peer.Decode(s.Node); err == nil {
				v.RecordAlive(p, s.Incarnation)
			}
		})
	}
}

// maxSuspicionTime returns the longest time for which memberlist suspects one of n members. A
// suspect that is not dead by then must have refuted.
func maxSuspicionTime(c *memberlist.Config, n int) time.Duration {
	scale := max(1, math.Log10(float64(max(1, n))))
	least := time.Duration(float64(c.SuspicionMult) * scale * float64(c.ProbeInterval))
	return time.Duration(c.SuspicionMaxTimeoutMult)*least + c.ProbeInterval
}
