package nat

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/meshnode/meshnode/internal/core/net/mesh/auth"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// dialBackTimeout bounds the dials made for one request, and reachTimeout the whole request.
	dialBackTimeout = 6 * time.Second
	reachTimeout    = 10 * time.Second
	// maxDialBacks bounds the concurrent requests, and dialBackGap is the minimum time between two
	// requests of one member. A request makes this node dial addresses of the member's choice, so
	// it must be rate limited.
	maxDialBacks = 4
	dialBackGap  = 500 * time.Millisecond
)

var errBusy = errors.New("the member is busy")

// dialBackRequest asks the receiver to dial the sender at these addresses.
type dialBackRequest struct {
	_     struct{} `cbor:",toarray"`
	Addrs [][]byte
}

// dialBackResponse reports which addresses worked.
type dialBackResponse struct {
	_    struct{} `cbor:",toarray"`
	Busy bool
	Open []bool // one for each address
	Seen []byte // the source address of the requester's connection
}

// dialBack serves members that want to know whether they can be dialed. It replaces libp2p's
// AutoNAT, which dials back with a separate key and would be refused as a stranger.
type dialBack struct {
	host     host.Host
	member   func(peer.ID) bool
	dialable func(ma.Multiaddr) bool // reports whether an address may be dialed on request
	close    func()                  // stops serving, and waits for the requests in progress

	mu    sync.Mutex
	busy  int
	asked map[peer.ID]time.Time
}

func newDialBack(h host.Host, member func(peer.ID) bool, may func(ma.Multiaddr) bool) *dialBack {
	d := &dialBack{host: h, member: member, dialable: may, asked: map[peer.ID]time.Time{}}
	d.close = link.Handle(h, protocol.ReachProtocol, d.serve)
	return d
}

// admit takes a slot for a request from p, or returns false.
func (d *dialBack) admit(p peer.ID, now time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.asked, func(_ peer.ID, at time.Time) bool { return now.Sub(at) > dialBackGap })
	if _, recent := d.asked[p]; recent || d.busy >= maxDialBacks {
		return false
	}
	d.asked[p] = now
	d.busy++
	return true
}

func (d *dialBack) release() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.busy--
}

func (d *dialBack) serve(s network.Stream) {
	p := s.Conn().RemotePeer()
	if !d.member(p) {
		_ = s.Reset()
		return
	}
	answer := dialBackResponse{Busy: !d.admit(p, time.Now())}
	if !answer.Busy {
		defer d.release()
	}
	var ask dialBackRequest
	if s.SetDeadline(time.Now().Add(reachTimeout)) != nil || link.ReadMessage(s, &ask) != nil || len(ask.Addrs) > link.MaxAddrs {
		_ = s.Reset()
		return
	}
	if !answer.Busy {
		answer.Open = d.dialAll(p, ask.Addrs)
		answer.Seen = s.Conn().RemoteMultiaddr().Bytes()
	}
	if err := link.WriteMessage(s, answer); err != nil {
		_ = s.Reset()
		return
	}
	_ = s.Close()
}

// dialAll dials all addresses concurrently and reports which of them reach p.
func (d *dialBack) dialAll(p peer.ID, encoded [][]byte) []bool {
	ctx, cancel := context.WithTimeout(context.WithValue(context.Background(), freshPortKey{}, true), dialBackTimeout)
	defer cancel()
	open := make([]bool, len(encoded))
	var wg sync.WaitGroup
	for i, b := range encoded {
		a, err := ma.NewMultiaddrBytes(b)
		if err != nil || len(b) > link.MaxAddrBytes || !d.dialable(a) {
			continue
		}
		wg.Go(func() { open[i] = ProbeAddr(ctx, d.host, a, p) == nil })
	}
	wg.Wait()
	return open
}

// ProbeAddr checks that p answers at a, regardless of existing connections. It closes the new
// connection as soon as the handshake has proved the peer's key.
func ProbeAddr(ctx context.Context, h host.Host, a ma.Multiaddr, p peer.ID) error {
	n, ok := h.Network().(*swarm.Swarm)
	if !ok {
		return errors.New("this network cannot be asked to dial one address")
	}
	t := n.TransportForDialing(a)
	if t == nil {
		return fmt.Errorf("no transport dials %s", a)
	}
	c, err := t.Dial(auth.WithProbe(ctx), a, p)
	if err == nil {
		return c.Close()
	}
	if errors.Is(err, auth.ErrConnected) {
		return nil
	}
	return err
}

// requestDialBack asks a connected member which of addrs reach this node. It also returns this
// node's address as the member sees it, and the local end of that connection.
func requestDialBack(ctx context.Context, h host.Host, p peer.ID, addrs []ma.Multiaddr) (open []bool, seen, local ma.Multiaddr, err error) {
	var d dialBackResponse
	err = link.Exchange(ctx, h, p, protocol.ReachProtocol, reachTimeout, func(s network.Stream) error {
		local = s.Conn().LocalMultiaddr()
		return link.Ask(s, dialBackRequest{Addrs: link.EncodeAddrs(addrs)}, &d)
	})
	switch {
	case err != nil:
	case d.Busy:
		err = errBusy
	case len(d.Open) != len(addrs):
		err = fmt.Errorf("%d answers to %d addresses", len(d.Open), len(addrs))
	default:
		seen, err = ma.NewMultiaddrBytes(d.Seen[:min(len(d.Seen), link.MaxAddrBytes)]) // never empty without an error
	}
	if err != nil {
		return nil, nil, nil, fmt.Errorf("asking %s to dial back: %w", p, err)
	}
	return d.Open, seen, local, nil
}
