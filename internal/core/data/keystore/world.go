package keystore

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/data/keystore/voting"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// viewTTL bounds the reuse of a view, because roles, releases and offline members are learned without notice.
	viewTTL = 250 * time.Millisecond
	// regionWait is how long a node that seems to be alone in one of several regions waits for the others to show.
	regionWait = 2 * time.Second
)

// world implements voting.World.
type world struct {
	*sender
	verifier
	cluster   *cluster.Cluster
	started   time.Time
	view      atomic.Pointer[cachedView]
	isRetired atomic.Bool // this node is draining permanently, so the others must do without it
}

// cachedView is a result of View. It is immutable.
type cachedView struct {
	*voting.View
	changed <-chan struct{}
	expires time.Time
}

func newWorld(c *cluster.Cluster, s *sender) *world {
	return &world{sender: s, verifier: verifier{c}, cluster: c, started: time.Now()}
}

func (w *world) Now() time.Time   { return time.Now() }
func (w *world) Clock() time.Time { return w.cluster.Clock.Now() }
func (w *world) Random() uint64   { return rand.Uint64() }

func (w *world) HeardFrom(id peer.ID) time.Time { return w.cfg.Mesh.HeardFrom(id) }

func (w *world) Sleep(ctx context.Context, d time.Duration) bool { return lifetime.Sleep(ctx, d) }

func (w *world) Sign(e *protocol.Entry) (protocol.Signed, error) {
	return protocol.SignEntry(e, w.cluster.Key())
}

func (w *world) setRetired(on bool) {
	w.isRetired.Store(on)
	w.view.Store(nil)
}

func (w *world) View() *voting.View {
	now := time.Now()
	if cached := w.view.Load(); cached != nil && now.Before(cached.expires) && !lifetime.IsClosed(cached.changed) {
		return cached.View
	}
	cached := &cachedView{changed: w.cluster.Changed(), expires: now.Add(viewTTL)}
	cached.View = w.newView()
	w.view.Store(cached)
	return cached.View
}

func (w *world) newView() *voting.View {
	c := w.cluster
	ids, isKnown := c.Roll()
	alive, outdated := c.Alive(), c.Below(protocol.LevelVoters)
	boots := map[peer.ID]uint64{}
	for _, m := range c.Members() {
		boots[m.ID] = m.Boot
	}

	view := &voting.View{IsWhole: isKnown, IsRemoved: w.isRemoved}
	for _, id := range ids {
		isSelf := id == c.ID()
		m := voting.Member{
			ID: id, Boot: boots[id], IsAlive: isSelf || slices.Contains(alive, id), Stores: c.HasRole(id, protocol.RoleStore),
			Portable: c.Portable(id), Leaving: c.Draining(id), Outdated: slices.Contains(outdated, id),
		}
		if isSelf && w.isRetired.Load() {
			m.Stores = false
		}
		if m.IsAlive || !c.Marks().Of(id).Drained {
			view.Members = append(view.Members, m)
		}
	}
	if len(ids) == 1 && len(c.Regions()) > 1 && time.Since(w.started) < regionWait {
		view.IsWhole = false
	}
	return view
}

func (w *world) isRemoved(id peer.ID) bool {
	isRemoved, _ := w.cluster.Revoked(id)
	return isRemoved || w.cluster.IsRemote(id)
}
