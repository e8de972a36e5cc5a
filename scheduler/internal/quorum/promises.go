package quorum

import (
	"slices"
	"time"

	"github.com/meshnode/meshnode/protocol"
)

const (
	// accessTimeout bounds one Access. It fails if it cannot reach a quorum in that time.
	accessTimeout = 10 * time.Second
	// promiseTTL is how long a promise is remembered. The access that requested it has timed out by
	// then.
	promiseTTL = accessTimeout + 5*time.Second
	// maxPromises bounds the names with promises, and maxBallots the promises for one name.
	maxPromises = 1 << 16
	maxBallots  = 8
)

// Promises is the Paxos acceptor state of a replica: for each name, the ballot below which it
// rejects writes. It is kept only in memory, so a restarted node must not count toward a quorum
// until all earlier accesses have timed out; see [PromiseFor].
type Promises struct {
	by      map[protocol.EntryName]promised
	expired time.Time // when Expire last ran
}

// promised holds the promises for one name in ascending order. The last one is in force. If it is
// freed, the previous one applies again, as if the last had never been requested.
type promised struct {
	ballots []promise
	// firm means that the first promise also stands for evicted lower ones, and cannot be freed.
	firm bool
}

type promise struct {
	ballot protocol.Stamp
	until  time.Time
}

// PromiseFor is how long a node must wait after losing its promises.
const PromiseFor = promiseTTL

// NewPromises returns an empty set of promises.
func NewPromises() *Promises { return &Promises{by: map[protocol.EntryName]promised{}} }

// Promise promises a ballot if it is higher than both the promised ballot and the stamp of the
// current entry. It returns the stamp that is in force: the ballot, or the stamp that blocks it. It
// returns the zero stamp if there are too many promises.
func (p *Promises) Promise(now time.Time, name protocol.EntryName, ballot, current protocol.Stamp) protocol.Stamp {
	held := p.Held(now, name)
	if held.Compare(current) < 0 {
		held = current
	}
	if held.Compare(ballot) >= 0 {
		return held
	}
	if now.Sub(p.expired) > promiseTTL {
		p.Expire(now)
	}
	is, known := p.by[name]
	if !known && len(p.by) >= maxPromises && !p.prune(now) {
		return protocol.Stamp{}
	}
	for len(is.ballots) > 0 && !now.Before(is.ballots[0].until) {
		is.ballots, is.firm = is.ballots[1:], false
	}
	if len(is.ballots) == maxBallots {
		is.ballots, is.firm = is.ballots[1:], true
	}
	is.ballots = append(is.ballots, promise{ballot, now.Add(promiseTTL)})
	p.by[name] = is
	return ballot
}

// Free forgets the promise of a ballot whose proposer will not write.
func (p *Promises) Free(name protocol.EntryName, ballot protocol.Stamp) {
	is := p.by[name]
	i := slices.IndexFunc(is.ballots, func(b promise) bool { return b.ballot == ballot })
	switch {
	case i < 0, i == 0 && is.firm:
	case len(is.ballots) == 1:
		delete(p.by, name)
	default:
		is.ballots = slices.Delete(is.ballots, i, i+1)
		p.by[name] = is
	}
}

// Held returns the promised ballot, or the zero stamp.
func (p *Promises) Held(now time.Time, name protocol.EntryName) protocol.Stamp {
	ballots := p.by[name].ballots
	if len(ballots) == 0 || !now.Before(ballots[len(ballots)-1].until) {
		return protocol.Stamp{}
	}
	return ballots[len(ballots)-1].ballot
}

// Takes reports whether an entry with the given stamp may be stored. With accept, the stamp must
// equal the promised ballot.
func (p *Promises) Takes(now time.Time, name protocol.EntryName, stamp protocol.Stamp, accept bool) bool {
	c := p.Held(now, name).Compare(stamp)
	return c == 0 || c < 0 && !accept
}

// Expire frees the memory of expired promises.
func (p *Promises) Expire(now time.Time) {
	p.expired = now
	if p.prune(now) && len(p.by) == 0 {
		p.by = map[protocol.EntryName]promised{} // a map does not shrink
	}
}

func (p *Promises) prune(now time.Time) (freed bool) {
	for name, is := range p.by {
		if !now.Before(is.ballots[len(is.ballots)-1].until) {
			delete(p.by, name)
			freed = true
		}
	}
	return freed
}
