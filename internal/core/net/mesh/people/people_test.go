package people

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/protocol"
)

func wantError(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got the error %v, want %v", err, want)
	}
}

func TestMachinesOfOnePersonActForEachOther(t *testing.T) {
	w, _ := newWorld(t)
	laptop, bob, nas := w.join("laptop", "ada"), w.join("bob", "bob"), w.join("nas", "")
	desktop := w.adopt("desktop", laptop)
	w.want("ada", "laptop desktop")

	d := nas.Directory()
	if !d.ActsFor(desktop.ID, laptop.ID) || !d.ActsFor(laptop.ID, desktop.ID) || d.Account(laptop.ID) != d.Account(desktop.ID) {
		t.Error("the machines of one person are apart")
	}
	for _, other := range []*machine{bob, nas} {
		if d.ActsFor(other.ID, laptop.ID) || d.ActsFor(other.ID, w.machines[0].ID) || d.Account(other.ID) == d.Account(laptop.ID) {
			t.Errorf("%s counts as another owner", other.name)
		}
	}
	if d.Account(nas.ID) != nas.ID || d.Account(laptop.ID).Validate() != nil {
		t.Error("an account is malformed")
	}
}

func TestActingNeedsTheRoleSubmit(t *testing.T) {
	w, _ := newWorld(t)
	laptop := w.join("laptop", "ada", protocol.AllRoles()...)
	box := w.redeem("box", w.token(laptop, "ada", protocol.RoleWork))
	w.want("ada", "laptop box")
	if laptop.Directory().ActsFor(box.ID, laptop.ID) {
		t.Error("a worker acts for its owner")
	}

	other := w.join("other", "")
	w.must(other.Ask("ada"))
	w.sync()
	wantError(t, box.Accept(other.ID), api.ErrNoAccess)
	w.force(other, box, "ada", false)
	w.want("ada", "laptop box")
}

func TestAdminCannotJoinAPersonWithAMachine(t *testing.T) {
	w, founder := newWorld(t)
	laptop := w.join("laptop", "ada")
	desktop := w.adopt("desktop", laptop)
	intruder := w.join("intruder", "ada", protocol.AllRoles()...)
	w.want("ada", "laptop desktop")
	wantError(t, founder.Accept(intruder.ID), api.ErrNoAccess)
	w.must(intruder.Ask("ada"))
	w.sync()
	w.want("ada", "laptop desktop")

	// A modified program can cause a conflict, but gains nothing by accepting the person's machines in turn.
	w.force(intruder, intruder, "ada", true)
	for _, m := range []*machine{laptop, desktop} {
		w.forge(intruder, statement{Person: "ada", Seq: firstSeq, Accepts: m.ID})
	}
	w.sync()
	w.want("ada", "")
	if got := founder.Directory().Ownership(laptop.ID); got != (api.Ownership{AsksFor: "ada", Conflict: true}) {
		t.Errorf("the laptop is described as %+v", got)
	}
	w.remove(intruder, false)
	w.want("ada", "laptop desktop")
}

func TestAdminCannotChooseTheOwnerOfANode(t *testing.T) {
	w, founder := newWorld(t)
	token := w.token(founder, "")
	w.redeem("laptop", token)
	key, _ := token.Chain.Subject()
	w.must(founder.AcceptToken(key, "eve"))
	w.sync()
	w.want("eve", "")
}

func TestNewMachineInheritsFromRemovedOnes(t *testing.T) {
	w, founder := newWorld(t)
	stale := w.token(founder, "ada")
	first := w.join("first", "ada")
	w.remove(first, false)
	second := w.join("second", "ada")
	w.want("ada", "first second")

	third := w.join("third", "ada")
	w.redeem("stale", stale)
	w.remove(second, false)
	w.want("ada", "first second")
	w.must(founder.Accept(third.ID))
	w.sync()
	w.want("ada", "first second third")
	if !third.Directory().ActsFor(third.ID, first.ID) {
		t.Error("the third machine does not act for the first")
	}
}

func TestWaitingMachineYieldsToOneThatWasAccepted(t *testing.T) {
	w, _ := newWorld(t)
	laptop := w.join("laptop", "ada")
	w.join("waiting", "ada")
	w.adopt("desktop", laptop)
	w.remove(laptop, false)
	w.want("ada", "laptop desktop")
}

