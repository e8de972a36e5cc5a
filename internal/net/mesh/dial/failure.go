package dial

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshnode/meshnode/internal/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/net/mesh/link"
	"github.com/meshnode/meshnode/protocol"
)

// Cause classifies why a member could not be reached.
type Cause string

const (
	CauseRefused    Cause = "refused"     // nothing listens at the address
	CauseSilent     Cause = "silent"      // the dial timed out
	CauseNoRoute    Cause = "no_route"    // this machine has no route to the address
	CauseTurnedAway Cause = "turned_away" // the member refused to admit this node
	CauseRejected   Cause = "rejected"    // this node refused to admit it
	CauseOutOfDate  Cause = "out_of_date" // its certificate is not valid by this node's clock
	CauseOtherNode  Cause = "other_node"  // a node with another key answered
	CauseStranger   Cause = "stranger"    // a program other than meshnode answered
	CauseNoAddress  Cause = "no_address"  // no address is known
	CauseOther      Cause = "other"       // see the error's text
)

// Failure describes a failed attempt to reach a member.
type Failure struct {
	Cause Cause
	Addr  string // the address that failed, or "" if the cause is not specific to one
	At    time.Time
	Err   error
}

// newFailure picks the most informative part of a dial error: the address that came closest to
// a handshake. Loopback addresses are ignored if others were tried too.
func newFailure(err error, now time.Time) *Failure {
	f := &Failure{Cause: CauseOf(err), At: now, Err: err}
	var dial *swarm.DialError
	if f.Cause == CauseTurnedAway || !errors.As(err, &dial) {
		return f
	}
	best, outside := -1, false
	for _, e := range dial.DialErrors {
		outside = outside || !manet.IsIPLoopback(e.Address)
	}
	for _, e := range dial.DialErrors {
		cause := CauseOf(e.Cause)
		if outside && manet.IsIPLoopback(e.Address) || weight[cause] <= best {
			continue
		}
		best, f.Cause, f.Addr = weight[cause], cause, link.HostPort(e.Address)
	}
	return f
}

// weight ranks causes by how informative they are. Any other has 0.
var weight = map[Cause]int{
	CauseTurnedAway: 6, CauseRejected: 6, CauseOutOfDate: 6,
	CauseOtherNode: 5, CauseStranger: 4, CauseRefused: 3, CauseNoRoute: 2, CauseSilent: 1,
}

// CauseOf classifies the error of one dial. The TLS upgrade returns no distinguishable errors, so
// any of its failures without a better cause counts as CauseStranger.
func CauseOf(err error) Cause {
	var wait net.Error
	switch {
	case errors.As(err, new(*auth.RefusedError)):
		return CauseTurnedAway
	case errors.Is(err, protocol.ErrExpired):
		return CauseOutOfDate
	case errors.As(err, new(*auth.RejectedError)):
		return CauseRejected
	case errors.As(err, new(sec.ErrPeerIDMismatch)):
		return CauseOtherNode
	case errors.Is(err, ErrNoAddress), errors.Is(err, swarm.ErrNoAddresses):
		return CauseNoAddress
	case errors.Is(err, syscall.ECONNREFUSED):
		return CauseRefused
	case errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH), errors.Is(err, syscall.EADDRNOTAVAIL):
		return CauseNoRoute
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, &wait) && wait.Timeout():
		return CauseSilent
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.ECONNRESET),
		strings.Contains(err.Error(), "security protocol"):
		return CauseStranger
	}
	return CauseOther
}

// dialLog keeps the last dial failure of each member. A failure stays even after the member has
// dialed in, because that shows one-way reachability. The zero value is ready for concurrent use.
type dialLog struct {
	mu     sync.Mutex
	failed map[peer.ID]*Failure // at most MaxBook entries
}

// note records the result of a dial.
func (d *dialLog) note(p peer.ID, err error, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err == nil {
		delete(d.failed, p)
		return
	}
	if d.failed == nil {
		d.failed = map[peer.ID]*Failure{}
	}
	if _, known := d.failed[p]; !known && len(d.failed) >= MaxBook {
		forgetOldest(d.failed, func(f *Failure) int64 { return f.At.UnixNano() })
	}
	d.failed[p] = newFailure(err, now)
}

// last returns the failure of the last dial to p, or nil.
func (d *dialLog) last(p peer.ID) *Failure {
	d.mu.Lock()
	defer d.mu.Unlock()
	if f := d.failed[p]; f != nil {
		return new(*f)
	}
	return nil
}

// record records the result of a dial to p. It ignores a dial that the peer's own dial
// overtook, and counts a success only if the connection is outbound.
func (k *Dialer) record(p peer.ID, err error) {
	conns := k.net.ConnsToPeer(p)
	ours := slices.ContainsFunc(conns, func(c network.Conn) bool { return c.Stat().Direction == network.DirOutbound })
	switch {
	case errors.Is(err, context.Canceled):
	case err == nil && !ours:
	case err != nil && len(conns) > 0 && !isConclusive(CauseOf(err)):
	default:
		k.dials.note(p, err, time.Now())
	}
}

// isConclusive reports whether c cannot be the result of an overtaken dial.
func isConclusive(c Cause) bool { return c == CauseRefused || c == CauseSilent || c == CauseNoRoute }

// LastFailure returns the failure of the last dial to p, or nil if it succeeded.
func (k *Dialer) LastFailure(p peer.ID) *Failure { return k.dials.last(p) }

// ErrNoAddress means that a peer cannot be dialed because none of its addresses is known.
var ErrNoAddress = errors.New("no address is known")
