package people

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/protocol"
)

// world is a mesh without a network. Its first machine is the founder, which belongs to no test's person.
type world struct {
	t        *testing.T
	machines []*machine
	removals []protocol.Signed
}

type machine struct {
	*Set
	*auth.Identity
	name string
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func newWorld(t *testing.T) (w *world, founder *machine) {
	w = &world{t: t}
	meshKey, mesh := newKey(t)
	key, id := newKey(t)
	chain, err := protocol.Found(meshKey, id, time.Now())
	w.must(err)
	return w, w.start("founder", &auth.Identity{Key: key, ID: id, Mesh: mesh, Chain: chain})
}

func (w *world) start(name string, id *auth.Identity) *machine {
	roster := auth.NewRoster(id.Mesh, nil)
	w.must(roster.AdmitSelf(id, time.Now()))
	_, err := roster.AddRecords(w.removals, time.Now())
	w.must(err)
	set, err := Load(Config{
		Dir: datadir.Dir(w.t.TempDir()), Self: id, Roster: roster, Changed: func(bool) {}, Logger: slog.New(slog.DiscardHandler),
		IsNew: true, IsAlone: func() bool { return len(w.machines) == 1 },
	})
	w.must(err)
	m := &machine{set, id, name}
	w.machines = append(w.machines, m)
	w.sync()
	return m
}

// token returns a token of an inviter, for a person unless that is "". Without roles, it gives only submit.
func (w *world) token(inviter *machine, person string, roles ...string) *protocol.Token {
	w.t.Helper()
	if len(roles) == 0 {
		roles = []string{protocol.RoleSubmit}
	}
	token, err := protocol.Terms{Person: person}.NewToken(1, inviter.Chain, inviter.Key, nil, roles, time.Now(), time.Now().Add(time.Hour))
	w.must(err)
	if person != "" {
		key, _ := token.Chain.Subject()
		w.must(inviter.AcceptToken(key, person))
	}
	return token
}

func (w *world) redeem(name string, token *protocol.Token) *machine {
	w.t.Helper()
	key, id := newKey(w.t)
	chain, err := token.Redeem(id, time.Now())
	w.must(err)
	return w.start(name, &auth.Identity{Key: key, ID: id, Mesh: token.Mesh, Chain: chain})
}

// join adds a machine with a token of the founder.
func (w *world) join(name, person string, roles ...string) *machine {
	w.t.Helper()
	return w.redeem(name, w.token(w.machines[0], person, roles...))
}

// adopt adds a machine that another accepts for its person.
func (w *world) adopt(name string, by *machine) *machine {
	w.t.Helper()
	m := w.join(name, "")
	w.must(m.Ask(by.Directory().Owner(by.ID).Person))
	w.sync()
	w.must(by.Accept(m.ID))
	w.sync()
	return m
}

// sync exchanges the statements of all machines. Even removed ones take part, as if an accomplice relayed theirs.
func (w *world) sync() {
	for hub, changed := w.machines[0], true; changed; {
		changed = false
		for _, m := range w.machines[1:] {
			got := m.Add(hub.MissingFrom(m.Sums()))
			gave := hub.Add(m.MissingFrom(hub.Sums()))
			changed = changed || got || gave
		}
	}
}

// remove lets the founder remove a machine.
func (w *world) remove(m *machine, stolen bool) {
	w.t.Helper()
	founder := w.machines[0]
	r := protocol.Removal{Subject: m.ID, Compromised: stolen, At: time.Now().Unix()}
	for _, other := range w.machines {
		if other.Chain.Inviter() == m.ID {
			r.Stay = append(r.Stay, other.ID)
		}
	}
	statements, _ := founder.Directory().InEffect(m.ID)
	r.Stay = auth.StayWith(r.Stay, statements)
	signed, err := founder.Chain.Remove(founder.Key, r)
	w.must(err)
	w.removals = append(w.removals, signed)
	for _, other := range w.machines {
		_, err := other.cfg.Roster.Remove(signed, time.Now())
		w.must(err)
		other.Refresh()
	}
	w.sync()
}

// forge signs a statement that the product would not, and returns it.
func (w *world) forge(by *machine, s statement) *record {
	w.t.Helper()
	w.must(by.state(s))
	return by.records[len(by.records)-1]
}

// force makes a machine claim a person with an acceptance by another, whatever their rights.
func (w *world) force(m, by *machine, person string, asAdmin bool) {
	w.t.Helper()
	seq := uint64(firstSeq)
	if claim := m.self().claim; claim != nil {
		seq = claim.Seq + 1
	}
	acceptance := w.forge(by, statement{Person: person, Seq: seq, Accepts: m.ID, AsAdmin: asAdmin})
	w.forge(m, statement{Person: person, Seq: seq, Cites: acceptance.id})
	w.sync()
}

// want checks the names of a person's machines, as all machines see them.
func (w *world) want(person, names string) {
	w.t.Helper()
	for _, viewer := range w.machines {
		var got []string
		for _, m := range w.machines {
			if slices.Contains(viewer.Directory().Machines(person), m.ID) {
				got = append(got, m.name)
			}
		}
		if strings.Join(got, " ") != names {
			w.t.Fatalf("%s sees the machines %q for %s, want %q", viewer.name, got, person, names)
		}
	}
}

func newKey(t *testing.T) (crypto.PrivKey, peer.ID) {
	t.Helper()
	key, _, err := crypto.GenerateEd25519Key(nil)
	if err != nil {
		t.Fatal(err)
	}
	id, _ := peer.IDFromPrivateKey(key)
	return key, id
}
