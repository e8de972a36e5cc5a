package mesh

import (
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// Admitted is what a member's certificates say of it.
type Admitted struct {
	ID      peer.ID
	Roles   []string // sorted
	Until   time.Time
	Inviter peer.ID // "" of the founder, and where it is not known
	Out     *Out    // nil of a member; who is out has no roles
}

// Out is how a member was removed.
type Out struct {
	Name        string // that it had
	By          peer.ID
	ByName      string
	At          time.Time
	Compromised bool
}

// Admitted are all who may be in the mesh now, and who was removed from it, as far as this
// node has heard, by ID. Most of the mesh is never met, so they may be more than Members.
func (m *Mesh) Admitted() []Admitted {
	r, now := m.roster, m.roster.clock()
	r.mu.RLock()
	defer r.mu.RUnlock()
	var out []Admitted
	for p, e := range r.members {
		if !now.Before(e.until) || e.out != nil && r.removed.out[p] == nil {
			continue
		}
		a := Admitted{ID: p, Roles: slices.Clone(e.roles), Until: e.until}
		if chain, err := protocol.DecodeChain(e.chain); err == nil { // it was verified when it came
			a.Inviter = chain.Inviter()
		}
		out = append(out, a)
	}
	for p, o := range r.removed.out {
		rec := o.last.open
		if rec.Key {
			continue
		}
		i := slices.IndexFunc(out, func(a Admitted) bool { return a.ID == p })
		if i < 0 {
			i, out = len(out), append(out, Admitted{ID: p})
		}
		out[i].Roles, out[i].Until = nil, time.Unix(o.at, 0)
		out[i].Out = &Out{Name: rec.Name, By: rec.By, ByName: rec.ByName, At: out[i].Until, Compromised: o.compromised}
	}
	slices.SortFunc(out, func(a, b Admitted) int { return strings.Compare(a.ID.String(), b.ID.String()) })
	return out
}
