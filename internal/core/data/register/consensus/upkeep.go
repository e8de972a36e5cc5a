package consensus

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// ErrDeleting reports that a move did not begin, because a deletion has reached some of the replicas.
var ErrDeleting = errors.New("the register is being deleted")

// Upkeep is a Machine that brings a node's record, and its register, up to date. It completes a move that
// was interrupted, begins one if the view calls for it, and drops a record that is obsolete.
//
// Any number may run at once, on any nodes, and each may be abandoned at any point. One fails with
// ErrDeleting, ErrNoSuccessor and api.ErrUnreachable, and should then be repeated later.
type Upkeep struct {
	rounds
	own  *Record // as it was at the start
	view View

	started bool
	status  responses // of the newest epoch's replicas
	sealing *proposer // not nil while a seal is proposed
}

// NewUpkeep returns an Upkeep for a node's record, whose Config must have replicas.
func NewUpkeep(env Env, own *Record, view View) *Upkeep {
	view.Storing = slices.Clone(view.Storing)
	return &Upkeep{Env: env, config: own.Config, own: own, view: view}
}

// Tick starts the upkeep, and handles retries and timeouts.
func (u *Upkeep) Tick(now time.Time) []*Call {
	switch {
	case !u.started:
		u.started = true
		return u.askNewest(now, OpStatus, u.catchUp)
	case u.sealing != nil:
		return u.awaitSeal(now, u.sealing.tick(now))
	}
	return nil
}

// Answered handles the response to a Call.
func (u *Upkeep) Answered(now time.Time, c *Call, r *Response) []*Call {
	if u.sealing != nil {
		return u.awaitSeal(now, u.sealing.answered(now, c, r))
	}
	return u.rounds.Answered(now, c, r)
}

// catchUp installs the newest epoch on its replicas that lack it, if this node has a value for it.
func (u *Upkeep) catchUp(now time.Time, status responses) []*Call {
	if u.isDeleted(status) {
		return u.ask(now, []peer.ID{u.Self}, Request{Op: OpForget}, u.finish)
	}
	u.status = status
	behind := slices.DeleteFunc(u.config.Nodes(), func(node peer.ID) bool { return !status[node].is(Behind) })
	install := Request{Op: OpInstall, Value: u.own.Value}
	switch next := u.own.Next(); {
	case u.own.Role == Voter && u.own.Config.Epoch == u.config.Epoch:
		install.Entry = u.own.Entry
	case next != nil && next.equal(u.config):
		install.Entry = baseEntry(u.Token, u.config)
	default:
		behind = nil
	}
	return u.ask(now, behind, install, u.retire)
}

// retire drops this node's earlier epoch once the newest no longer needs it.
func (u *Upkeep) retire(now time.Time, installed responses) []*Call {
	maps.Copy(u.status, installed)
	if !u.config.IsMajority(u.status.count((*Response).votes)) {
		return u.end(u.noMajority(u.status))
	}
	var stale []peer.ID
	if u.own.Config.Epoch < u.config.Epoch {
		stale = []peer.ID{u.Self}
	}
	return u.ask(now, stale, Request{Op: OpRetire}, u.decide)
}

// decide begins a move if one is needed. Only the replicas of an epoch move it.
func (u *Upkeep) decide(now time.Time, _ responses) []*Call {
	if !u.config.Has(u.Self) {
		return u.end(nil)
	}
	if u.status.count((*Response).deleted) > 0 { // a newcomer's record would outlive the deletion
		return u.stay(now, ErrDeleting)
	}
	return u.reserve(now)
}

// stay ends the upkeep, unless a replica holds a seal. That may have been chosen, and blocks deletions
// if it was not. Proposing the same replicas again either completes that move or overrides it.
func (u *Upkeep) stay(now time.Time, err error) []*Call {
	if u.status.count(func(r *Response) bool { return r.is(Sealed) }) == 0 {
		return u.end(err)
	}
	return u.seal(now, u.config.Replicas)
}

// reserve gets the seats of the newcomers. It plans again without those that fail.
func (u *Upkeep) reserve(now time.Time) []*Call {
	p, err := u.view.plan(u.Token, u.config, u.status)
	if p == nil {
		return u.stay(now, err)
	}
	return u.ask(now, p.add, Request{Op: OpReserve}, func(now time.Time, rs responses) []*Call {
		replicas := p.keep
		for _, node := range p.add {
			if !rs[node].is(Done) {
				u.view.Storing = slices.DeleteFunc(u.view.Storing, func(id peer.ID) bool { return id == node })
				return u.reserve(now)
			}
			replicas = append(replicas, Replica{node, rs[node].Seat})
		}
		return u.seal(now, replicas)
	})
}

// seal proposes the next replicas. If the epoch already has a seal, it makes sure that this is chosen.
func (u *Upkeep) seal(now time.Time, replicas []Replica) []*Call {
	u.sealing = newProposer(u.Env, u.config, "", func(current *protocol.Entry) (*protocol.Entry, error) {
		if successor(current) != nil {
			return nil, errSealed
		}
		next := u.config
		next.Epoch++
		next.Replicas = replicas
		next.Base = contentOf(current)
		sealed := seal(next)
		u.sealing.values[contentOf(sealed)] = u.sealing.valueOf(current)
		return sealed, nil
	})
	return u.Tick(now)
}

// awaitSeal returns calls while the access runs, and then installs the epoch that was chosen.
func (u *Upkeep) awaitSeal(now time.Time, calls []*Call) []*Call {
	p := u.sealing
	overtaken := u.advance(p.responses) || p.isDeleted()
	if !overtaken && !p.access.Ended() {
		return calls
	}
	u.sealing = nil
	if overtaken {
		return u.askNewest(now, OpStatus, u.catchUp)
	}
	entry, err := p.access.Result()
	next := successor(entry)
	if next == nil {
		return u.end(err)
	}
	u.config = *next
	install := Request{Op: OpInstall, Entry: baseEntry(u.Token, *next), Value: p.valueOf(entry)}
	return u.ask(now, next.Nodes(), install, func(now time.Time, installed responses) []*Call {
		if !next.IsMajority(installed.count((*Response).votes)) {
			return u.askNewest(now, OpStatus, u.catchUp) // that epoch may be long over, or deleted
		}
		return u.ask(now, slices.DeleteFunc(p.config.Nodes(), next.Has), Request{Op: OpRetire}, u.finish)
	})
}

func (u *Upkeep) finish(time.Time, responses) []*Call { return u.end(nil) }
