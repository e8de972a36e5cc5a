package swim

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxBroadcasts bounds the broadcast queue.
	maxBroadcasts = 256
	// overdueAfter is how soon after its admission a member should appear in the failure detector.
	// overdueFor is how long it is expected.
	overdueAfter = 5 * time.Second
	overdueFor   = 20 * time.Second
	// A farewell is rebroadcast every repeatEvery for repeatFor. Gossip sometimes misses a member,
	// which would then consider the departed node dead.
	repeatEvery = 15 * time.Second
	repeatFor   = time.Minute
	// retransmitMult times log10 of the member count is how often each broadcast is sent.
	retransmitMult = 3
	// maxBroadcastBytes is what fits in a packet next to memberlist's own messages. The longest
	// chain has protocol.MaxChain certificates of about 250 bytes.
	maxBroadcastBytes = maxPacket - 2<<10

	farewellDomain = "meshnode farewell 1\n"
)

// broadcasts spreads admissions and farewells inside the failure detector's packets. Each member
// forwards an item once, when it first receives it.
type broadcasts struct {
	self   peer.ID
	roster *auth.Roster
	view   *view.View
	log    *slog.Logger
	queue  *memberlist.TransmitLimitedQueue
	poked  chan struct{} // signaled when a peer asks this node to announce itself
	seen   dedupSet      // the forwarded items, each of which arrives several times

	mu       sync.Mutex
	expected map[peer.ID]time.Time // when each member's admission was reported
	left     []savedFarewell       // recent farewells, oldest first
}

// savedFarewell is a farewell and its time of arrival.
type savedFarewell struct {
	item broadcastItem
	at   time.Time
}

// broadcastItem has exactly one of Farewell, Admitted and Poke set.
type broadcastItem struct {
	Farewell *protocol.Signed  `cbor:"1,keyasint,omitempty"`
	Admitted *auth.RosterEntry `cbor:"2,keyasint,omitempty"`
	Poke     bool              `cbor:"3,keyasint,omitempty"`
	// Local means that the admitted member is in this region.
	Local bool `cbor:"4,keyasint,omitempty"`
}

// encodePoke returns a request for the receiver to announce itself. A node sends it to a connected
// peer that its failure detector does not list. It is not forwarded.
func encodePoke() []byte { return protocol.Encode(broadcastItem{Poke: true}) }

// farewell distinguishes a member that leaves from one that dies. The boot ID prevents a replay
// against a later run.
type farewell struct {
	_    struct{} `cbor:",toarray"`
	Peer peer.ID
	Boot uint64
}

func newBroadcasts(self peer.ID, r *auth.Roster, v *view.View, log *slog.Logger) *broadcasts {
	return &broadcasts{
		self: self, roster: r, view: v, log: log, poked: make(chan struct{}, 1),
		queue:    &memberlist.TransmitLimitedQueue{NumNodes: v.NumUp, RetransmitMult: retransmitMult},
		expected: map[peer.ID]time.Time{},
	}
}

// broadcast is one item in memberlist's queue.
type broadcast []byte

func (b broadcast) Invalidates(memberlist.Broadcast) bool { return false }
func (b broadcast) Message() []byte                       { return b }
func (b broadcast) Finished()                             {}

// UniqueBroadcast marks b as never superseded by another broadcast.
func (b broadcast) UniqueBroadcast() {}

func (n *broadcasts) enqueue(item broadcastItem) {
	b := protocol.Encode(item)
	if len(b) > maxBroadcastBytes {
		return // members request certificates that they lack
	}
	n.queue.QueueBroadcast(broadcast(b))
	n.queue.Prune(maxBroadcasts)
}

// admitted broadcasts a member's admission, so that its token is spent everywhere.
func (n *broadcasts) admitted(p peer.ID, chain []byte, here bool) {
	n.enqueue(broadcastItem{Admitted: &auth.RosterEntry{Peer: p, Chain: chain}, Local: here})
}

