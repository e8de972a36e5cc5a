package auth

import (
	"errors"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/protocol"
)

// generations returns m and n members, each of which was invited by the one before it.
func generations(t *testing.T, m member, n int) []member {
	t.Helper()
	all := []member{m}
	for i := range n {
		all = append(all, all[i].invite(t))
	}
	return all
}

func (m member) admitTo(r *Roster) error {
	_, err := r.Admit(m.id, m.chain.Encode(), time.Now())
	return err
}

// copyRecords sends a roster the records that it lacks, as package setsync would.
func copyRecords(to, from *Roster) {
	sender := Revocations{Roster: from}
	receiver := Revocations{Roster: to, Logger: slog.New(slog.DiscardHandler), Enforce: func() {}}
	for isNew := true; isNew; {
		isNew = receiver.Add(sender.MissingFrom(receiver.Sums()))
	}
}

func TestShortenedChainNeedsItsAncestors(t *testing.T) {
	line := generations(t, newFounder(t), 30)
	last, full := line[30], rosterOf(t, line...)
	if len(last.chain.Links) > protocol.MaxChain {
		t.Fatalf("the chain has %d links", len(last.chain.Links))
	}
	if _, err := last.chain.Verify(last.mesh, last.id, time.Now()); !errors.Is(err, protocol.ErrNotMember) {
		t.Errorf("alone, it is verified with %v", err)
	}

	empty := NewRoster(last.mesh, nil)
	if err := last.admitTo(empty); !errors.Is(err, protocol.ErrNoAncestor) {
		t.Errorf("without ancestors: %v", err)
	}
	copyRecords(empty, full)
	check(t, last.admitTo(empty))
}

