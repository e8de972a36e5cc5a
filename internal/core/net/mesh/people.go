package mesh

import (
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/mesh/people"
)

// confirmWait bounds how long Accept waits for a live node to confirm.
const confirmWait = 3 * time.Second

// People returns which person owns which node. Changed signals each new statement about that.
func (m *Mesh) People() *people.Directory { return m.people.Directory() }

func (m *Mesh) loadPeople() (err error) {
	m.people, err = people.Load(people.Config{
		Dir: m.dir, Sync: !m.cfg.Volatile, Self: m.id, Roster: m.roster, Logger: m.log,
		IsNew: m.id.Newcomer || len(m.roster.List()) == 1, IsAlone: m.isOnlyMember,
		Changed: func(own bool) {
			m.view.Notify()
			if own {
				m.peopleSync.Schedule(m.host.Network().Peers()...)
			}
		},
	})
	return err
}

// isOnlyMember reports whether all other members were removed or have departed.
func (m *Mesh) isOnlyMember() bool {
	return !slices.ContainsFunc(m.Admitted(), func(a api.Admission) bool { return a.ID != m.id.ID && a.Removed == nil })
}

// syncPeople exchanges statements with all connected members.
func (m *Mesh) syncPeople(ctx context.Context) { m.peopleSync.Broadcast(ctx, m.host.Network().Peers()) }

// refreshPeople applies new removals. If this node waits for an owner, an admin's acceptance may now suffice.
// The node checks that after its next exchange.
func (m *Mesh) refreshPeople() {
	m.people.Refresh()
	if m.People().Ownership(m.id.ID).AsksFor != "" {
		m.peopleSync.Schedule(m.host.Network().Peers()...)
	}
}

// AskOwner makes this node ask to belong to a person, and returns the outcome. It fails with api.ErrInput and
// api.ErrUnreachable.
func (m *Mesh) AskOwner(ctx context.Context, person string) (api.Ownership, error) {
	m.syncPeople(ctx)
	if err := m.people.Ask(person); err != nil {
		return api.Ownership{}, err
	}
	m.syncPeople(ctx)
	return m.People().Ownership(m.id.ID), nil
}

// Accept agrees that p belongs to the person that it asks for, and returns the outcome. If p is offline, it confirms
// that when it returns. Accept fails with api.ErrInput and api.ErrNoAccess.
func (m *Mesh) Accept(ctx context.Context, p peer.ID) (api.Ownership, error) {
	m.syncPeople(ctx)
	if err := m.people.Accept(p); err != nil {
		return api.Ownership{}, err
	}
	m.syncPeople(ctx)

	isConfirmed := func() bool { return m.People().Owner(p).Person != "" }
	isOnline := m.Connected(p) || slices.Contains(m.Alive(), p)
	if isOnline && !isConfirmed() {
		wait, cancel := context.WithTimeout(ctx, confirmWait)
		defer cancel()
		_ = m.host.Connect(wait, peer.AddrInfo{ID: p}) // otherwise the neighbors forward the statements
		confirmed, stop := m.view.While(wait, isConfirmed)
		defer stop()
		<-confirmed.Done()
	}
	return m.People().Ownership(p), nil
}