// announceLeave broadcasts this node's farewell. It also returns the message for sending to
// connected peers directly, because gossip may not reach them all before the node exits.
func (n *broadcasts) announceLeave(key crypto.PrivKey, boot uint64) ([]byte, error) {
	body := protocol.Encode(farewell{Peer: n.self, Boot: boot})
	sig, err := key.Sign(append([]byte(farewellDomain), body...))
	if err != nil {
		return nil, fmt.Errorf("signing the farewell: %w", err)
	}
	item := broadcastItem{Farewell: &protocol.Signed{Body: body, Sig: sig}}
	n.enqueue(item)
	return protocol.Encode(item), nil
}

// receive handles a broadcast from another member.
func (n *broadcasts) receive(b []byte) {
	var item broadcastItem
	if len(b) > maxBroadcastBytes || n.seen.has(b) || protocol.Decode(b, &item) != nil {
		return
	}
	fresh := false
	switch {
	case item.Poke:
		lifetime.Signal(n.poked)
	case item.Farewell != nil:
		fresh = n.receiveFarewell(item.Farewell)
	case item.Admitted != nil:
		var err error
		if fresh, err = n.roster.Admit(item.Admitted.Peer, item.Admitted.Chain, n.roster.Clock()); err != nil {
			n.log.Debug("ignoring an invalid admission broadcast", "peer", item.Admitted.Peer, "err", err)
		}
		if fresh {
			if item.Local {
				n.expect(item.Admitted.Peer)
			}
			n.view.Refresh(time.Now())
		}
	}
	if fresh {
		n.seen.add(b)
		n.enqueue(item)
		if item.Farewell != nil {
			n.keep(item)
		}
	}
}

// keep saves a farewell for repeat.
func (n *broadcasts) keep(item broadcastItem) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.left) < maxBroadcasts {
		n.left = append(n.left, savedFarewell{item, time.Now()})
	}
}

// repeatFarewells calls repeat periodically, until ctx is done.
func (n *broadcasts) repeatFarewells(ctx context.Context) {
	for now := range lifetime.Ticks(ctx, repeatEvery) {
		n.repeat(now)
	}
}

// repeat rebroadcasts recent farewells.
func (n *broadcasts) repeat(now time.Time) {
	n.mu.Lock()
	n.left = slices.DeleteFunc(n.left, func(p savedFarewell) bool { return now.Sub(p.at) > repeatFor })
	again := slices.Clone(n.left)
	n.mu.Unlock()
	for _, p := range again {
		n.enqueue(p.item)
	}
}

// expect records that p should soon appear in the failure detector.
func (n *broadcasts) expect(p peer.ID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.expected) < maxBroadcasts && p != n.self {
		n.expected[p] = time.Now()
	}
}

// overdue reports whether a member was admitted a while ago but is still missing from the failure
// detector, which means that its alive message was lost.
func (n *broadcasts) overdue(now time.Time) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	found := false
	for p, at := range n.expected {
		state, _ := n.view.State(p)
		switch age := now.Sub(at); {
		case state != "" || age > overdueFor:
			delete(n.expected, p)
		case age > overdueAfter:
			found = true
		}
	}
	return found
}

func (n *broadcasts) receiveFarewell(s *protocol.Signed) bool {
	var f farewell
	if err := protocol.Decode(s.Body, &f); err != nil || f.Peer == n.self {
		return false
	}
	if state, _ := n.view.State(f.Peer); state == "" || state == view.StateLeft {
		return false // no need to verify the signature
	}
	key, err := f.Peer.ExtractPublicKey()
	if err != nil {
		return false
	}
	if ok, err := key.Verify(append([]byte(farewellDomain), s.Body...), s.Sig); err != nil || !ok {
		return false
	}
	return n.view.MarkLeft(f.Peer, f.Boot, time.Now())
}
