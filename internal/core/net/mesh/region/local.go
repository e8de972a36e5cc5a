package region

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/load"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

// foreignAddrTTL is how long the addresses of remote members are kept. It is long because an
// unchanged member list is sent only once.
const foreignAddrTTL = 24 * time.Hour

// localRegion describes this node's region to the others, and stores what they report about their
// own members.
type localRegion struct{ Config }

// summary returns this node's summary of its region.
func (l *localRegion) summary() summary {
	own, _ := l.Self()
	s := summary{Region: l.Directory.own, Contacts: []regionContact{{Peer: l.Host.ID(), Addrs: own.Addrs}}}
	l.census(&s)
	others := l.View.Live()
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] }) // spread clients over the region's members
	for _, p := range others {
		if p != l.Host.ID() && len(s.Contacts) < contactsPerSummary {
			s.Contacts = append(s.Contacts, regionContact{Peer: p, Addrs: link.EncodeAddrs(l.View.AddrsOf(p))})
		}
	}
	return s
}

// census adds the live members of this region and their slots to s.
func (l *localRegion) census(s *summary) {
	count := func(m view.Meta, current load.Load) {
		s.Members++
		if !m.Draining {
			s.Slots, s.Free = s.Slots+m.Slots, s.Free+max(0, m.Slots-current.Running-current.Queued)
		}
	}
	count(l.Self())
	l.View.EachLivePeer(count)
}

// infos returns the members of this region in the form sent to other regions.
func (l *localRegion) infos() []memberInfo {
	members := l.Members()
	ids := make([]peer.ID, len(members))
	for i, x := range members {
		ids[i] = x.ID
	}
	chains := map[peer.ID][]byte{}
	for _, e := range l.Roster.Entries(ids) {
		chains[e.Peer] = e.Chain
	}
	var out []memberInfo
	room := maxChainBytesPerReply
	for _, x := range members {
		i := memberInfo{
			Peer: x.ID, State: x.State, Load: x.Load, Has: x.Load.Has.Fitted(),
			Meta: view.Meta{
				Name: x.Name, Version: x.Version, Boot: x.Boot, Slots: x.Slots, Addrs: link.EncodeAddrs(l.View.AddrsOf(x.ID)), Draining: x.Draining,
			},
		}
		if x.Self {
			i.Meta, _ = l.Self()
		}
		if x.Doubt == view.DoubtProbes {
			i.State = view.StateAlive // unconfirmed suspicions stay within the region
		}
		if c := chains[x.ID]; len(c) <= room {
			i.Chain, room = c, room-len(c)
		}
		if len(out) < protocol.MaxRegionMembers {
			out = append(out, i)
		}
	}
	return out
}

// learnMembers verifies and stores the certificates and addresses of another region's members.
func (l *localRegion) learnMembers(infos []memberInfo) {
	now := time.Now()
	for _, i := range infos {
		if i.Peer == l.Host.ID() {
			continue
		}
		if len(i.Chain) > 0 {
			if _, err := l.Roster.Admit(i.Peer, i.Chain, now); err != nil {
				l.Logger.Debug("ignoring an invalid certificate from another region", "peer", i.Peer, "err", err)
				continue
			}
		}
		l.Host.Peerstore().AddAddrs(i.Peer, i.Meta.Multiaddrs(), foreignAddrTTL)
	}
}

// membersOf converts another region's verified members, or only the live ones.
func (l *localRegion) membersOf(region string, infos []memberInfo, live bool) []view.Member {
	out := make([]view.Member, 0, len(infos))
	for _, i := range infos {
		if !l.Roster.IsMember(i.Peer) || live && i.State != view.StateAlive {
			continue
		}
		current := i.Load
		current.Has = i.Has
		out = append(out, view.Member{
			ID: i.Peer, Name: i.Meta.Name, State: i.State, Addrs: link.WithID(i.Meta.Multiaddrs(), i.Peer), Version: i.Meta.Version,
			Boot: i.Meta.Boot, Slots: i.Meta.Slots, Load: current.Clone(), Region: region, Draining: i.Meta.Draining, Paused: i.Meta.Paused(),
		})
	}
	slices.SortFunc(out, func(a, b view.Member) int { return cmp.Compare(a.ID, b.ID) })
	return out
}

// Regions returns the known regions: this node's own, and then the others by name.
func (b *Bridge) Regions() []Info {
	s, now := summary{Region: b.dir.own}, time.Now()
	b.local.census(&s)
	own := Info{Name: s.Region, Own: true, Members: s.Members, Slots: s.Slots, Free: s.Free, Heard: now}
	others := b.dir.Infos(now)
	for i := range others {
		others[i].Answered = b.lastAnswer(others[i].Name)
	}
	return append([]Info{own}, others...)
}

// FetchChains asks the member by for the certificates of ids, and stores the valid ones.
func (b *Bridge) FetchChains(ctx context.Context, by peer.ID, ids []peer.ID) error {
	ids = ids[:min(len(ids), maxChainsPerRequest)]
	resp, err := b.request(ctx, by, regionRequest{Chains: ids})
	if err != nil {
		return err
	}
	for _, e := range resp.Chains[:min(len(resp.Chains), maxChainsPerRequest)] {
		if err := b.local.Roster.Learn(by, ids, e, b.local.Roster.Clock()); err != nil {
			b.log.Debug("ignoring an invalid certificate", "peer", e.Peer, "by", by, "err", err)
		}
	}
	b.local.View.Refresh(time.Now())
	return nil
}
