package mesh

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	libp2p "github.com/libp2p/go-libp2p/core/protocol"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/datadir"
	"github.com/meshnode/meshnode/internal/core/net/mesh/dial"
	"github.com/meshnode/meshnode/internal/core/net/mesh/duplicate"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/internal/core/net/mesh/load"
	"github.com/meshnode/meshnode/internal/core/net/mesh/mark"
	"github.com/meshnode/meshnode/internal/core/net/mesh/nat"
	"github.com/meshnode/meshnode/internal/core/net/mesh/people"
	"github.com/meshnode/meshnode/internal/core/net/mesh/region"
	"github.com/meshnode/meshnode/internal/core/net/mesh/setsync"
	"github.com/meshnode/meshnode/internal/core/net/mesh/swim"
	"github.com/meshnode/meshnode/internal/core/net/mesh/view"
	"github.com/meshnode/meshnode/protocol"
)

// Mesh is one node's membership in a mesh. It wires together the subpackages.
type Mesh struct {
	cfg Config
	log *slog.Logger
	dir datadir.Dir

	id       *auth.Identity
	roster   *auth.Roster
	tokens   *auth.TokenLog
	gate     *auth.Gate
	vouching vouching
	revoker  *setsync.Syncer

	marks    *mark.Set
	markSync *setsync.Syncer

	people     *people.Set
	peopleSync *setsync.Syncer

	host      host.Host
	listeners *link.Listeners
	traffic   *traffic
	activity  swim.Activities
	exits     exitLog
	spares    nat.SparePorts
	accepted  atomic.Int64 // the number of inbound connections

	view       *view.View
	detector   *swim.Detector
	gossip     *load.Gossip
	duplicates *duplicate.Detector

	book       *dial.Book
	lastSeen   *dial.LastSeen
	dialer     *dial.Dialer
	departures departures
	regions    *region.Directory
	bridge     *region.Bridge

	nat     atomic.Pointer[nat.Service]     // nil before Run, and if every listen address is loopback
	records atomic.Pointer[providerRecords] // nil before Run

	ready chan struct{}
	done  chan struct{} // closed when Run has returned

	joined   atomic.Bool // the node has found its mesh; set just before ready is closed
	draining atomic.Bool // see SetDraining
	paused   atomic.Bool // see SetPaused
	killed   atomic.Bool // see Kill

	mu sync.Mutex

	stop     context.CancelFunc // ends Run; nil before Run
	failure  error              // the error that stopped Run
	closed   bool
	rejected []RejectedPeer // recently refused peers
}

// New loads or creates the node's identity in cfg.Dir. The node resumes its previous membership,
// joins the token's mesh, or founds a mesh. It neither listens nor dials before Run. The caller
// must call Close even if it never calls Run.
//
// New fails with:
//   - protocol.ErrToken if the token is malformed, and protocol.ErrExpired if it has expired;
//   - a *TakenError if the directory belongs to another mesh that has members or data;
//   - ErrNoToken if there are bootstrap addresses but neither a token nor a mesh;
//   - a *FileError if an essential file is damaged;
//   - a *RemovedError if the node was removed from its mesh.
func New(cfg Config) (*Mesh, error) {
	cfg = cfg.withDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	dir, now := datadir.Dir(cfg.Dir), cfg.Clock()
	id, err := auth.LoadIdentity(dir, auth.IdentityConfig{Join: cfg.Join, Region: cfg.Region, HasBootstrap: len(cfg.Bootstrap) > 0, Holds: cfg.Holds}, now)
	if err != nil {
		return nil, err
	}
	m := &Mesh{
		cfg: cfg, log: cfg.Logger, dir: dir, id: id,
		roster: auth.NewRoster(id.Mesh, cfg.Seen), traffic: &traffic{},
		ready: make(chan struct{}), done: make(chan struct{}),
	}
	m.roster.Clock = cfg.Clock
	m.departures.mesh = m
	m.vouching.mesh = m
	m.departures.arrived.Store(time.Now().Unix())
	m.view = view.New(id.ID, m.roster.IsMember)
	m.view.Watch = cfg.Watch
	m.exits.ownAddrs, m.exits.onExit = m.machineAddrs, m.noteExited

	if err := m.loadState(now); err != nil {
		return nil, err
	}
	m.gate = &auth.Gate{
		ID: id.ID, Self: auth.Hello{Mesh: id.Mesh, Chain: id.Chain.Encode(), Region: id.Region, Version: auth.ProtocolVersion},
		Roster: m.roster, Admit: m.admit, Refused: m.rejectedInbound, IsRemoved: m.isRemoved,
		RefusedBy: m.refusedInbound, Older: m.noteOlder, HasVoters: cfg.HasVoters,
		Removed:   func(proof []protocol.Signed) { m.revoker.Apply(proof) },
		Connected: m.isConnected, Wrap: m.activity.Track,
	}
	if m.host, err = newHost(cfg, id, m.traffic, &m.exits, m.gate, &m.spares, m.extraAddrs); err != nil {
		return nil, err
	}
	m.listeners = link.NewListeners(m.host.Network().ListenAddresses)
	m.assemble()
	return m, nil
}

