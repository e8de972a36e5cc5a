package mesh

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// Cause is why a member could not be reached, as far as it can be told apart.
type Cause string

const (
	CauseRefused    Cause = "refused"     // nothing listens at its address
	CauseSilent     Cause = "silent"      // no answer came in time
	CauseNoRoute    Cause = "no_route"    // this machine has no way there
	CauseTurnedAway Cause = "turned_away" // it answered and does not let this node in: a *RefusedError
	CauseOtherNode  Cause = "other_node"  // a node with another key answers at its address
	CauseStranger   Cause = "stranger"    // something that is no meshnode answers at its address
	CauseNoAddress  Cause = "no_address"  // nobody knows where it is
	CauseOther      Cause = "other"       // its text must be enough
)

// DialFailure is the last attempt to reach a member, which failed.
type DialFailure struct {
	Cause Cause
	Addr  string // that failed so; "" when the cause is of none
	At    time.Time
	Err   error
}

// newDialFailure finds what says most in an error of the host: of the failures
// at several addresses, the one from nearest to a handshake. A member's address
// on its own loopback says nothing when others were tried as well.
func newDialFailure(err error, now time.Time) *DialFailure {
	f := &DialFailure{Cause: CauseOf(err), At: now, Err: err}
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
		if outside && manet.IsIPLoopback(e.Address) || weight(cause) <= best {
			continue
		}
		best, f.Cause, f.Addr = weight(cause), cause, hostPort(e.Address)
	}
	return f
}

// hostPort is an address as people write it.
func hostPort(a ma.Multiaddr) string {
	_, text, err := manet.DialArgs(a)
	if err != nil {
		return a.String()
	}
	return text
}

// weight orders causes by how much they say.
func weight(c Cause) int {
	switch c {
	case CauseTurnedAway:
		return 6
	case CauseOtherNode:
		return 5
	case CauseStranger:
		return 4
	case CauseRefused:
		return 3
	case CauseNoRoute:
		return 2
	case CauseSilent:
		return 1
	}
	return 0
}

// CauseOf sorts an error of one dial. The upgrade of a connection to TLS gives
// no errors to tell apart, so what has no better cause and comes from it counts
// as a stranger's answer.
func CauseOf(err error) Cause {
	var refused *RefusedError
	var other sec.ErrPeerIDMismatch
	var wait net.Error
	switch {
	case errors.As(err, &refused):
		return CauseTurnedAway
	case errors.As(err, &other):
		return CauseOtherNode
	case errors.Is(err, errNoAddress), errors.Is(err, swarm.ErrNoAddresses):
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

// dialLog is what came of the last dial of each member. It keeps failures only,
// also after the member has come by itself: then it can be reached one way.
// Its zero value is ready; its methods may be called from any goroutine.
type dialLog struct {
	mu     sync.Mutex
	failed map[peer.ID]*DialFailure // of at most maxBook peers
}

// note records what came of a dial.
func (d *dialLog) note(p peer.ID, err error, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err == nil {
		delete(d.failed, p)
		return
	}
	if d.failed == nil {
		d.failed = map[peer.ID]*DialFailure{}
	}
	if _, known := d.failed[p]; !known && len(d.failed) >= maxBook {
		d.forgetOldest()
	}
	d.failed[p] = newDialFailure(err, now)
}

// forgetOldest is called with the lock held.
func (d *dialLog) forgetOldest() {
	var oldest peer.ID
	for p, f := range d.failed {
		if oldest == "" || f.At.Before(d.failed[oldest].At) {
			oldest = p
		}
	}
	delete(d.failed, oldest)
}

// last is the failure of p's last dial, or nil.
func (d *dialLog) last(p peer.ID) *DialFailure {
	d.mu.Lock()
	defer d.mu.Unlock()
	if f := d.failed[p]; f != nil {
		out := *f
		return &out
	}
	return nil
}
