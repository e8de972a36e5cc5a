package auth

import (
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"pgregory.net/rapid"

	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/core/net/mesh/meshtest"
	"github.com/meshnode/meshnode/internal/core/net/mesh/setsync"
	_ "github.com/meshnode/meshnode/internal/testkit/needs/needstest"
	"github.com/meshnode/meshnode/protocol"
)

// member is an admin whose certificate is a day old.
type member struct {
	key      crypto.PrivKey
	id, mesh peer.ID
	chain    *protocol.Chain
}

func yesterday() time.Time { return time.Now().Add(-24 * time.Hour) }

func check(t rapid.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newFounder(t *testing.T) (m member) {
	t.Helper()
	meshKey, mesh := meshtest.NewKey(t)
	m.key, m.id = meshtest.NewKey(t)
	chain, err := protocol.Found(meshKey, m.id, yesterday())
	check(t, err)
	m.mesh, m.chain = mesh, chain
	return m
}

func (m member) token(t *testing.T, nodes int) *protocol.Token {
	t.Helper()
	token, err := protocol.NewTokenFor(nodes, m.chain, m.key, nil, protocol.AllRoles(), yesterday(), time.Now().Add(time.Hour))
	check(t, err)
	return token
}

func redeem(t *testing.T, token *protocol.Token) (m member) {
	t.Helper()
	m.key, m.id = meshtest.NewKey(t)
	chain, err := token.Redeem(m.id, yesterday())
	check(t, err)
	m.mesh, m.chain = token.Mesh, chain
	return m
}

func (m member) invite(t *testing.T) member { return redeem(t, m.token(t, 1)) }

// remove signs a removal with a date in the past.
func (m member) remove(t *testing.T, ago time.Duration, r protocol.Removal) protocol.Signed {
	t.Helper()
	r.At = time.Now().Add(-ago).Unix()
	signed, err := m.chain.Remove(m.key, r)
	check(t, err)
	return signed
}

func rosterOf(t *testing.T, members ...member) *Roster {
	t.Helper()
	r := NewRoster(members[0].mesh, nil)
	for _, m := range members {
		_, err := r.Admit(m.id, m.chain.Encode(), time.Now())
		check(t, err)
	}
	return r
}

func revoke(t rapid.TB, r *Roster, s protocol.Signed) {
	t.Helper()
	_, err := r.Remove(s, time.Now())
	check(t, err)
}

func TestOrderOfArrivalDoesNotMatter(t *testing.T) {
	founder := newFounder(t)
	removed, bystander := founder.invite(t), founder.invite(t)
	spared, dropped := removed.invite(t), removed.invite(t)
	members := []member{founder, bystander, spared, spared.invite(t), removed, dropped, dropped.invite(t)}
	const remaining = 4 // the first so many
	events := []any{
		founder.remove(t, 3*time.Hour, protocol.Removal{Subject: removed.id, Stay: []peer.ID{spared.id}}),
		removed.remove(t, 2*time.Hour, protocol.Removal{Subject: founder.id}), // the authors of these two are already out
		dropped.remove(t, time.Hour, protocol.Removal{Subject: bystander.id}),
	}
	for _, m := range members {
		events = append(events, m)
	}
	seen := new(protocol.Seen)
	rapid.Check(t, func(t *rapid.T) {
		r := NewRoster(founder.mesh, seen)
		for _, event := range rapid.Permutation(events).Draw(t, "events") {
			if m, ok := event.(member); ok {
				_, _ = r.Admit(m.id, m.chain.Encode(), time.Now()) // it may be refused for now
			} else {
				revoke(t, r, event.(protocol.Signed))
			}
		}
		for i, m := range members {
			_, err := r.Admit(m.id, m.chain.Encode(), time.Now())
			if want := i < remaining; r.IsMember(m.id) != want || errors.Is(err, protocol.ErrRemoved) == want {
				t.Fatalf("node %d is a member: %v, want %v; its admission returns %v", i, r.IsMember(m.id), want, err)
			}
		}
	})
}

func TestSignaturesOfRemovedMembers(t *testing.T) {
	founder := newFounder(t)
	for _, compromised := range []bool{false, true} {
		m := founder.invite(t)
		r := rosterOf(t, founder, m)
		revoke(t, r, founder.remove(t, 12*time.Hour, protocol.Removal{Subject: m.id, Compromised: compromised}))
		before, after := time.Now().Add(-13*time.Hour), time.Now().Add(protocol.MaxClockError)
		if r.Roles(m.id) != nil || r.RolesAt(m.id, before) == nil || r.RolesAt(m.id, after) != nil {
			t.Errorf("compromised %v: the roles must end at the removal", compromised)
		}
		if valid := r.RolesAt(m.id, time.Now().Add(-12*time.Hour+time.Minute)) != nil; valid == compromised {
			t.Errorf("compromised %v: a signature from a fast clock is valid: %v", compromised, valid)
		}
		if valid := r.SignedRoles(m.id) != nil; valid == compromised {
			t.Errorf("compromised %v: undated signatures are valid: %v", compromised, valid)
		}
	}
}

func TestRosterSurvivesRestart(t *testing.T) {
	dir, founder := datadir.Dir(t.TempDir()), newFounder(t)
	stays, leaves := founder.invite(t), founder.invite(t)
	before := rosterOf(t, founder, stays, leaves)
	revoke(t, before, founder.remove(t, time.Hour, protocol.Removal{Subject: leaves.id}))
	check(t, errors.Join(before.Save(dir, false), before.SaveRemovals(dir, false)))

	r := NewRoster(founder.mesh, nil)
	check(t, r.Load(dir, time.Now()))
	list := r.List()
	if len(list) != 3 {
		t.Fatalf("the roster lists %+v", list)
	}
	for _, a := range list {
		if out := a.ID == leaves.id; (a.Removed != nil) != out || r.IsMember(a.ID) == out {
			t.Errorf("the roster lists %+v", a)
		}
	}
	if invited, isFounder, _ := r.InvitedBy(founder.id, founder.mesh); !isFounder || len(invited) != 2 {
		t.Errorf("the founder invited %v, want the remaining and the removed member", invited)
	}
}

func TestTokenLogListsUsableTokens(t *testing.T) {
	founder := newFounder(t)
	r := rosterOf(t, founder)
	log := TokenLog{Dir: datadir.Dir(t.TempDir()), Roster: r}
	var keys []peer.ID
	for _, nodes := range []int{1, 2, 3} { // each is used once, and the last is revoked
		token := founder.token(t, nodes)
		check(t, log.Add(token, protocol.AllRoles(), nodes, time.Now()))
		m := redeem(t, token)
		_, err := r.Admit(m.id, m.chain.Encode(), time.Now())
		check(t, err)
		keys = append(keys, m.chain.Grants()[1].Key)
	}
	revoke(t, r, founder.remove(t, 0, protocol.Removal{Subject: keys[2], Key: true}))
	if active, used, err := log.Active(); len(active) != 1 || active[0].Key != keys[1] || len(used[keys[1]]) != 1 {
		t.Errorf("got %+v, %v; want the token for two nodes", active, err)
	}
	r.Clock = func() time.Time { return time.Now().Add(2 * time.Hour) }
	if active, _, err := log.Active(); len(active) > 0 || err != nil {
		t.Errorf("after their expiry: got %+v, %v", active, err)
	}
}

// TestRevocationsSpread gives one revocation to each end of a line of three members.
func TestRevocationsSpread(t *testing.T) {
	meshtest.Simulate(t, func(t *testing.T, sim *meshtest.Net) {
		founder := newFounder(t)
		var members []member
		var hosts []host.Host
		for range 3 {
			h := sim.NewHost()
			chain, err := founder.token(t, 1).Redeem(h.ID(), yesterday())
			check(t, err)
			members = append(members, member{id: h.ID(), mesh: founder.mesh, chain: chain})
			hosts = append(hosts, h)
		}
		var line []*setsync.Syncer
		var rosters []*Roster
		for _, h := range hosts {
			roster, logger := rosterOf(t, members...), slog.New(slog.DiscardHandler)
			syncer := setsync.New(setsync.Config{
				Host: h, Protocol: protocol.RemovalProtocol, Set: Revocations{Roster: roster, Logger: logger, Enforce: func() {}}, Logger: logger,
				IsMember: roster.IsMember, IsForeign: func(peer.ID) bool { return false }, Neighbor: func() peer.ID { return "" },
			})
			h.SetStreamHandler(protocol.RemovalProtocol, syncer.Serve)
			go syncer.Run(t.Context())
			line, rosters = append(line, syncer), append(rosters, roster)
		}
		subjects := []peer.ID{meshtest.NewID(t), meshtest.NewID(t)}
		forged := founder.remove(t, 0, protocol.Removal{Subject: members[1].id})
		forged.Sig[0] ^= 1
		line[0].Apply([]protocol.Signed{forged, founder.remove(t, 0, protocol.Removal{Subject: subjects[0]})})
		line[2].Apply([]protocol.Signed{founder.remove(t, 0, protocol.Removal{Subject: subjects[1]})})
		sim.ConnectDirectly(hosts[0], hosts[1])
		sim.ConnectDirectly(hosts[1], hosts[2])
		line[0].Schedule(members[1].id)
		for _, r := range rosters {
			meshtest.Await(t, "both revocations", func() bool {
				return r.RemovalOf(subjects[0]) != nil && r.RemovalOf(subjects[1]) != nil
			})
			if !r.IsMember(members[1].id) {
				t.Error("a revocation with a damaged signature took effect")
			}
		}
	})
}

// A node is removed with its inviter, and joins again with fewer roles.
func TestPastRolesOutliveARestart(t *testing.T) {
	founder := newFounder(t)
	inviter := founder.invite(t)
	invitee, madeUp := inviter.invite(t), inviter.invite(t)
	r := rosterOf(t, founder, inviter, invitee)
	revoke(t, r, founder.remove(t, time.Hour, protocol.Removal{Subject: inviter.id, Compromised: true}))
	restart := func() {
		dir := datadir.Dir(t.TempDir())
		r.dirty = true
		check(t, errors.Join(r.Save(dir, false), r.SaveRemovals(dir, false)))
		r = NewRoster(founder.mesh, nil)
		check(t, r.Load(dir, time.Now()))
	}
	allRoles := slices.Sorted(slices.Values(protocol.AllRoles()))

	restart()
	if _, compromised := r.Revoked(invitee.id); !compromised || r.SignedRoles(invitee.id) != nil {
		t.Error("the invitee of a compromised member is trusted")
	}
	if _, err := r.Admit(madeUp.id, madeUp.chain.Encode(), time.Now()); err == nil || r.PastRoles(madeUp.id) != nil {
		t.Errorf("a chain that only its holder presents is remembered: %v", err)
	}

	work := []string{protocol.RoleWork}
	token, err := protocol.NewTokenFor(1, founder.chain, founder.key, nil, work, yesterday(), time.Now().Add(time.Hour))
	check(t, err)
	chain, err := token.Redeem(invitee.id, time.Now())
	check(t, err)
	_, err = r.Admit(invitee.id, chain.Encode(), time.Now())
	check(t, err)
	restart()
	if removed, _ := r.Revoked(invitee.id); removed || !slices.Equal(r.SignedRoles(invitee.id), work) {
		t.Errorf("after joining again: removed %v, with the roles %v", removed, r.SignedRoles(invitee.id))
	}
	if got := r.PastRoles(invitee.id); !slices.Equal(got, allRoles) {
		t.Errorf("got the past roles %v, want all", got)
	}
}

func TestFormerChainsComeOnlyFromStoringMembersOnRequest(t *testing.T) {
	founder := newFounder(t)
	inviter := founder.invite(t)
	token, err := protocol.NewTokenFor(1, founder.chain, founder.key, nil, []string{protocol.RoleWork}, yesterday(), time.Now().Add(time.Hour))
	check(t, err)
	worker := redeem(t, token)
	r := rosterOf(t, founder, inviter, worker)
	revoke(t, r, founder.remove(t, time.Hour, protocol.Removal{Subject: inviter.id}))

	for name, c := range map[string]struct {
		subject, from member
		asked, want   bool
	}{
		"a former chain from a storing member": {inviter.invite(t), founder, true, true},
		"a former chain that nobody asked for": {inviter.invite(t), founder, false, false},
		"a former chain from a worker":         {inviter.invite(t), worker, true, false},
		"a valid chain from a worker":          {founder.invite(t), worker, true, true},
	} {
		var asked []peer.ID
		if c.asked {
			asked = append(asked, c.subject.id)
		}
		err := r.Learn(c.from.id, asked, RosterEntry{Peer: c.subject.id, Chain: c.subject.chain.Encode()}, time.Now())
		if kept := r.PastRoles(c.subject.id) != nil; kept != c.want || (err == nil) != c.want {
			t.Errorf("%s: kept=%v, %v", name, kept, err)
		}
	}
}