// assemble creates the components that need the host, and connects them to each other.
func (m *Mesh) assemble() {
	cfg, self := m.cfg, m.id.ID
	m.tokens = &auth.TokenLog{Dir: m.dir, Roster: m.roster, Sync: !cfg.Volatile, Logger: m.log}
	revocations := auth.Revocations{Roster: m.roster, Logger: m.log, Enforce: m.enforceRemovals}
	m.revoker = m.newSyncer(protocol.RemovalProtocol, revocations)
	m.markSync = m.newSyncer(mark.Protocol, m.marks)
	m.peopleSync = m.newSyncer(protocol.PeopleProtocol, m.people)
	m.detector = swim.New(swim.Config{
		Self: self, Region: m.id.Region, Calm: cfg.Calm, View: m.view, Roster: m.roster, Activity: &m.activity, Logger: m.log,
		Meta: m.meta, IsLocal: m.isLocal, CheckAlive: m.checkAlive,
		OnUp: m.memberUp, OnDown: func(p peer.ID) { m.dialer.Check(p) },
	})
	m.dialer = dial.New(dial.Config{
		Host: m.host, View: m.view, Book: m.book, LastSeen: m.lastSeen, Detector: m.detector, Logger: m.log,
		Lookup: m.lookup, OnRefused: m.refused, GreetGap: cfg.GreetGap, Joining: m.id.Newcomer, Skip: m.departures.skipsDial,
	})
	m.gossip = load.New(load.Config{
		Self: self, Boot: cfg.Boot, Slots: cfg.Slots, Members: m.view, IsMember: m.roster.IsMember, Refused: cfg.Refused, Logger: m.log,
	})
	m.bridge = region.NewBridge(region.Config{
		Host: m.host, Directory: m.regions, Book: m.book, View: m.view, Roster: m.roster, Logger: m.log,
		Self:    func() (view.Meta, load.Load) { return m.meta(), m.gossip.Latest() },
		Members: m.Members, OnLocalContact: m.learnContact,
	})
	m.duplicates = &duplicate.Detector{
		Host: m.host, Boot: cfg.Boot, Name: cfg.Name, Calm: cfg.Calm, Logger: m.log,
		Addrs: m.addrs, IsMember: m.roster.IsMember, IsLocal: m.isLocal,
	}
}

func (m *Mesh) newSyncer(id libp2p.ID, set setsync.Set) *setsync.Syncer {
	return setsync.New(setsync.Config{
		Host: m.host, Protocol: id, Set: set, Logger: m.log,
		IsMember: m.roster.IsMember, IsForeign: m.regions.IsForeign, Neighbor: m.randomNeighbor,
	})
}

// loadState loads what previous runs knew about the mesh.
func (m *Mesh) loadState(now time.Time) error {
	if err := m.roster.AdmitSelf(m.id, now); err != nil {
		return fmt.Errorf("checking this node's own certificate: %w", err)
	}
	// Skip this node's own saved entry, which may rest on a token that was refused. The node would
	// consider that token its own and refuse the member that really used it.
	if err := m.roster.Load(m.dir, now, m.id.ID); err != nil {
		return err
	}
	var err error
	if m.book, err = dial.LoadBook(m.dir, m.id.ID); err != nil {
		m.id.Damaged = append(m.id.Damaged, err)
	}
	if m.lastSeen, err = dial.LoadLastSeen(m.dir); err != nil {
		m.id.Damaged = append(m.id.Damaged, err)
	}
	if _, err := m.dir.Port(); err != nil {
		m.id.Damaged = append(m.id.Damaged, err)
	}
	if out := m.roster.RemovalOf(m.id.ID); out != nil {
		return out
	}
	if err := m.loadMarks(); err != nil {
		m.id.Damaged = append(m.id.Damaged, err)
	}
	if err := m.loadPeople(); err != nil {
		m.id.Damaged = append(m.id.Damaged, err)
	}
	if m.id.Restored {
		m.log.Warn("this node's certificate was lost and has been restored from its list of members", "file", m.dir.Path(datadir.CertFile), "mesh", m.id.Mesh)
	}
	for _, err := range m.id.Damaged {
		m.log.Warn("a file of the node's directory is damaged; the node starts without it", "err", err)
	}
	m.regions = region.NewDirectory(m.id.Region, m.book.Regions())
	for _, info := range m.id.Hints {
		if info.ID != m.id.ID {
			m.book.AddHint(info.ID, link.Fit(info.Addrs), now)
		}
	}
	for _, text := range m.cfg.Bootstrap {
		info, err := ParseBootstrap(text)
		if err != nil {
			return err
		}
		if info.ID != m.id.ID {
			m.book.AddGiven(info.ID, info.Addrs, now)
		}
	}
	return nil
}

