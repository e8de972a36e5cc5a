//go:build e2e

package auth

import (
	"errors"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/protocol"
)

// TestRosterOutlastsThousandsOfMembers replaces a mesh's machine again and again. The first ones invite their
// successors, and a lasting admin invites the rest.
func TestRosterOutlastsThousandsOfMembers(t *testing.T) {
	const former, deep = 5000, 302
	all := generations(t, newFounder(t), deep)
	admin := all[deep]
	for len(all) <= former {
		all = append(all, admin.invite(t))
	}
	seen := &protocol.Seen{}
	r := NewRoster(admin.mesh, seen)
	var removals []protocol.Signed
	for i, m := range all {
		check(t, m.admitTo(r))
		if i < deep {
			removals = append(removals, admin.remove(t, time.Minute, protocol.Removal{Subject: m.id, Stay: []peer.ID{all[i+1].id}}))
		} else if i > deep {
			removals = append(removals, admin.remove(t, time.Minute, protocol.Removal{Subject: m.id}))
		}
	}
	_, err := r.AddRecords(removals, time.Now())
	check(t, err)

	dir := datadir.Dir(t.TempDir())
	check(t, r.Save(dir, false))
	restarted, joined := NewRoster(admin.mesh, seen), NewRoster(admin.mesh, seen)
	check(t, restarted.Load(dir, time.Now()))
	copyRecords(joined, r)
	newcomer := admin.invite(t)
	for name, r := range map[string]*Roster{"restarted": restarted, "joined": joined} {
		check(t, newcomer.admitTo(r))
		for i, m := range all {
			if isRefused := r.RemovalOf(m.id) != nil; isRefused != (i != deep) {
				t.Fatalf("%s: member %d is refused: %v", name, i, isRefused)
			}
		}
		if err := all[former].admitTo(r); !errors.Is(err, protocol.ErrRemoved) {
			t.Errorf("%s: a removed member is admitted with %v", name, err)
		}
	}
	if welcome := r.Welcome(); len(welcome) != MaxSample || welcome[0].Peer != admin.id {
		t.Errorf("a newcomer gets %d entries, which begin with %s", len(welcome), welcome[0].Peer)
	}
}
