package mesh

import (
	"context"
	"time"

	"github.com/meshnode/meshnode/internal/core/net/mesh/mark"
)

// farewellTimeout bounds how long a node that has drained tells the others so before it leaves.
const farewellTimeout = time.Second

// Marks returns what the members have stated about themselves. Changed signals each new statement.
func (m *Mesh) Marks() *mark.Set { return m.marks }

// loadMarks loads the members' marks, and states this node's if it differs from that of the last run.
func (m *Mesh) loadMarks() (err error) {
	m.marks, err = mark.Load(mark.Config{
		Dir: m.dir, Sync: !m.cfg.Volatile, Key: m.id.Key, Boot: m.cfg.Boot, IsMember: m.roster.IsMember, Logger: m.log,
		Self: mark.Mark{Mesh: m.id.Mesh, Node: m.id.ID, Name: m.cfg.Name, Region: m.id.Region, Portable: m.cfg.Portable},
		Changed: func(own bool) {
			m.view.Notify()
			if own {
				m.markSync.Schedule(m.host.Network().Peers()...)
			}
		},
	})
	return err
}

// announceDrained makes sure that the connected members do not wait for a node that has drained.
func (m *Mesh) announceDrained() {
	if !m.marks.Of(m.id.ID).Drained {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), farewellTimeout)
	defer cancel()
	m.markSync.Broadcast(ctx, m.host.Network().Peers())
}

// AnnounceRestart states this node's restart, and waits until the connected members have it or ctx ends.
func (m *Mesh) AnnounceRestart(ctx context.Context, r mark.Restart) {
	m.marks.SetRestart(r)
	m.markSync.Broadcast(ctx, m.host.Network().Peers())
}