// Host returns the libp2p host. Set stream handlers on it before Run. Only members can open
// streams.
func (m *Mesh) Host() host.Host { return m.host }

// Key returns the node's private key.
func (m *Mesh) Key() crypto.PrivKey { return m.id.Key }

// ID returns the node's peer ID.
func (m *Mesh) ID() peer.ID { return m.id.ID }

// MeshID returns the mesh's ID, which is the founding key formatted as a peer ID.
func (m *Mesh) MeshID() string { return m.id.Mesh.String() }

// Boot returns the number that distinguishes this run of the node from others.
func (m *Mesh) Boot() uint64 { return m.cfg.Boot }

// Addrs returns the node's current addresses, best first, each ending in /p2p/ID. It is empty before
// Run.
func (m *Mesh) Addrs() []string { return link.WithID(m.addrs(), m.id.ID) }

func (m *Mesh) addrs() []ma.Multiaddr {
	addrs, err := m.listeners.InterfaceListenAddresses()
	if err != nil {
		m.log.Debug("no interface addresses", "err", err)
	}
	open, relayed := m.nat.Load().ExtraAddrs()
	return link.JoinAddrs(append(m.cfg.announced(), open...), addrs, relayed)
}

// extraAddrs returns the addresses that the host advertises besides those of its interfaces.
func (m *Mesh) extraAddrs() []ma.Multiaddr {
	open, relayed := m.nat.Load().ExtraAddrs()
	return slices.Concat(m.cfg.announced(), open, relayed)
}

// isConnected reports whether p is connected. Unless relayed is set it requires a direct
// connection, which is worth having in addition to a relayed one.
func (m *Mesh) isConnected(p peer.ID, relayed bool) bool {
	if relayed {
		return m.Connected(p)
	}
	return link.DirectConn(m.host.Network(), p) != nil
}

// Reachability reports whether others can dial this node, and the state of NAT traversal.
func (m *Mesh) Reachability() api.Reachability { return m.nat.Load().Reachability() }

// meta returns the metadata that this node publishes through the failure detector.
func (m *Mesh) meta() view.Meta {
	return view.Meta{
		Name: m.cfg.Name, Version: m.cfg.Version, Boot: m.cfg.Boot, Slots: m.slots(), Addrs: link.EncodeAddrs(m.addrs()), Draining: m.Draining(m.id.ID),
	}
}

// Alive returns the sorted members of this region that may be given work, including this node.
// These are the members that the failure detector considers up and that this node does not suspect.
func (m *Mesh) Alive() []peer.ID { return m.view.Live() }

// Changed returns a channel that is closed at the next change of Alive, or of Draining for another
// member. Get the channel before reading the state.
func (m *Mesh) Changed() <-chan struct{} { return m.view.Change() }

// Announce sets the load that this node reports to the others. Reports are rate limited, and the
// latest load wins.
func (m *Mesh) Announce(l load.Load) { m.gossip.Announce(l) }

// HealthScore returns the failure detector's awareness score. Zero is healthy, and each step gives
// other members one more interval to answer. It is 0 before Run.
func (m *Mesh) HealthScore() int { return m.detector.HealthScore() }

// GossipBytes returns the bytes received for load reports, including control messages.
func (m *Mesh) GossipBytes() int64 { return m.gossip.ReceivedBytes() }

// IsMember reports whether p is known to hold a valid certificate for this mesh.
func (m *Mesh) IsMember(p peer.ID) bool { return m.roster.IsMember(p) }

// Roles returns the sorted roles of p, or nil if p is not a member.
func (m *Mesh) Roles(p peer.ID) []string { return m.roster.Roles(p) }

// isRemoved reports whether p was removed.
func (m *Mesh) isRemoved(p peer.ID) bool { return m.roster.RemovalOf(p) != nil }

// SignedRoles returns the roles that apply to undated signatures by p. They survive a removal
// unless the key was compromised.
func (m *Mesh) SignedRoles(p peer.ID) []string { return m.roster.SignedRoles(p) }

// RolesAt returns the roles that p had at the given time, even if it is no longer a member.
func (m *Mesh) RolesAt(p peer.ID, at time.Time) []string { return m.roster.RolesAt(p, at) }

// Ready returns a channel that is closed once the node listens and has found its mesh. A founder is
// ready at once, and a joining node when a member admits it. A restarted node is ready when it
// reaches a member or none of the known members answers.
func (m *Mesh) Ready() <-chan struct{} { return m.ready }

// AbandonedMesh reports whether this run abandons the node's own one-node mesh to join its token's mesh.
func (m *Mesh) AbandonedMesh() bool { return m.id.Abandoned }

// RoundTrip returns an upper estimate of the round trip to p, or 0 if none was measured.
func (m *Mesh) RoundTrip(p peer.ID) time.Duration { return m.activity.MaxRTT(p) }

// HeardFrom returns when any bytes last arrived from p, or the zero time.
func (m *Mesh) HeardFrom(p peer.ID) time.Time { return m.activity.LastRead(p) }