// TestAnchorProvesNothing lets a stranger, and a member that is no admin, invite below an anchor.
func TestAnchorProvesNothing(t *testing.T) {
	line := generations(t, newFounder(t), 7)
	token, err := protocol.NewToken(line[6].chain, line[6].key, nil, []string{protocol.RoleWork}, yesterday(), time.Now().Add(time.Hour))
	check(t, err)
	worker := redeem(t, token)
	r := rosterOf(t, append(line, worker)...)
	for name, c := range map[string]struct{ named, signer member }{
		"another signer": {line[7], line[6]},
		"no admin":       {worker, worker},
	} {
		sum := c.named.chain.Sum()
		forger := c.signer
		forger.chain = line[7].chain
		forged := inviteAs(t, forger, sum)
		if err := forged.admitTo(r); !errors.Is(err, protocol.ErrNotMember) || r.IsMember(forged.id) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// inviteAs returns a member that m has invited in a mesh of the same ID, with its chain put below another anchor.
func inviteAs(t *testing.T, m member, anchor protocol.ChainSum) member {
	t.Helper()
	self := protocol.Cert{Mesh: m.mesh, Subject: m.id, Issuer: m.id, Roles: protocol.AllRoles(), NotBefore: yesterday().Unix()}
	self.NotAfter = self.NotBefore + int64(protocol.MemberValidity/time.Second)
	body := protocol.Encode(self)
	sig, err := m.key.Sign(append([]byte("meshnode certificate 1\n"), body...))
	check(t, err)
	m.chain = &protocol.Chain{Links: []protocol.Signed{{Body: anchor[:], Sig: []byte{}}, {Body: body, Sig: sig}}}
	return m.invite(t)
}

func TestRemovalFollowsAShortenedChain(t *testing.T) {
	line := generations(t, newFounder(t), 20)
	r := rosterOf(t, line...)
	revoke(t, r, line[20].remove(t, 3*time.Minute, protocol.Removal{Subject: line[2].id, Stay: []peer.ID{line[3].id}}))
	if !r.IsMember(line[20].id) || r.IsMember(line[2].id) {
		t.Error("a removal whose invitee stays has the wrong effect")
	}
	madeUp := generations(t, line[2], 20)
	for _, m := range madeUp[1:] {
		if m.admitTo(r) == nil {
			t.Fatal("a removed member has admitted another")
		}
	}

	revoke(t, r, line[0].remove(t, 2*time.Minute, protocol.Removal{Subject: line[4].id}))
	for i, m := range line {
		if want := i < 4 && i != 2; r.IsMember(m.id) != want {
			t.Errorf("generation %d is a member: %v", i, !want)
		}
	}
	if err := line[20].invite(t).admitTo(r); !errors.Is(err, protocol.ErrRemoved) {
		t.Errorf("a descendant of the removed member: %v", err)
	}
}

func gateOf(t *testing.T, m member, knows *Roster) *Gate {
	t.Helper()
	r := NewRoster(m.mesh, nil)
	check(t, r.AdmitSelf(&Identity{ID: m.id, Chain: m.chain}, time.Now()))
	if knows != nil {
		copyRecords(r, knows)
	}
	return &Gate{
		ID: m.id, Roster: r, Self: Hello{Mesh: m.mesh, Chain: m.chain.Encode(), Region: protocol.DefaultRegion, Version: ProtocolVersion},
		Refused: func(peer.ID, error) {}, Connected: func(peer.ID, bool) bool { return false },
		Admit: func(p peer.ID, h *Hello) error {
			_, err := r.AdmitHello(p, h, true, time.Now())
			return err
		},
	}
}

// shake runs a handshake, and returns the dialer's error.
func shake(dialer, listener *Gate) error {
	out, in := net.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer in.Close()
		_ = listener.inbound(in, dialer.ID)
	}()
	err := dialer.outbound(out, listener.ID)
	out.Close()
	<-done
	return err
}

func TestHandshakeBringsAncestors(t *testing.T) {
	founder := newFounder(t)
	left, right := generations(t, founder, 17), generations(t, founder, 24)
	dialer, listener := gateOf(t, left[17], rosterOf(t, left...)), gateOf(t, right[24], rosterOf(t, right...))
	check(t, shake(dialer, listener))
	if !dialer.Roster.IsMember(listener.ID) || !listener.Roster.IsMember(dialer.ID) {
		t.Error("two branches of a mesh do not admit each other")
	}

	newcomer := gateOf(t, left[17].invite(t), nil)
	if err := shake(newcomer, gateOf(t, founder, nil)); err == nil || errors.As(err, new(*RefusedError)) {
		t.Errorf("if neither has the ancestors, a newcomer must try elsewhere: %v", err)
	}
	check(t, shake(newcomer, listener))
}

func TestChainMayArriveBeforeItsAncestors(t *testing.T) {
	line := generations(t, newFounder(t), 17)
	r := NewRoster(line[0].mesh, nil)
	if line[17].admitTo(r) == nil {
		t.Fatal("it is admitted without ancestors")
	}
	copyRecords(r, rosterOf(t, line...))
	if !r.IsMember(line[17].id) {
		t.Error("it is forgotten")
	}
}

// TestMadeUpAncestorsDoNotCount spreads a chain that is not full, and then one of a removed inviter.
func TestMadeUpAncestorsDoNotCount(t *testing.T) {
	line := generations(t, newFounder(t), 7)
	r := rosterOf(t, line[:7]...)
	if isNew, err := r.Remove(protocol.Signed{Body: line[6].chain.Encode()}, time.Now()); isNew || err == nil {
		t.Errorf("a short chain is new: %v, %v", isNew, err)
	}
	revoke(t, r, line[0].remove(t, time.Minute, protocol.Removal{Subject: line[6].id}))
	revoke(t, r, protocol.Signed{Body: line[7].chain.Encode()})
	if invited, _, _ := r.InvitedBy(line[6].id, line[0].mesh); len(invited) > 0 {
		t.Errorf("a second removal would let %v stay", invited)
	}
}

func TestRefusalProvesADeepAdminsRemoval(t *testing.T) {
	founder := newFounder(t)
	line, absent := generations(t, founder, 17), founder.invite(t)
	knows := rosterOf(t, line...)
	revoke(t, knows, line[17].remove(t, time.Minute, protocol.Removal{Subject: absent.id}))
	dialer := gateOf(t, absent, nil)
	dialer.Removed = func(proof []protocol.Signed) { _, _ = dialer.Roster.AddRecords(proof, time.Now()) }
	if err := shake(dialer, gateOf(t, founder, knows)); !errors.Is(err, protocol.ErrRemoved) || dialer.Roster.RemovalOf(absent.id) == nil {
		t.Errorf("the removed node has %v, and knows %v", err, dialer.Roster.RemovalOf(absent.id))
	}
}
