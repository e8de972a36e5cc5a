package nat

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/util"
	"github.com/libp2p/go-libp2p/p2p/protocol/holepunch/pb"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
)

const (
	// punchProtocol is libp2p's DCUtR.
	punchProtocol = "/libp2p/dcutr"
	// punchTimeout bounds one attempt: two round trips through the relay, and the dial.
	punchTimeout = 15 * time.Second
	// maxPunchBytes bounds a message, which holds a few addresses.
	maxPunchBytes = 4 << 10
)

var (
	errNoExternalAddr = errors.New("the node's external address is not known yet")
	errPunching       = errors.New("an attempt is already in progress")
)

// puncher punches holes with DCUtR. Two nodes that are connected through a relay exchange their external
// addresses, and dial each other at the same moment. Each NAT takes the incoming dial for a reply to
// the outgoing one.
//
// libp2p's own service speaks the same protocol, but it tries only when a connection opens, and has no
// supported way to try again.
type puncher struct {
	host     host.Host
	spares   *SparePorts
	external func() []ma.Multiaddr // this node's addresses as other networks see them
	life     *lifetime.Group
	stop     func()

	active sync.Map // peer.ID -> struct{}; spares holds one attempt for each peer
}

// newPuncher registers the stream handler. The caller must call close.
func newPuncher(h host.Host, spares *SparePorts, external func() []ma.Multiaddr) *puncher {
	p := &puncher{host: h, spares: spares, external: external, life: lifetime.NewGroup()}
	p.stop = link.Handle(h, punchProtocol, p.serve)
	return p
}

func (p *puncher) close() {
	p.life.Stop()
	p.stop()
}

// begin starts an attempt with a peer, and returns the addresses to offer. Unless it fails, the caller
// must delete the peer from p.active.
func (p *puncher) begin(id peer.ID) ([]ma.Multiaddr, error) {
	external := p.external()
	if len(external) == 0 {
		return nil, errNoExternalAddr
	}
	if _, busy := p.active.LoadOrStore(id, struct{}{}); busy {
		return nil, errPunching
	}
	return p.spares.offer(id, external), nil
}

// punch makes one attempt with a peer that has dialed this node through a relay.
func (p *puncher) punch(ctx context.Context, id peer.ID) error {
	own, err := p.begin(id)
	if err != nil {
		return err
	}
	defer p.active.Delete(id)
	ctx, cancel := context.WithTimeout(ctx, punchTimeout)
	defer cancel()
	s, err := p.host.NewStream(network.WithNoDial(ctx, "punch"), id, punchProtocol)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = s.Reset() })
	began := time.Now()
	if err := writePunch(s, pb.HolePunch_CONNECT, own); err != nil {
		return err
	}
	theirs, err := readPunch(s, pb.HolePunch_CONNECT)
	if err != nil {
		return err
	}
	oneWay := time.Since(began) / 2
	if err := writePunch(s, pb.HolePunch_SYNC, nil); err != nil {
		return err
	}
	lifetime.Sleep(ctx, oneWay) // the peer dials when the message arrives
	return p.dial(network.WithSimultaneousConnect(ctx, false, "punch"), id, theirs)
}

// serve answers an attempt. Its errors are the initiator's to report.
func (p *puncher) serve(s network.Stream) {
	ctx, cancel := context.WithTimeout(p.life.Context(), punchTimeout)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = s.Reset() })
	if !link.IsRelayed(s.Conn().RemoteMultiaddr()) {
		return
	}
	id := s.Conn().RemotePeer()
	own, err := p.begin(id)
	if err != nil {
		return
	}
	defer p.active.Delete(id)
	theirs, err := readPunch(s, pb.HolePunch_CONNECT)
	if err != nil || writePunch(s, pb.HolePunch_CONNECT, own) != nil {
		return
	}
	if _, err := readPunch(s, pb.HolePunch_SYNC); err != nil {
		return
	}
	_ = p.dial(network.WithSimultaneousConnect(ctx, true, "punch"), id, theirs)
}

// dial dials the addresses that a peer has offered, and then forgets them. They work only now, and
// would hold up later dials, because libp2p dials only a few addresses at once.
func (p *puncher) dial(ctx context.Context, id peer.ID, addrs []ma.Multiaddr) error {
	p.spares.accept(id, addrs)
	book := p.host.Peerstore()
	known := book.Addrs(id)
	added := slices.DeleteFunc(slices.Clone(addrs), func(a ma.Multiaddr) bool { return ma.Contains(known, a) })
	defer book.SetAddrs(id, added, 0)
	return p.host.Connect(network.WithForceDirectDial(ctx, "punch"), peer.AddrInfo{ID: id, Addrs: addrs})
}

func writePunch(s network.Stream, kind pb.HolePunch_Type, addrs []ma.Multiaddr) error {
	return util.NewDelimitedWriter(s).WriteMsg(&pb.HolePunch{Type: kind.Enum(), ObsAddrs: link.EncodeAddrs(addrs)})
}

// readPunch reads a message of the given kind, and returns those of its addresses that may be dialed.
func readPunch(s network.Stream, kind pb.HolePunch_Type) ([]ma.Multiaddr, error) {
	reader := util.NewDelimitedReader(s, maxPunchBytes)
	defer reader.Close()
	var m pb.HolePunch
	if err := reader.ReadMsg(&m); err != nil {
		return nil, err
	}
	if m.GetType() != kind {
		return nil, fmt.Errorf("got the message %s instead of %s", m.GetType(), kind)
	}
	addrs := slices.DeleteFunc(link.DecodeAddrs(m.ObsAddrs), func(a ma.Multiaddr) bool { return !link.PlainTCP(a) })
	return addrs[:min(len(addrs), link.MaxAddrs)], nil
}
