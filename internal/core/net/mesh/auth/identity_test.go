package auth

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/protocol"
)

func load(t *testing.T, dir datadir.Dir, cfg IdentityConfig) *Identity {
	t.Helper()
	id, err := LoadIdentity(dir, cfg, time.Now())
	check(t, err)
	return id
}

// joined returns the directory and identity of a node that an admin invited.
func joined(t *testing.T, admin member) (datadir.Dir, *Identity) {
	t.Helper()
	dir := datadir.Dir(t.TempDir())
	id := load(t, dir, IdentityConfig{Join: admin.token(t, 1).String()})
	check(t, id.CommitJoin(dir))
	return dir, id
}

func hasFiles() (string, error) { return "files", nil }

func TestFounderKeepsItsIdentity(t *testing.T) {
	dir := datadir.Dir(t.TempDir())
	if _, err := LoadIdentity(dir, IdentityConfig{HasBootstrap: true}, time.Now()); !errors.Is(err, ErrNoToken) {
		t.Errorf("with bootstrap addresses and no token: got %v", err)
	}
	first := load(t, dir, IdentityConfig{Region: "attic"})
	again := load(t, dir, IdentityConfig{HasBootstrap: true})
	if again.ID != first.ID || again.Mesh != first.Mesh || again.Region != "attic" || again.Newcomer {
		t.Errorf("%+v became %+v", first, again)
	}
}

func TestAbandoningAMesh(t *testing.T) {
	dir, other := datadir.Dir(t.TempDir()), newFounder(t)
	own, token := load(t, dir, IdentityConfig{Region: "attic"}), other.token(t, 1).String()
	if _, err := LoadIdentity(dir, IdentityConfig{Join: token, Holds: hasFiles}, time.Now()); !errors.Is(err, protocol.ErrWrongMesh) {
		t.Errorf("a node with data: got %v", err)
	}
	id := load(t, dir, IdentityConfig{Join: token})
	if !id.Abandoned || !id.Newcomer || id.ID != own.ID {
		t.Errorf("an empty node: got %+v", id)
	}
	if now := load(t, dir, IdentityConfig{}); now.Mesh != own.Mesh || now.Region != "attic" {
		t.Error("the node left its mesh before the other admitted it")
	}
	check(t, id.CommitJoin(dir))
	if now := load(t, dir, IdentityConfig{}); now.Mesh != other.mesh || now.Region != protocol.DefaultRegion {
		t.Errorf("after its admission, the node is %+v", now)
	}
	third := IdentityConfig{Join: newFounder(t).token(t, 1).String()}
	if _, err := LoadIdentity(dir, third, time.Now()); !errors.Is(err, protocol.ErrWrongMesh) {
		t.Errorf("an invited node: got %v", err)
	}
}

func TestFounderWithMembersCannotLeave(t *testing.T) {
	dir := datadir.Dir(t.TempDir())
	id, err := LoadIdentity(dir, IdentityConfig{}, yesterday())
	check(t, err)
	self := member{key: id.Key, id: id.ID, mesh: id.Mesh, chain: id.Chain}
	check(t, rosterOf(t, self, self.invite(t)).Save(dir, false))
	_, err = LoadIdentity(dir, IdentityConfig{Join: newFounder(t).token(t, 1).String()}, time.Now())
	if taken, ok := errors.AsType[*TakenError](err); !ok || taken.Has != "another member" {
		t.Errorf("got %v", err)
	}
}

func TestLostCertificate(t *testing.T) {
	dir, id := joined(t, newFounder(t))
	check(t, os.Remove(dir.Path(datadir.CertFile)))
	_, err := LoadIdentity(dir, IdentityConfig{Holds: hasFiles}, time.Now())
	if _, refused := errors.AsType[*datadir.FileError](err); !refused {
		t.Errorf("a node with data must not found a new mesh: got %v", err)
	}
	r := NewRoster(id.Mesh, nil)
	check(t, errors.Join(r.AdmitSelf(id, time.Now()), r.Save(dir, false)))
	if now := load(t, dir, IdentityConfig{Holds: hasFiles}); !now.Restored || now.Mesh != id.Mesh {
		t.Errorf("with a roster: got %+v", now)
	}
}

func TestOnlyOrphansRejoinWithANewToken(t *testing.T) {
	founder := newFounder(t)
	inviter := founder.invite(t)
	for _, orphan := range []bool{true, false} {
		dir, id := joined(t, inviter)
		removal := protocol.Removal{Subject: id.ID}
		if orphan {
			removal.Subject = inviter.id
		}
		r := rosterOf(t, founder)
		revoke(t, r, founder.remove(t, 0, removal))
		check(t, r.SaveRemovals(dir, false))
		if now := load(t, dir, IdentityConfig{Join: founder.token(t, 1).String()}); now.Newcomer != orphan {
			t.Errorf("orphan %v: the node joins again: %v", orphan, now.Newcomer)
		}
	}
}
