package protocol

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
)

// removing is a mesh with a founder, an admin that it invited, and one member invited by each.
type removing struct {
	now                     time.Time
	mesh, founder           party
	admin, victim, newcomer party
	founders, admins, ours  *Chain // ours is the victim's, which may not remove
}

func newRemoving(t testing.TB) *removing {
	t.Helper()
	r := &removing{now: time.Unix(1_800_000_000, 0), admin: newParty(t), victim: newParty(t), newcomer: newParty(t)}
	r.mesh, r.founder, r.founders = founded(t, r.now)
	r.admins = invited(t, r.founders, r.founder, r.admin, AllRoles(), r.now)
	r.ours = invited(t, r.admins, r.admin, r.victim, []string{RoleStore, RoleWork}, r.now)
	return r
}

// removal returns the admin's removal of the victim.
func (r *removing) removal() Removal {
	return Removal{Subject: r.victim.id, Name: "lost laptop", Compromised: true, At: r.now.Unix(), Stay: []peer.ID{r.newcomer.id}, ByName: "desk"}
}

// forced signs a removal without validating it.
func forced(t testing.TB, r Removal, key crypto.PrivKey) Signed {
	t.Helper()
	signed, err := sign(domainRemoval, Encode(r), key)
	if err != nil {
		t.Fatal(err)
	}
	return signed
}

func TestRemovalsRoundTrip(t *testing.T) {
	r := newRemoving(t)
	signed, err := r.admins.Remove(r.admin.key, r.removal())
	if err != nil {
		t.Fatal(err)
	}
	want := r.removal()
	want.Mesh, want.By, want.Chain = r.mesh.id, r.admin.id, r.admins.Encode()
	seen := new(Seen)
	for _, s := range []*Seen{nil, seen, seen} {
		got, err := OpenRemoval(s, signed, r.mesh.id, r.now)
		if err != nil || !reflect.DeepEqual(*got, want) {
			t.Fatalf("it decodes as %+v, %v", got, err)
		}
	}
	late := r.now.Add(MemberValidity + time.Hour) // a removal never expires
	if _, err := OpenRemoval(nil, signed, r.mesh.id, late); err != nil {
		t.Errorf("after its author's certificate has ended: %v", err)
	}
	eachFlip(signed.Body, func(at int, b []byte) {
		if got, err := OpenRemoval(seen, Signed{Body: b, Sig: signed.Sig}, r.mesh.id, r.now); err == nil || got != nil {
			t.Errorf("with byte %d of the body altered it opens to %+v", at, got)
		}
	})
	eachFlip(signed.Sig, func(at int, b []byte) {
		if got, err := OpenRemoval(seen, Signed{Body: signed.Body, Sig: b}, r.mesh.id, r.now); !errors.Is(err, ErrNotMember) || got != nil {
			t.Errorf("with byte %d of the signature altered it opens to %+v, %v", at, got, err)
		}
	})
}

