package consensus

import (
	"errors"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/scheduler"
)

// ErrNoSuccessor reports that a replica must leave, but that the others would have no live majority.
var ErrNoSuccessor = errors.New("too few other storing nodes are online")

// Standing is what the membership says about a replica's node.
type Standing uint8

// The standings.
const (
	Staying Standing = iota // it is online, or its grace period has not ended
	Overdue                 // it has been offline for the whole grace period
	Leaving                 // it was removed, or is being drained
)

// View is a node's knowledge of the members. It may be wrong without harm to safety.
type View struct {
	Standings map[peer.ID]Standing // Staying if absent
	Storing   []peer.ID            // the nodes that can become replicas
}

// Candidates returns the storing nodes in the order in which they become a register's replicas. The
// creator is last, because a register should outlive it.
func Candidates(token string, creator peer.ID, storing []peer.ID) []peer.ID {
	ranked := scheduler.Rank(token, storing)
	if at := slices.Index(ranked, creator); at >= 0 {
		ranked = append(slices.Delete(ranked, at, at+1), creator)
	}
	return ranked
}

// plan is the membership of the next epoch.
type plan struct {
	keep []Replica
	add  []peer.ID
}

// plan chooses the next replicas from the present ones' responses to a status. It returns nil if nothing
// should change. A replica that is only overdue or broken stays until a newcomer can join, because
// dropping it would not make a majority easier to reach.
func (v View) plan(token string, c Config, status responses) (*plan, error) {
	var p plan
	spare := slices.Clone(v.Storing)
	live, mustMove := 0, false
	for _, replica := range c.Replicas {
		r, standing := status[replica.Node], v.Standings[replica.Node]
		broken := r.missing() || r.is(Damaged)
		if !broken || standing == Leaving {
			spare = slices.DeleteFunc(spare, func(id peer.ID) bool { return id == replica.Node })
		}
		switch {
		case standing == Leaving:
			mustMove = true
		case broken, standing == Overdue && r == nil:
		default:
			p.keep = append(p.keep, replica)
			if r != nil {
				live++
			}
		}
	}
	if vacancies := c.Size - len(p.keep); vacancies > 0 {
		p.add = Candidates(token, c.Creator, spare)[:min(vacancies, len(spare))]
	}
	viable := 2*(live+len(p.add)) > len(p.keep)+len(p.add)
	switch {
	case mustMove && !viable:
		return nil, ErrNoSuccessor
	case mustMove, viable && len(p.add) > 0:
		return &p, nil
	}
	return nil, nil
}
