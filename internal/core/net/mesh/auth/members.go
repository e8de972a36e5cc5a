package auth

import (
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
)

// List returns all known current and removed members, sorted by ID. It includes members that
// this node has never met.
func (r *Roster) List() []api.Admission {
	now := r.Clock()
	r.mu.RLock()
	defer r.mu.RUnlock()
	out, index := []api.Admission{}, map[peer.ID]int{}
	for p, e := range r.members {
		if !now.Before(e.until) || e.out != nil && r.removed.out[p] == nil {
			continue
		}
		a := api.Admission{ID: p, Roles: slices.Clone(e.roles), Until: e.until.UTC(), Ephemeral: !e.ephemeralSince.IsZero()}
		if last := e.own[len(e.own)-1]; last.Key != "" {
			a.InvitedBy = last.By
		}
		index[p] = len(out)
		out = append(out, a)
	}
	for p, o := range r.removed.out {
		rec := o.last.open
		if rec.Key {
			continue
		}
		i, isListed := index[p]
		if !isListed {
			i, out = len(out), append(out, api.Admission{ID: p})
		}
		out[i].Roles, out[i].Until = []string{}, time.Unix(o.at, 0).UTC()
		out[i].Removed = &api.Removal{Name: rec.Name, By: rec.By, ByName: rec.ByName, At: out[i].Until, Compromised: o.compromised}
	}
	slices.SortFunc(out, func(a, b api.Admission) int { return strings.Compare(a.ID.String(), b.ID.String()) })
	return out
}

// Expiries returns when each known member's certificate expires.
func (r *Roster) Expiries() map[peer.ID]time.Time {
	r.mu.RLock()
	defer r.mu.RUnlock()
	out := make(map[peer.ID]time.Time, len(r.members))
	for p, e := range r.members {
		out[p] = e.until
	}
	return out
}

// InvitedBy returns the known nodes that p invited, including removed ones, whether p founded the
// mesh, and whether p is known at all.
func (r *Roster) InvitedBy(p, mesh peer.ID) (all []peer.ID, founder, known bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	visit := func(l lineage) {
		for _, g := range l.own {
			if g.By == p {
				all = append(all, g.To)
			}
			founder = founder || g.By == mesh && g.To == p
			known = known || g.To == p
		}
	}
	for _, e := range r.members {
		visit(e.lineage)
	}
	cache := verdicts{}
	for _, a := range r.ancestors {
		if r.removed.revocationAlong(a.lineage, cache) == nil { // a removed inviter may have made up any other
			visit(a.lineage)
		}
	}
	slices.Sort(all)
	return slices.Compact(all), founder, known
}

// UsersOf returns the nodes that joined with the token that has this key.
func (r *Roster) UsersOf(key peer.ID) []peer.ID {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Clone(r.spent[key])
}

// IsInviterOfSelf reports whether p is among the inviters between the founder and this node.
func (r *Roster) IsInviterOfSelf(p peer.ID) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for g := range r.self.grants() {
		if g.By == p {
			return true
		}
	}
	return false
}
