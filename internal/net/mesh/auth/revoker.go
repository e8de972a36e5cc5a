package auth

import (
	"bufio"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/fanout"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/net/mesh/link"
	"github.com/meshnode/meshnode/protocol"
)

// Revocations spread from member to member on their own streams. The author sends one to all
// connected members. A member that learns of one forwards it to a few neighbors and to other
// regions. Members also compare revocations when they connect, which reaches nodes that were asleep
// or cut off. A mesh without revocations sends nothing.

const (
	// exchangeTimeout bounds one exchange. A failed exchange with a connected peer is retried after
	// exchangeRetry. A node also syncs with a random neighbor every exchangeInterval.
	exchangeTimeout  = 3 * time.Second
	exchangeRetry    = 2 * time.Second
	exchangeInterval = 5 * time.Minute
	// exchangePoll is how often the due peers are checked.
	exchangePoll = 250 * time.Millisecond
	// maxExchanges bounds the concurrent outbound exchanges.
	maxExchanges = 16
	// forwardTo is the number of neighbors to which a new revocation is forwarded.
	forwardTo = 4
	// maxRecordBytes bounds the records in one message, leaving room for the hashes. Records that
	// do not fit are sent in the next exchange.
	maxRecordBytes = protocol.MaxMessage - maxRemovals*(sha256.Size+2) - 1<<10
)

// removalMessage lists the records that the sender has, and carries those that the receiver lacks.
type removalMessage struct {
	_       struct{} `cbor:",toarray"`
	Have    [][]byte // SHA-256 hashes
	Records []protocol.Signed
}

// Revoker spreads revocations to the other members and applies those that it receives.
// The exported fields must be set before use. It is safe for concurrent use.
type Revoker struct {
	Host   host.Host
	Roster *Roster
	Logger *slog.Logger
	// IsForeign reports whether a peer is in another region.
	IsForeign func(peer.ID) bool
	// Neighbor returns a random connected member of this region, or "".
	Neighbor func() peer.ID
	// Enforce is called after new revocations were added to the roster.
	Enforce func()

	mu  sync.Mutex
	due map[peer.ID]time.Time
}

// PeerConnected schedules an exchange with a newly connected peer.
func (r *Revoker) PeerConnected(p peer.ID) {
	if r.Roster.Removals() > 0 {
		r.schedule(time.Now(), p)
	}
}

func (r *Revoker) schedule(at time.Time, peers ...peer.ID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.due == nil {
		r.due = map[peer.ID]time.Time{}
	}
	for _, p := range peers {
		r.due[p] = at
	}
}

// take removes and returns the peers that are due.
func (r *Revoker) take(now time.Time) []peer.ID {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []peer.ID
	for p, at := range r.due {
		if !at.After(now) {
			out = append(out, p)
			delete(r.due, p)
		}
	}
	return out
}

// Run exchanges revocations with each peer that is due, until ctx is done.
func (r *Revoker) Run(ctx context.Context) {
	compared := time.Now()
	for now := range lifetime.Ticks(ctx, exchangePoll) {
		if now.Sub(compared) > exchangeInterval {
			compared = now
			if by := r.Neighbor(); by != "" && r.Roster.Removals() > 0 {
				r.schedule(now, by)
			}
		}
		r.Broadcast(ctx, r.take(now))
	}
}

// Broadcast exchanges revocations with the peers and returns how many exchanges succeeded. Failed
// ones are retried while the peer stays connected.
func (r *Revoker) Broadcast(ctx context.Context, peers []peer.ID) int {
	var succeeded atomic.Int64
	fanout.Each(maxExchanges, peers, func(_ int, p peer.ID) {
		if r.Host.Network().Connectedness(p) != network.Connected || !r.Roster.IsMember(p) {
			return
		}
		if err := link.Exchange(ctx, r.Host, p, protocol.RemovalProtocol, exchangeTimeout, r.exchangeRemovals); err != nil {
			r.Logger.Debug("failed to exchange revocations", "peer", p, "err", err)
			r.schedule(time.Now().Add(exchangeRetry), p)
		} else {
			succeeded.Add(1)
		}
	})
	return int(succeeded.Load())
}

// exchangeRemovals sends a peer the records that it lacks, and receives those that this node lacks.
func (r *Revoker) exchangeRemovals(s network.Stream) error {
	in := bufio.NewReader(s)
	if err := writeRemovalMessage(s, removalMessage{Have: r.Roster.removalSums()}); err != nil {
		return err
	}
	theirs, err := readRemovalMessage(in)
	if err != nil {
		return err
	}
	r.Apply(theirs.Records)
	if err := writeRemovalMessage(s, removalMessage{Records: r.Roster.removalsMissingFrom(theirs.Have)}); err != nil {
		return err
	}
	_, err = readRemovalMessage(in) // the acknowledgment
	return err
}

// Serve is the stream handler for protocol.RemovalProtocol.
func (r *Revoker) Serve(s network.Stream) {
	defer func() { _ = s.Reset() }()
	if !r.Roster.IsMember(s.Conn().RemotePeer()) || s.SetDeadline(time.Now().Add(exchangeTimeout)) != nil {
		return
	}
	in := bufio.NewReader(s)
	ask, err := readRemovalMessage(in)
	if err != nil || writeRemovalMessage(s, removalMessage{Have: r.Roster.removalSums(), Records: r.Roster.removalsMissingFrom(ask.Have)}) != nil {
		return
	}
	rest, err := readRemovalMessage(in)
	if err != nil {
		return
	}
	r.Apply(rest.Records)
	if writeRemovalMessage(s, removalMessage{}) == nil {
		_ = s.Close()
	}
}

func writeRemovalMessage(w io.Writer, t removalMessage) error {
	return protocol.WriteFrame(w, protocol.Encode(t))
}

func readRemovalMessage(r *bufio.Reader) (removalMessage, error) {
	var t removalMessage
	b, err := protocol.ReadFrame(r, protocol.MaxMessage)
	if err == nil {
		err = protocol.Decode(b, &t)
	}
	if err == nil && (len(t.Have) > maxRemovals || len(t.Records) > maxRemovals) {
		err = fmt.Errorf("%w: %d removals", protocol.ErrBounds, len(t.Have)+len(t.Records))
	}
	return t, err
}

// Apply adds revocations to the roster. If any is new, it enforces and forwards them.
func (r *Revoker) Apply(list []protocol.Signed) {
	isNew := false
	for _, s := range list {
		fresh, err := r.Roster.Remove(s, r.Roster.Clock())
		if err != nil {
			r.Logger.Info("ignoring an invalid revocation", "err", err)
		}
		isNew = isNew || fresh
	}
	if !isNew {
		return
	}
	r.Enforce()
	var targets, local []peer.ID
	for _, p := range r.Host.Network().Peers() {
		if r.IsForeign(p) {
			targets = append(targets, p)
		} else {
			local = append(local, p)
		}
	}
	rand.Shuffle(len(local), func(i, j int) { local[i], local[j] = local[j], local[i] })
	r.schedule(time.Now(), append(targets, local[:min(len(local), forwardTo)]...)...)
}
