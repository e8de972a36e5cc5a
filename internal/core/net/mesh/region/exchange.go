package region

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/load"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

// Regions talk on protocol.RegionProtocol, with one request and one response on each stream.

const (
	// requestTimeout bounds a request and its response.
	requestTimeout = 3 * time.Second
	// maxRegionMessage bounds a message. It fits all members of a region and most of their
	// certificates.
	maxRegionMessage = protocol.MaxMessage
	// maxChainsPerRequest bounds the members whose certificates one request asks for.
	maxChainsPerRequest = protocol.MaxReceiptBatch
)

// regionRequest has exactly one of Update, Members and Chains set.
type regionRequest struct {
	Update  *regionUpdate   `cbor:"1,keyasint,omitempty"`
	Members *membersRequest `cbor:"2,keyasint,omitempty"`
	Chains  []peer.ID       `cbor:"3,keyasint,omitempty"` // the members whose certificates are wanted
	Push    bool            `cbor:"4,keyasint,omitempty"` // the sender does not ask to become a client
}

// regionResponse sets the same field as the request.
type regionResponse struct {
	Update  *regionUpdate      `cbor:"1,keyasint,omitempty"`
	Members *membersResponse   `cbor:"2,keyasint,omitempty"`
	Chains  []auth.RosterEntry `cbor:"3,keyasint,omitempty"` // only for known members
}

// regionUpdate summarizes the sender's region and, occasionally, others.
type regionUpdate struct {
	_      struct{} `cbor:",toarray"`
	Own    summary
	Others []summary
	Full   bool // in a response: the sender takes no more clients, but its contacts may
}

// membersRequest asks for the members of the receiver's region, unless they are unchanged.
type membersRequest struct {
	_    struct{} `cbor:",toarray"`
	Have uint64   // the digest of the requester's list, or 0
}

// membersResponse lists the members of the sender's region. The list is empty if the digest matches
// the request.
type membersResponse struct {
	_       struct{} `cbor:",toarray"`
	Digest  uint64
	Members []memberInfo
}

// memberInfo describes a member to another region.
type memberInfo struct {
	_     struct{} `cbor:",toarray"`
	Peer  peer.ID
	Chain []byte
	State string
	Meta  view.Meta
	Load  load.Load
	Has   protocol.Needs // the member's capabilities
}

func (n *regionUpdate) bounded() bool {
	return n.Own.bounded() && len(n.Others) <= protocol.MaxRegions &&
		!slices.ContainsFunc(n.Others, func(s summary) bool { return !s.bounded() })
}

func (t *membersResponse) bounded() bool {
	return len(t.Members) <= protocol.MaxRegionMembers && !slices.ContainsFunc(t.Members, func(i memberInfo) bool { return !i.bounded() })
}

func (i *memberInfo) bounded() bool {
	switch i.State {
	case view.StateAlive, view.StateSuspect, view.StateDead, view.StateLeft:
		return i.Meta.Bounded() && i.Load.Bounded() && i.Has.Bounded() && len(i.Chain) <= protocol.MaxChainBytes
	}
	return false
}

// digestOf hashes the members' identities and states, but not their loads.
func digestOf(infos []memberInfo) uint64 {
	h := fnv.New64a()
	for _, i := range infos {
		fmt.Fprintf(h, "%s %s %d\n", i.Peer, i.State, i.Meta.Boot)
	}
	return max(1, h.Sum64()) // 0 means no list
}

// request sends q to p and returns the response.
func (b *Bridge) request(ctx context.Context, p peer.ID, q regionRequest) (*regionResponse, error) {
	var resp regionResponse
	err := link.Exchange(ctx, b.host, p, protocol.RegionProtocol, requestTimeout, func(s network.Stream) error {
		if err := protocol.WriteFrame(s, protocol.Encode(q)); err != nil {
			return err
		}
		return readRegionMessage(s, &resp)
	})
	if err != nil {
		return nil, fmt.Errorf("sending a region request to %s: %w", p, err)
	}
	return &resp, nil
}

func readRegionMessage(s network.Stream, v any) error {
	frame, err := protocol.ReadFrame(bufio.NewReader(s), maxRegionMessage)
	if err != nil {
		return err
	}
	return protocol.DecodeMessageInto(frame, v)
}