func TestStolenMachine(t *testing.T) {
	w, _ := newWorld(t)
	laptop := w.join("laptop", "ada", protocol.AllRoles()...)
	desktop := w.adopt("desktop", laptop)
	w.redeem("bob", w.token(laptop, "bob"))
	colleague := w.redeem("colleague", w.token(laptop, "")) // the removal lets it stay
	w.remove(laptop, true)
	w.want("ada", "desktop")
	w.want("bob", "bob")
	if d := desktop.Directory(); d.ActsFor(laptop.ID, desktop.ID) || !d.MayHaveActedFor(laptop.ID, desktop.ID) {
		t.Error("the stolen machine still acts for its owner, or never has")
	}

	// No statement has a date, so these are as good as backdated ones.
	w.force(colleague, laptop, "ada", false)
	w.want("ada", "desktop")
	w.force(colleague, laptop, "ada", true)
	w.want("ada", "desktop")
	w.forge(laptop, statement{Person: "thief", Seq: 9})
	w.sync()
	w.join("later", "") // it gets all statements at once
	w.want("ada", "desktop")

	w.adopt("new", desktop)
	w.want("ada", "desktop new")
}

func TestRemovedMachineAcceptsNoOther(t *testing.T) {
	w, _ := newWorld(t)
	laptop, colleague := w.join("laptop", "ada"), w.join("colleague", "")
	w.adopt("desktop", laptop)
	w.remove(laptop, false)
	w.force(colleague, laptop, "ada", false)
	w.forge(laptop, statement{Person: "eve", Seq: 9})
	w.sync()
	w.want("ada", "laptop desktop")
}

// An admin needs no key of a node to issue it another chain, and a spent token can still sign one.
func TestSecondChainChangesNoOwner(t *testing.T) {
	w, founder := newWorld(t)
	laptop, colleague := w.join("laptop", "ada", protocol.AllRoles()...), w.join("colleague", "")
	spent := w.token(laptop, "ada")
	desktop := w.redeem("desktop", spent)

	demoted, err := w.token(founder, "", protocol.RoleWork).Redeem(laptop.ID, time.Now())
	w.must(err)
	_, err = founder.cfg.Roster.Admit(laptop.ID, demoted.Encode(), time.Now())
	w.must(err)
	founder.Refresh()

	reused, err := spent.Redeem(colleague.ID, time.Now())
	w.must(err)
	claim := desktop.self().claim.statement
	claim.By, claim.Chain = colleague.ID, reused.Encode()
	r, err := sign(claim, colleague.Key)
	w.must(err)
	founder.Add([]protocol.Signed{r.signed})
	w.sync()
	w.want("ada", "laptop desktop")
}

func TestConflictIsResolvedByAskingAgain(t *testing.T) {
	w, _ := newWorld(t)
	a, b := w.join("a", "", protocol.AllRoles()...), w.join("b", "", protocol.AllRoles()...)
	w.must(a.Ask("ada")) // in a partition
	w.must(b.Ask("ada"))
	w.redeem("c", w.token(b, "ada"))
	w.want("ada", "")

	w.must(b.Ask("ada"))
	w.sync()
	w.want("ada", "a")
	w.must(a.Accept(b.ID))
	w.sync()
	w.want("ada", "a b c")
}

func TestNodeChangesItsOwner(t *testing.T) {
	w, founder := newWorld(t)
	laptop := w.join("laptop", "ada")
	desktop := w.adopt("desktop", laptop)
	old := desktop.self().claim
	wantError(t, laptop.Ask("bob"), api.ErrInput)
	wantError(t, desktop.Ask("Bob"), api.ErrInput)

	w.must(desktop.Ask("bob"))
	w.sync()
	wantError(t, laptop.Accept(desktop.ID), api.ErrNoAccess)
	w.must(founder.Accept(desktop.ID))
	w.sync()
	w.want("ada", "laptop")
	w.want("bob", "desktop")

	w.forge(desktop, statement{Person: "ada", Seq: old.Seq + 2, Cites: old.Cites})
	w.sync()
	w.want("ada", "laptop")
}

func TestStatementsAreStoredAndBounded(t *testing.T) {
	w, founder := newWorld(t)
	laptop, flooder := w.join("laptop", "ada"), w.join("flooder", "")
	var flood []protocol.Signed
	for seq := range uint64(2 * maxPerMember) {
		r, err := sign(statement{Mesh: flooder.Mesh, By: flooder.ID, Chain: flooder.Chain.Encode(), Person: "eve", Seq: seq + 1}, flooder.Key)
		w.must(err)
		flood = append(flood, r.signed)
	}
	founder.Add(flood)
	if got := founder.bySigner[flooder.ID]; got != maxPerMember {
		t.Errorf("a member has stored %d statements", got)
	}

	again, err := Load(founder.cfg)
	w.must(err)
	if got := again.Directory().Owner(laptop.ID).Person; got != "ada" {
		t.Errorf("after a restart, the owner is %q", got)
	}
	w.must(os.WriteFile(founder.cfg.Dir.Path(datadir.PeopleFile), []byte("damaged"), 0o600))
	if again, err = Load(founder.cfg); err == nil || !again.Add(laptop.MissingFrom(nil)) {
		t.Errorf("a damaged file gives the error %v, or no usable set", err)
	}
}

