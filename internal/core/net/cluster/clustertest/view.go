package clustertest

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/mesh/load"
	"github.com/meshnode/meshnode/internal/core/net/mesh/mark"
	"github.com/meshnode/meshnode/internal/core/net/mesh/people"
	"github.com/meshnode/meshnode/internal/core/net/mesh/region"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
)

// memberView implements cluster.Membership for one boot of a member.
type memberView struct {
	mesh   *Mesh
	member *Member
	self   *record
	boot   uint64
	ready  chan struct{}
	marks  *mark.Set
}

func (v *memberView) ID() peer.ID                                           { return v.member.ID }
func (v *memberView) Boot() uint64                                          { return v.boot }
func (v *memberView) Key() crypto.PrivKey                                   { return v.self.key }
func (v *memberView) Host() host.Host                                       { return v.member.Host }
func (v *memberView) Ready() <-chan struct{}                                { return v.ready }
func (v *memberView) Away() []view.Member                                   { return nil }
func (v *memberView) Roll() ([]peer.ID, bool)                               { return ids(v.Members()), true }
func (v *memberView) Marks() *mark.Set                                      { return v.marks }
func (v *memberView) People() *people.Directory                             { return &people.Directory{} }
func (v *memberView) LegacyMembers() map[peer.ID]time.Time                  { return nil }
func (v *memberView) RoundTrip(peer.ID) time.Duration                       { return 0 }
func (v *memberView) Draining(id peer.ID) bool                              { return v.lookup(id).Draining }
func (v *memberView) Roles(id peer.ID) []string                             { return v.lookup(id).roles }
func (v *memberView) SignedRoles(id peer.ID) []string                       { return v.Roles(id) }
func (v *memberView) FetchChains(context.Context, peer.ID, []peer.ID) error { return nil }
func (v *memberView) Region() string                                        { return v.self.Region }
func (v *memberView) RegionOf(id peer.ID) string                            { return v.lookup(id).Region }
func (v *memberView) Members() []view.Member                                { return v.byRegion()[v.Region()] }
func (v *memberView) Alive() []peer.ID                                      { return ids(live(v.Members())) }

func (v *memberView) PastRoles(id peer.ID) []string {
	r := v.lookup(id)
	return slices.Concat(r.roles, r.pastRoles)
}

func (v *memberView) Revoked(id peer.ID) (removed, compromised bool) {
	r := v.lookup(id)
	return r.revoked, r.compromised
}

func (v *memberView) Removals() (n int) {
	v.mesh.mu.Lock()
	defer v.mesh.mu.Unlock()
	for _, r := range v.mesh.records {
		if r.revoked {
			n++
		}
	}
	return n
}

// lookup returns a copy of a member's record, or the zero value.
func (v *memberView) lookup(id peer.ID) record {
	v.mesh.mu.Lock()
	defer v.mesh.mu.Unlock()
	for _, r := range v.mesh.records {
		if r.ID == id {
			return *r
		}
	}
	return record{}
}

// byRegion returns the members of each region, sorted by ID. A member always sees itself as alive.
func (v *memberView) byRegion() map[string][]view.Member {
	v.mesh.mu.Lock()
	defer v.mesh.mu.Unlock()
	out := map[string][]view.Member{}
	for _, r := range v.mesh.records {
		m := r.Member
		if m.Self = r == v.self; m.Self {
			m.State = view.StateAlive
		}
		m.LastSeen = m.Since
		if m.State == view.StateAlive {
			m.LastSeen = time.Now()
		}
		out[m.Region] = append(out[m.Region], m)
	}
	for _, members := range out {
		slices.SortFunc(members, func(a, b view.Member) int { return cmp.Compare(a.ID, b.ID) })
	}
	return out
}

func live(members []view.Member) []view.Member {
	return slices.DeleteFunc(members, func(m view.Member) bool { return m.State != view.StateAlive })
}

func ids(members []view.Member) (out []peer.ID) {
	for _, m := range members {
		out = append(out, m.ID)
	}
	return out
}

func (v *memberView) Changed() <-chan struct{} { return v.mesh.changed.Next() }

func (v *memberView) Link(id peer.ID) api.Link {
	if v.Connected(id) {
		return api.Link{Kind: api.LinkDirect}
	}
	return api.Link{Kind: api.LinkNone}
}

func (v *memberView) Connected(id peer.ID) bool {
	return v.Host().Network().Connectedness(id) == network.Connected
}

func (v *memberView) Expect(peer.ID) {}

func (v *memberView) Gone(id peer.ID) bool {
	state := v.lookup(id).State
	return id != v.ID() && state != "" && state != view.StateAlive
}

// Exited reports whether a member was killed.
func (v *memberView) Exited(id peer.ID) bool {
	current := v.lookup(id).current
	return current != nil && current.Group.Err() != nil
}

func (v *memberView) While(ctx context.Context, id peer.ID) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for ctx.Err() == nil {
			changed := v.Changed()
			if v.Gone(id) {
				cancel(view.ErrGone)
			}
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	}()
	return ctx, func() { cancel(context.Canceled) }
}

func (v *memberView) Announce(l load.Load) {
	v.mesh.mu.Lock()
	defer v.mesh.mu.Unlock()
	v.self.Load = l
}

func (v *memberView) SetDraining(on bool) (broadcast func()) {
	v.mesh.Drain(v.member.Index, on)
	return func() {}
}

func (v *memberView) Regions() []region.Info {
	var out []region.Info
	all := v.byRegion()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		info := region.Info{Name: name, Own: name == v.Region(), Heard: time.Now()}
		for _, m := range live(all[name]) {
			info.Members++
			info.Slots += m.Slots
			info.Free += max(0, m.Slots-m.Load.Running-m.Load.Queued)
		}
		if info.Own {
			out = slices.Insert(out, 0, info)
		} else {
			out = append(out, info)
		}
	}
	return out
}

func (v *memberView) WatchRegion(region string) ([]view.Member, bool) {
	members, known := v.byRegion()[region]
	return live(members), known
}

func (v *memberView) FetchRegion(_ context.Context, name string) ([]view.Member, error) {
	if members := v.byRegion()[name]; len(live(slices.Clone(members))) > 0 {
		return members, nil
	}
	return nil, region.ErrNoRegion
}

func (v *memberView) RegionContacts() map[string][]peer.ID {
	out := map[string][]peer.ID{}
	for name, members := range v.byRegion() {
		if name != v.Region() {
			out[name] = ids(live(members))
		}
	}
	return out
}