// exchange connects to p and swaps updates. It returns errContactFull if p answered but takes no
// more clients.
func (b *Bridge) exchange(ctx context.Context, region string, p peer.ID) error {
	if err := b.connect(ctx, region, p); err != nil {
		return err
	}
	full, err := b.swapSummaries(ctx, region, p, false)
	if full {
		b.mu.Lock()
		b.contacted = true
		b.mu.Unlock()
		return errContactFull
	}
	return err
}

// swapSummaries swaps updates with a connected peer. full means that the peer takes no more
// clients.
func (b *Bridge) swapSummaries(ctx context.Context, region string, p peer.ID, push bool) (full bool, err error) {
	resp, err := b.request(ctx, p, regionRequest{Update: b.updateFor(p, nil), Push: push})
	if err != nil {
		return false, err
	}
	if resp.Update == nil || !resp.Update.bounded() || resp.Update.Own.Region != region {
		return false, fmt.Errorf("malformed region response from %s", p)
	}
	b.applyUpdate(resp.Update)
	return resp.Update.Full, nil
}

// push sends the current summary to all clients.
func (b *Bridge) push(ctx context.Context) {
	b.mu.Lock()
	to := slices.Collect(maps.Keys(b.clients))
	b.mu.Unlock()
	for _, p := range to {
		if _, err := b.swapSummaries(ctx, b.dir.RegionOf(p), p, true); err != nil {
			b.log.Debug("failed to push the region summary", "peer", p, "err", err)
		}
	}
}

// updateFor builds the update for p. It covers this region and p's own, so that the parts of a
// split region find each other. It covers third regions always for a local member, and occasionally
// for a remote one. known holds the summaries that p has just sent.
func (b *Bridge) updateFor(p peer.ID, known []summary) *regionUpdate {
	now := time.Now()
	n := &regionUpdate{Own: b.local.summary()}
	b.mu.Lock()
	forward := !b.dir.IsForeign(p) || now.Sub(b.forwarded[p]) >= forwardInterval
	if forward {
		b.forwarded[p] = now
	}
	b.mu.Unlock()
	var third []summary
	for _, s := range b.dir.summaries(now) {
		if s.Region == b.dir.RegionOf(p) {
			n.Others = append(n.Others, s)
		} else {
			third = append(third, s)
		}
	}
	if forward {
		n.Others = append(n.Others, pickSummaries(third, known)...)
	}
	return n
}

// pickSummaries chooses the summaries for one update, preferring regions that are not in known.
func pickSummaries(all, known []summary) []summary {
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	resp := func(s summary) int {
		if slices.ContainsFunc(known, func(k summary) bool { return k.Region == s.Region }) {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(all, func(a, b summary) int { return resp(a) - resp(b) })
	return all[:min(len(all), maxForwarded)]
}

// applyUpdate merges an update into the directory.
func (b *Bridge) applyUpdate(n *regionUpdate) {
	now := time.Now()
	for _, s := range append([]summary{n.Own}, n.Others...) {
		if s.Region == b.dir.own {
			for _, c := range s.Contacts {
				b.local.OnLocalContact(c.Peer, link.DecodeAddrs(c.Addrs))
			}
			continue
		}
		for _, c := range b.dir.applySummary(&s, now) {
			b.remember(s.Region, c)
		}
	}
}

// Serve is the stream handler for protocol.RegionProtocol. It answers one request, under a deadline.
func (b *Bridge) Serve(s network.Stream) {
	_ = s.SetDeadline(time.Now().Add(requestTimeout))
	var q regionRequest
	resp, err := regionResponse{}, readRegionMessage(s, &q)
	p := s.Conn().RemotePeer()
	switch {
	case err != nil:
	case q.Update != nil && q.Update.bounded() && q.Update.Own.Region == b.dir.RegionOf(p):
		b.applyUpdate(q.Update)
		resp.Update = b.updateFor(p, q.Update.Others)
		resp.Update.Full = !q.Push && !b.admitClient(p, time.Now())
	case q.Members != nil:
		resp.Members = b.membersReply(q.Members.Have)
	case len(q.Chains) > 0 && len(q.Chains) <= maxChainsPerRequest:
		resp.Chains = b.local.Roster.Entries(q.Chains)
	default:
		err = errors.New("malformed")
	}
	if err == nil {
		err = protocol.WriteFrame(s, protocol.Encode(resp))
	}
	if err != nil {
		b.log.Debug("failed to answer a region request", "peer", p, "err", err)
		_ = s.Reset()
		return
	}
	_ = s.Close()
}
