package mesh

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/dial"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/mark"
	"github.com/meshnode/meshnode/internal/core/net/mesh/nat"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maintainInterval is how often the view is refreshed, and saveInterval how often files are
	// written. They change constantly while a mesh forms.
	maintainInterval = time.Second
	saveInterval     = 5 * time.Second
	// maxTickDelay is how late a tick may be before this node considers itself overloaded and stops
	// blaming others for their silence.
	maxTickDelay = 150 * time.Millisecond
	// sleepGap is the time between two ticks which shows that the machine was suspended.
	sleepGap = time.Minute
	// readyTimeout bounds how long a restarted node looks for a known member before it reports
	// ready.
	readyTimeout = 1500 * time.Millisecond
	// readyPoll is how often it checks.
	readyPoll = 20 * time.Millisecond
	// announceTimeout bounds the broadcast that this node is alive.
	announceTimeout = time.Second
	// protectTag protects connections to members from the connection manager.
	protectTag = "member"
)

// Run listens, joins the mesh and serves until ctx is done. It then announces its departure, closes
// everything including the host, and returns nil. It fails if it cannot listen, and with a
// *RefusedError if a member refuses a joining node. It can be called only once.
func (m *Mesh) Run(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	m.mu.Lock()
	if m.closed || m.stop != nil {
		m.mu.Unlock()
		return errors.New("running a mesh: it is closed or already running")
	}
	m.stop = stop
	m.mu.Unlock()
	defer close(m.done)
	err := m.serve(ctx)
	err = errors.Join(err, m.host.Close())
	m.mu.Lock()
	defer m.mu.Unlock()
	return errors.Join(m.failure, err)
}

// serve starts the components in dependency order, runs them, and stops them in reverse order. Some
// outlive ctx briefly, so that the node can leave.
func (m *Mesh) serve(ctx context.Context) error {
	life, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	// A peer of 0.6.0 that connected before this would take the node for one without marks.
	defer link.Handle(m.host, mark.Protocol, m.markSync.Serve)()
	defer link.Handle(m.host, protocol.PeopleProtocol, m.peopleSync.Serve)()
	if err := listen(m.host.Network().(listener), m.cfg, m.dir); err != nil {
		return err
	}
	table, err := newDHT(m.host, m.isLocal, !m.cfg.NoDHTRefresh)
	if err != nil {
		return err
	}
	defer table.Close()
	records := &providerRecords{dht: privateDHT{table}}
	defer records.close()
	m.records.Store(records)

	if err := m.gossip.Start(life, m.host, m.id.Mesh, m.id.Region, m.isLocal); err != nil {
		return err
	}
	defer link.Handle(m.host, protocol.RegionProtocol, m.bridge.Serve)()
	m.host.SetStreamHandler(protocol.RollProtocol, m.duplicates.Serve)
	m.host.SetStreamHandler(protocol.RemovalProtocol, m.revoker.Serve)
	if err := m.detector.Start(m.host); err != nil {
		return err
	}
	defer m.detector.Close()
	defer m.watchConns()()

	children := []func(context.Context){
		m.dialer.Run, m.bridge.Run, m.gossip.Run, m.duplicates.Run, m.revoker.Run, m.detector.Run,
		m.markSync.Run, m.peopleSync.Run, m.awaitReady, m.antiEntropy, m.maintain,
	}
	if m.cfg.external {
		traversal := nat.New(nat.Config{
			Host: m.host, Listeners: m.listeners, AddrsOf: m.knownAddrs, IsMember: m.roster.IsMember, IsForeign: m.regions.IsForeign,
			HasUnreachable: m.dialer.HasUnreachable, Announced: m.cfg.announced(), Spares: &m.spares, Logger: m.log,
			Traversal: m.cfg.natOn(), Relay: m.cfg.relayOn(), Loopback: m.cfg.onLoopback,
		})
		defer traversal.Close()
		m.nat.Store(traversal)
		children = append(children, traversal.Run, m.dialer.WatchInterfaces)
	}
	if m.cfg.MDNS {
		discovery, err := newMDNS(m)
		if err != nil {
			return err
		}
		if discovery != nil {
			defer discovery.Close()
		}
	}
	var wg sync.WaitGroup
	for _, child := range children {
		wg.Go(func() { child(ctx) })
	}
	wg.Wait()
	return m.leave()
}

