package duplicate

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/protocol"
)

// Detector reports this node's presence to other members and records theirs.
// The exported fields must be set before use.
type Detector struct {
	Host   host.Host
	Boot   uint64 // identifies this run of the node
	Name   string
	Calm   int // each step adds presenceInterval to the time between reports
	Logger *slog.Logger
	// Addrs returns this node's addresses, best first.
	Addrs func() []ma.Multiaddr
	// IsMember reports whether a peer has a valid certificate, and IsLocal whether it is also in
	// this region.
	IsMember, IsLocal func(peer.ID) bool

	registry registry
	holding  sync.Map // peer.ID -> the network.Stream of its last report

	mu        sync.Mutex
	duplicate api.Twin
	at        time.Time // when duplicate was last reported; zero if never
}

// maxRegistrars is how many members receive a node's presence. Duplicates must choose the same
// ones.
const maxRegistrars = 3

// Twin returns another node that runs with this node's identity, or nil.
func (d *Detector) Twin() *api.Twin {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.at.IsZero() || time.Since(d.at) > duplicateTTL {
		return nil
	}
	duplicate := d.duplicate
	duplicate.Addrs = slices.Clone(duplicate.Addrs)
	return &duplicate
}

// Run reports this node's presence and learns of duplicates, until ctx is done. It does not report
// to a member that holds the stream of the last report open; see Serve.
func (d *Detector) Run(ctx context.Context) {
	var holding sync.WaitGroup
	defer holding.Wait()
	var held sync.Map // peer.ID -> struct{}
	wake := make(chan struct{}, 1)
	for wait := fastPresenceInterval; lifetime.Rest(ctx, wait, wake); {
		wait = presenceInterval * time.Duration(1+d.Calm)
		for _, p := range d.registrars() {
			if _, isHeld := held.Load(p); isHeld {
				continue
			}
			answer, s, err := d.sendPresence(ctx, p)
			if err != nil {
				d.Logger.Debug("failed to send presence", "peer", p, "err", err)
				continue
			}
			if answer.Soon {
				wait = fastPresenceInterval
			}
			if len(answer.Others) > 0 {
				d.noteDuplicate(answer.Others[0])
			}
			held.Store(p, struct{}{})
			holding.Go(func() {
				lasted := awaitEnd(ctx, s)
				held.Delete(p)
				if lasted >= fastPresenceInterval {
					lifetime.Signal(wake)
				}
			})
		}
	}
}

// awaitEnd waits until either side ends s or ctx is done, and returns how long that took.
func awaitEnd(ctx context.Context, s network.Stream) time.Duration {
	began := time.Now()
	defer func() { _ = s.Reset() }()
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	_ = s.SetDeadline(time.Time{})
	_, _ = s.Read(make([]byte, 1)) // no data is expected
	return time.Since(began)
}

// registrars returns the connected members whose IDs hash lowest with this node's ID.
func (d *Detector) registrars() []peer.ID {
	rank := func(p peer.ID) []byte {
		sum := sha256.Sum256([]byte(d.Host.ID() + p))
		return sum[:]
	}
	near := slices.DeleteFunc(d.Host.Network().Peers(), func(p peer.ID) bool { return !d.IsLocal(p) })
	slices.SortFunc(near, func(a, b peer.ID) int { return bytes.Compare(rank(a), rank(b)) })
	return near[:min(len(near), maxRegistrars)]
}

// sendPresence reports this run to p. Unless it fails, it leaves the stream open.
func (d *Detector) sendPresence(ctx context.Context, p peer.ID) (*presenceReply, network.Stream, error) {
	ctx, cancel := context.WithTimeout(network.WithNoDial(ctx, "presence"), presenceTimeout)
	defer cancel()
	s, err := d.Host.NewStream(ctx, p, protocol.RollProtocol)
	if err != nil {
		return nil, nil, err
	}
	keep := context.AfterFunc(ctx, func() { _ = s.Reset() }) // every early return resets the stream
	var answer presenceReply
	if err := link.Ask(s, d.presence(), &answer); err != nil {
		return nil, nil, err
	}
	if len(answer.Others) > maxBoots || slices.ContainsFunc(answer.Others, func(o presence) bool { return !o.bounded() }) {
		return nil, nil, errors.New("the answer is out of bounds")
	}
	keep()
	return &answer, s, nil
}

// noteDuplicate records that another node runs with this node's identity.
func (d *Detector) noteDuplicate(other presence) {
	now := time.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	if now.Sub(d.at) > presenceTTL {
		d.Logger.Warn("another node runs with this node's identity: its directory was copied, and members cannot tell the two apart; "+
			"on the machine with the copy, stop the node and join as a new one, in a new directory: meshnode --dir NEW start --join TOKEN",
			"other_name", other.Name, "other_addresses", link.WithID(link.DecodeAddrs(other.Addrs), d.Host.ID()))
	}
	d.at = now
	d.duplicate = other.duplicate(d.Host.ID())
}

// Serve is the stream handler for protocol.RollProtocol. If the member has only one run, Serve holds the
// stream open, which spares that run further reports. The next report under the same identity ends the
// stream, and so prompts the first run to report again.
func (d *Detector) Serve(s network.Stream) {
	defer func() { _ = s.Reset() }() // a no-op after Close
	p := s.Conn().RemotePeer()
	var current presence
	if !d.IsMember(p) || s.SetDeadline(time.Now().Add(presenceTimeout)) != nil {
		return
	}
	if link.ReadMessage(s, &current) != nil || !current.bounded() {
		return
	}
	if s.Conn().IsClosed() {
		return // a late report of an ended run must not appear to follow one of the next run
	}
	answer, isNew := d.registry.record(p, current, time.Now())
	if isNew {
		d.Logger.Warn("two nodes run with the identity of one member, probably from a copied directory; notifying both", "peer", p, "name", current.Name)
	}
	if previous, ok := d.holding.Swap(p, s); ok {
		_ = previous.(network.Stream).CloseWrite()
	}
	defer d.holding.CompareAndDelete(p, s)
	if link.WriteMessage(s, answer) != nil {
		return
	}
	if answer.Soon {
		_ = s.Close()
		return
	}
	awaitEnd(context.Background(), s)
}

// Others returns the runs of each other member that is known to run more than once.
func (d *Detector) Others() map[peer.ID][]api.Twin { return d.registry.duplicates(time.Now()) }

func (d *Detector) presence() presence {
	addrs := d.Addrs()
	return presence{Boot: d.Boot, Name: d.Name, Addrs: link.EncodeAddrs(addrs[:min(len(addrs), maxPresenceAddrs)])}
}