// TestWrongRemovalsAreRefused checks that an invalid removal can be neither signed nor, if it is
// forced, opened.
func TestWrongRemovalsAreRefused(t *testing.T) {
	r := newRemoving(t)
	stranger, strangers := func() (party, *Chain) { _, p, c := founded(t, r.now); return p, c }()
	long := strings.Repeat("n", MaxRemovedName+1)
	for name, c := range map[string]struct {
		by     party
		chain  *Chain
		change func(*Removal)
		want   error
	}{
		"by no admin":            {r.victim, r.ours, func(m *Removal) { m.Subject = r.newcomer.id }, ErrNotAdmin},
		"of another mesh":        {stranger, strangers, nil, ErrWrongMesh},
		"with another's chain":   {r.victim, r.admins, func(m *Removal) { m.Subject = r.newcomer.id }, ErrNotMember},
		"of oneself":             {r.admin, r.admins, func(m *Removal) { m.Subject = r.admin.id }, ErrNotMember},
		"of nobody":              {r.admin, r.admins, func(m *Removal) { m.Subject = "" }, ErrNotMember},
		"of no peer":             {r.admin, r.admins, func(m *Removal) { m.Subject = "no peer" }, ErrNotMember},
		"before time began":      {r.admin, r.admins, func(m *Removal) { m.At = -1 }, ErrNotMember},
		"before its author came": {r.admin, r.admins, func(m *Removal) { m.At -= 3600 }, ErrExpired},
		"after its author's end": {r.admin, forADay(t, r.founders, r.founder, r.admin, r.now), func(m *Removal) { m.At += 2 * 24 * 3600 }, ErrExpired},
		"a long name":            {r.admin, r.admins, func(m *Removal) { m.Name = long }, ErrNotMember},
		"by a long name":         {r.admin, r.admins, func(m *Removal) { m.ByName = long }, ErrNotMember},
		"a name that is no text": {r.admin, r.admins, func(m *Removal) { m.Name = "lost \xff" }, ErrNotMember},
		"too many stay":          {r.admin, r.admins, func(m *Removal) { m.Stay = slices.Repeat(m.Stay, MaxStay+1) }, ErrNotMember},
		"no peer stays":          {r.admin, r.admins, func(m *Removal) { m.Stay = []peer.ID{""} }, ErrNotMember},
	} {
		t.Run(name, func(t *testing.T) {
			m := r.removal()
			if c.change != nil {
				c.change(&m)
			}
			if signed, err := c.chain.Remove(c.by.key, m); c.want != ErrWrongMesh && (!errors.Is(err, c.want) || len(signed.Body) > 0) {
				t.Errorf("it is signed: %v", err)
			}
			m.Mesh, m.By, m.Chain = r.mesh.id, c.by.id, c.chain.Encode()
			if _, err := OpenRemoval(nil, forced(t, m, c.by.key), r.mesh.id, r.now.Add(2*MemberValidity)); !errors.Is(err, c.want) {
				t.Errorf("it opens: %v", err)
			}
		})
	}
	signed, err := strangers.Remove(stranger.key, r.removal())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := OpenRemoval(nil, signed, r.mesh.id, r.now); !errors.Is(err, ErrWrongMesh) {
		t.Errorf("one from another mesh: %v", err)
	}
	m := r.removal()
	m.At = r.now.Add(MaxClockError + time.Second).Unix()
	if signed, err = r.admins.Remove(r.admin.key, m); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenRemoval(nil, signed, r.mesh.id, r.now); !errors.Is(err, ErrExpired) {
		t.Errorf("dated in the future: %v", err)
	}
	if _, err := OpenRemoval(nil, Signed{Body: make([]byte, MaxRemovalBytes+1)}, r.mesh.id, r.now); !errors.Is(err, ErrNotMember) {
		t.Errorf("one that is too long: %v", err)
	}
}

// TestLargestRemovalFits checks that a removal with MaxStay members fits.
func TestLargestRemovalFits(t *testing.T) {
	r := newRemoving(t)
	m := r.removal()
	m.Name, m.ByName, m.Stay = strings.Repeat("n", MaxRemovedName), strings.Repeat("b", MaxRemovedName), slices.Repeat(m.Stay, MaxStay)
	signed, err := r.admins.Remove(r.admin.key, m)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := OpenRemoval(nil, signed, r.mesh.id, r.now); err != nil {
		t.Error(err)
	}
}

// TestGrants checks the grants on which removals are based.
func TestGrants(t *testing.T) {
	r := newRemoving(t)
	got := r.ours.Grants()
	if len(got) != 3 {
		t.Fatalf("%d steps from the founder to the victim: %+v", len(got), got)
	}
	for i, want := range []Grant{{To: r.founder.id, By: r.mesh.id}, {To: r.admin.id, By: r.founder.id}, {To: r.victim.id, By: r.admin.id}} {
		if g := got[i]; g.To != want.To || g.By != want.By || (g.Key == "") != (i == 0) || g.Nodes != 1 {
			t.Errorf("step %d is %+v, not %+v", i, g, want)
		}
	}
	if got := (&Chain{}).Grants(); got != nil {
		t.Errorf("an empty chain grants %+v", got)
	}
}

// FuzzOpenRemoval opens arbitrary input. It also signs the input as the admin, so that its content
// is validated and not just its signature.
func FuzzOpenRemoval(f *testing.F) {
	r := newRemoving(f)
	for _, change := range []func(*Removal){
		func(*Removal) {},
		func(m *Removal) { m.Key, m.Name, m.Stay = true, "", nil },
		func(m *Removal) { m.Subject, m.Compromised = r.founder.id, false },
	} {
		m := r.removal()
		change(&m)
		signed, err := r.admins.Remove(r.admin.key, m)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(signed.Body, signed.Sig)
	}
	seen := new(Seen)
	f.Fuzz(func(t *testing.T, body, sig []byte) {
		own, err := sign(domainRemoval, body, r.admin.key)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range []Signed{{Body: body, Sig: sig}, own} {
			got, err := OpenRemoval(seen, s, r.mesh.id, r.now)
			switch {
			case err == nil && (got.By != r.admin.id || got.Mesh != r.mesh.id || got.Subject == got.By ||
				got.Subject.Validate() != nil || len(got.Stay) > MaxStay):
				t.Fatalf("opens to %+v", got)
			case err != nil && !errors.Is(err, ErrNotMember) && !errors.Is(err, ErrNotAdmin) && !errors.Is(err, ErrExpired) && !errors.Is(err, ErrWrongMesh):
				t.Fatalf("untyped error %v", err)
			}
		}
	})
}