// watchConns reports the host's connections to the components until stop is called.
func (m *Mesh) watchConns() (stop func()) {
	notifiee := &network.NotifyBundle{ConnectedF: m.connected, DisconnectedF: m.disconnected}
	m.host.Network().Notify(notifiee)
	for _, id := range m.host.Network().Peers() {
		if !m.regions.IsForeign(id) {
			m.dialer.Check(id) // it connected before the notifiee was registered
		}
	}
	m.markSync.Schedule(m.host.Network().Peers()...)
	m.peopleSync.Schedule(m.host.Network().Peers()...)
	return func() { m.host.Network().StopNotify(notifiee) }
}

// leave announces this node's departure and saves its state.
func (m *Mesh) leave() error {
	if m.killed.Load() {
		return nil
	}
	m.lastSeen.Observe(m.view.Members(), time.Now()) // record the others while they are still in the view
	m.announceDrained()
	m.detector.Leave(m.id.Key, m.cfg.Boot)
	return m.save(true)
}

// save writes the known members and their addresses. last is set at the end of a run.
func (m *Mesh) save(last bool) error {
	now, sync := time.Now(), !m.cfg.Volatile
	if !last {
		m.lastSeen.Observe(m.view.Members(), now)
	}
	return errors.Join(m.lastSeen.Save(m.dir, now, last), m.roster.Save(m.dir, sync), m.book.Save(m.dir, sync))
}

// maintain does the periodic housekeeping until ctx is done.
func (m *Mesh) maintain(ctx context.Context) {
	announced, saved, last := m.addrs(), time.Now(), time.Now()
	var late time.Time // when this node was last too slow to judge others
	for range lifetime.Ticks(ctx, maintainInterval) {
		now := time.Now()
		if now.Sub(last) > maintainInterval+maxTickDelay {
			late = now
		}
		hasSlept := now.Round(0).Sub(last.Round(0)) > sleepGap // the monotonic clock stops meanwhile
		last = now
		m.view.Refresh(now)
		if now.Sub(late) > dial.StaleAfter {
			m.dialer.DropStale(now)
		}
		m.detector.CloseIdle(now)
		if now.Sub(saved) >= saveInterval {
			saved = now
			if err := m.save(false); err != nil {
				m.log.Warn("failed to save the membership state", "err", err)
			}
		}
		at := m.addrs()
		moved := !slices.EqualFunc(at, announced, ma.Multiaddr.Equal)
		if moved || hasSlept {
			m.departures.arrived.Store(now.Unix())
		}
		if moved {
			m.dialer.NetworkChanged()
		}
		if m.detector.Poked() || moved {
			announced = at
			if err := m.detector.Announce(announceTimeout); err != nil {
				m.log.Debug("failed to announce this node", "err", err)
			}
		}
	}
}

// awaitReady closes the Ready channel when the node has found its mesh. A joining node is in once
// it is connected to a live member, regardless of which side began the push/pull.
func (m *Mesh) awaitReady(ctx context.Context) {
	tick := time.NewTicker(readyPoll)
	defer tick.Stop()
	late := time.After(readyTimeout)
	for m.randomNeighbor() == "" {
		// The first node of a region meets only members of other regions.
		alone := (!m.id.Newcomer || m.bridge.HasContact()) && m.dialer.Isolated()
		select {
		case <-ctx.Done():
			return
		case <-late:
			alone = !m.id.Newcomer
		case <-tick.C:
		}
		if alone {
			break
		}
	}
	if m.id.Newcomer {
		if err := m.id.CommitJoin(m.dir); err != nil {
			m.fail(err)
			return
		}
		m.syncPeople(ctx) // its token may give it an owner
	}
	m.joined.Store(true)
	if err := m.save(false); err != nil { // otherwise a new node that is killed early would know no members
		m.log.Warn("failed to save the membership state", "err", err)
	}
	m.dialer.Settle()
	close(m.ready)
}

// fail stops Run with err.
func (m *Mesh) fail(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.failure = cmp.Or(m.failure, err)
	m.stop()
}

// Close stops Run as if its context were done, and waits for it. It may be called twice, and
// without Run.
func (m *Mesh) Close() error {
	m.mu.Lock()
	first := !m.closed
	m.closed = true
	stop := m.stop
	m.mu.Unlock()
	if stop != nil {
		stop()
		<-m.done
		return nil
	}
	if !first {
		return nil
	}
	return m.host.Close()
}

// Kill stops the node without a farewell and without saving, like a crash. It is for fault tests.
func (m *Mesh) Kill() {
	m.killed.Store(true)
	_ = m.host.Network().Close()
	_ = m.Close()
}
