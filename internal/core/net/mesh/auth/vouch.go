package auth

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// The holder of a token dates the certificate that it signs, so a chain does not show whether the token was still valid.
// A node therefore takes a chain with an expired token only on the word of a member or of its own user. Members pass on
// every chain that they have admitted, so a node that has joined in time has that word.

// ErrUnvouched is returned to a peer whose token has expired, if no member is known to have admitted it.
var ErrUnvouched = errors.New("no member within reach has seen it join before its token expired")

// UnvouchedError wraps ErrUnvouched.
type UnvouchedError struct {
	Member  peer.ID // the peer itself, or one of its inviters
	Expired time.Time
}

func (e *UnvouchedError) Error() string {
	return fmt.Sprintf("node %s is unknown, and %s on %s UTC", e.Member, ErrUnvouched, e.Expired.UTC().Format(time.DateTime))
}

func (e *UnvouchedError) Unwrap() error { return ErrUnvouched }

// checkVouched returns an error if a chain rests on an expired token whose use the roster has not recorded. The caller
// holds mu.
func (r *Roster) checkVouched(p peer.ID, l lineage, now time.Time) error {
	var unknown *UnvouchedError
	for g := range l.grants() {
		hasExpired := g.Key != "" && g.Until < now.Unix()
		if hasExpired && !slices.Contains(r.spent[g.Key], g.To) {
			unknown = &UnvouchedError{Member: g.To, Expired: time.Unix(g.Until, 0)} // the chain of the last includes the others
		}
	}
	if unknown == nil {
		return nil
	}
	if out := r.removed.revocationOf(p, l, nil); out != nil {
		return out.error(p, l)
	}
	return unknown
}
