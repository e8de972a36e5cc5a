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

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/relay"
	"github.com/meshnode/meshnode/internal/core/net/tcphost"
	"github.com/meshnode/meshnode/protocol"
)

// Cause classifies why a member could not be reached.
type Cause string

const (
	CauseRefused    Cause = "refused"     // nothing listens at the address; never a refusal by a proxy or a relay
	CauseSilent     Cause = "silent"      // the dial timed out
	CauseNoRoute    Cause = "no_route"    // this machine has no route to the address
	CauseTurnedAway Cause = "turned_away" // the member refused to admit this node
	CauseRejected   Cause = "rejected"    // this node refused to admit it
	CauseOutOfDate  Cause = "out_of_date" // its certificate is not valid by this node's clock
	CauseOtherNode  Cause = "other_node"  // a node with another key answered
	CauseStranger   Cause = "stranger"    // a program other than meshnode answered
	CauseProxy      Cause = "proxy"       // the direct dial failed, and so did the one through the proxy
	CauseStalled    Cause = "stalled"     // the handshake began and then stalled, as on a path that drops large packets
	CauseNoRelay    Cause = "no_relay"    // it needs a relay, and no member reaches both ends
	CauseNoAddress  Cause = "no_address"  // no address is known
	CauseOther      Cause = "other"       // see the error's text
)

// Failure describes a failed attempt to reach a member.
type Failure struct {
	Cause Cause
	Addr  string              // the address that failed, or "" if the cause is not specific to one
	Proxy *tcphost.ProxyError // set if the address was tried through a proxy too
	At    time.Time
	Err   error
}

// newFailure explains a dial error. last is the kind of the previous connection to the peer, if any.
//
// A refusal shows that the peer is not running only on a route that works while it is. A peer that
// needed a proxy or a relay was refusing direct dials all along, or something in between was.
func newFailure(err error, last api.LinkKind, now time.Time) *Failure {
	f := &Failure{Cause: CauseOf(err), At: now, Err: err}
	var dial *swarm.DialError
	if f.Cause == CauseTurnedAway || !errors.As(err, &dial) {
		return f
	}
	var direct []swarm.TransportError
	needsRelay := last == api.LinkRelayed
	askedMembers := false
	for _, e := range dial.DialErrors {
		askedMembers = askedMembers || errors.Is(e.Cause, relay.ErrNoRelay)
		switch {
		case !link.IsRelayed(e.Address):
			direct = append(direct, e)
		case weight[CauseOf(e.Cause)] == weightAdmission:
			f.Cause = CauseOf(e.Cause) // the peer itself answered
			return f
		case len(link.RelaysOf(e.Address)) > 0:
			needsRelay = true
		}
	}
	f.pick(direct)
	refusedDirectly := f.Cause == CauseRefused || f.Proxy != nil && errors.Is(f.Proxy.Direct, syscall.ECONNREFUSED)
	switch {
	case refusedDirectly && last == api.LinkDirect:
		f.Cause = CauseRefused
	case f.Cause == CauseRefused && last == api.LinkProxied:
		f.Cause = CauseProxy // another address, which is exempt from the proxy
	case f.Cause == CauseProxy && !askedMembers: // the proxy keeps this node from every relay too
	case needsRelay && weight[f.Cause] <= weight[CauseRefused]:
		f.Cause = CauseNoRelay
	}
	return f
}

// pick takes the cause from the address that came closest to a handshake. Loopback addresses are
// ignored if others were tried too.
func (f *Failure) pick(failed []swarm.TransportError) {
	outside := slices.ContainsFunc(failed, func(e swarm.TransportError) bool { return !manet.IsIPLoopback(e.Address) })
	best := -1
	for _, e := range failed {
		if outside && manet.IsIPLoopback(e.Address) {
			continue
		}
		cause := CauseOf(e.Cause)
		proxy, _ := errors.AsType[*tcphost.ProxyError](e.Cause)
		w := weight[cause]
		if proxy != nil && errors.Is(proxy.Direct, syscall.ECONNREFUSED) {
			w = weight[CauseRefused]
		}
		if w > best {
			best = w
			f.Cause, f.Proxy = cause, proxy
			f.Addr = link.HostPort(e.Address)
		}
	}
}

const weightAdmission = 8

// weight ranks causes by how informative they are. Any other has 0. Most machines lack a route to some
// address, such as one of IPv6, so that matters only if there is nothing else.
var weight = map[Cause]int{
	CauseTurnedAway: weightAdmission, CauseRejected: weightAdmission, CauseOutOfDate: weightAdmission,
	CauseStalled: 7, CauseOtherNode: 6, CauseStranger: 5, CauseRefused: 4, CauseProxy: 3, CauseSilent: 2, CauseNoRoute: 1,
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
	case errors.As(err, new(*tcphost.StallError)):
		return CauseStalled
	case errors.As(err, new(*tcphost.ProxyError)):
		return CauseProxy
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

// note records the result of a dial. f is nil for a success.
func (d *dialLog) note(p peer.ID, f *Failure) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if f == nil {
		delete(d.failed, p)
		return
	}
	if d.failed == nil {
		d.failed = map[peer.ID]*Failure{}
	}
	if _, known := d.failed[p]; !known && len(d.failed) >= MaxBook {
		forgetOldest(d.failed, func(f *Failure) int64 { return f.At.UnixNano() })
	}
	d.failed[p] = f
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
	case err == nil:
		k.dials.note(p, nil)
	default:
		k.recordFailure(p, err)
	}
}

func (k *Dialer) recordFailure(p peer.ID, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	c := k.targets[p] // a busy target is never dropped
	f := newFailure(err, c.lastLink, time.Now())
	c.refused = weight[f.Cause] >= weight[CauseRefused] && f.Cause != CauseStalled
	k.dials.note(p, f)
}

// isConclusive reports whether c cannot be the result of an overtaken dial.
func isConclusive(c Cause) bool { return c == CauseRefused || c == CauseSilent || c == CauseNoRoute }

// LastFailure returns the failure of the last dial to p, or nil if it succeeded.
func (k *Dialer) LastFailure(p peer.ID) *Failure { return k.dials.last(p) }

// ErrNoAddress means that a peer cannot be dialed because none of its addresses is known.
var ErrNoAddress = errors.New("no address is known")