func TestInvalidStatementsAreIgnored(t *testing.T) {
	w, founder := newWorld(t)
	m := w.join("m", "")
	_, stranger := newWorld(t)
	valid := statement{Mesh: m.Mesh, By: m.ID, Chain: m.Chain.Encode(), Person: "ada", Seq: firstSeq}
	for name, spoil := range map[string]func(*statement) *machine{
		"another signer": func(*statement) *machine { return founder },
		"another mesh":   func(s *statement) *machine { s.Mesh = stranger.Mesh; return m },
		"a bad name":     func(s *statement) *machine { s.Person = "Ada\n"; return m },
		"no number":      func(s *statement) *machine { s.Seq = 0; return m },
		"a stranger":     func(s *statement) *machine { s.By, s.Chain = stranger.ID, stranger.Chain.Encode(); return stranger },
	} {
		s := valid
		signer := spoil(&s)
		r, err := sign(s, signer.Key)
		w.must(err)
		if founder.Add([]protocol.Signed{r.signed}) {
			t.Errorf("%s is accepted", name)
		}
	}
}

// TestColleaguesNeverGetIn lets machines that a person has not accepted sign whatever they like.
func TestColleaguesNeverGetIn(t *testing.T) {
	for seed := range uint64(6) {
		random := rand.New(rand.NewPCG(seed, 0))
		w, founder := newWorld(t)
		laptop := w.join("laptop", "ada")
		desktop := w.adopt("desktop", laptop)
		others := []*machine{w.join("x", "ada", protocol.AllRoles()...), w.join("y", "", protocol.AllRoles()...), w.join("z", "")}
		if seed%2 == 0 {
			w.remove(laptop, true)
			others = append(others, laptop)
		}
		for range 30 {
			by, known := others[random.IntN(len(others))], founder.records
			s := statement{Person: []string{"ada", "ada", "eve"}[random.IntN(3)], Seq: firstSeq + random.Uint64N(2)}
			if random.IntN(2) == 0 {
				s.Accepts, s.AsAdmin, s.Inherits = w.machines[random.IntN(len(w.machines))].ID, random.IntN(2) == 0, []peer.ID{laptop.ID}
			} else {
				s.Cites = known[random.IntN(len(known))].id
			}
			w.must(by.state(s))
			w.sync()
			if random.IntN(15) == 0 {
				w.remove(by, by == laptop || random.IntN(2) == 0)
			}

			d := founder.Directory()
			if slices.ContainsFunc(others, func(m *machine) bool { return d.Same(m.ID, desktop.ID) }) {
				t.Fatalf("seed %d: the person has the machines %v", seed, d.Machines("ada"))
			}
			shuffled := slices.Clone(founder.records)
			random.Shuffle(len(shuffled), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
			if got, want := describe(w, evaluate(shuffled, founder.cfg.Roster.Standing)), describe(w, d); got != want {
				t.Fatalf("seed %d: another order gives %s, not %s", seed, got, want)
			}
		}
	}
}

func describe(w *world, d *Directory) (text string) {
	for _, m := range w.machines {
		text += fmt.Sprint(m.name, d.Ownership(m.ID))
	}
	return text
}

// restart loads a machine's statements again.
func (w *world) restart(m *machine) {
	cfg := m.cfg
	cfg.IsNew = false
	m.Set, _ = Load(cfg) // a damaged file leaves a usable set
}

func TestRequestAfterLostFileIsNotUndone(t *testing.T) {
	losses := map[string]func(path string) error{
		"deleted": os.Remove,
		"zeroed":  func(path string) error { return os.WriteFile(path, make([]byte, 9), 0o600) },
		"damaged": func(path string) error { return os.WriteFile(path, []byte("damaged"), 0o600) },
	}
	for name, lose := range losses {
		t.Run(name, func(t *testing.T) {
			w, _ := newWorld(t)
			laptop := w.join("laptop", "ada", protocol.AllRoles()...)
			w.must(lose(laptop.cfg.Dir.Path(datadir.PeopleFile)))
			w.restart(laptop)
			wantError(t, laptop.Ask("bob"), api.ErrUnreachable)
			w.token(laptop, "eve") // this writes the file again
			w.restart(laptop)
			wantError(t, laptop.Ask("bob"), api.ErrUnreachable)

			w.sync()
			w.want("ada", "laptop")
			w.restart(laptop)
			w.must(laptop.Ask("bob"))
			w.sync()
			w.want("bob", "laptop")
		})
	}
}

func TestNodeWithoutStatementsAsksOffline(t *testing.T) {
	w, founder := newWorld(t)
	laptop := w.join("laptop", "")
	w.restart(laptop)
	w.must(laptop.Ask("ada"))
	w.sync()
	w.must(founder.Accept(laptop.ID))
	w.sync()
	w.want("ada", "laptop")
}
