package relay

import (
	"context"
	"errors"
	"io"
	"maps"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/pb"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/proto"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/util"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/mesh/link"
	"github.com/meshnode/meshnode/protocol"
)

const (
	// maxCircuits bounds the circuits of one member, in both directions. It allows one to every member
	// of a region.
	maxCircuits = protocol.MaxRegionMembers
	// copyBuffer is the buffer for each direction of a circuit. With a smaller one, system calls take
	// most of the time.
	copyBuffer = 16 << 10
	// maxControlBytes bounds a message of the relay protocol.
	maxControlBytes = 4 << 10
	// setupTimeout bounds reading a request, and the target's answer to a circuit.
	setupTimeout = 5 * time.Second
	// reservationEnd is 2100-01-01 in Unix seconds. A reservation lasts as long as the connection, and
	// the client compares this time with its own clock, which may be wrong.
	reservationEnd = 4102444800
)

// Server forwards circuits between this node's peers.
//
// libp2p's relay forwards only to a peer that has made a reservation, which the peer would have to do
// before it knows who will dial it. Here a connection is enough. Circuits have no time or data limit,
// because a member may need one for all its traffic.
type Server struct {
	cfg  ServerConfig
	life *lifetime.Group
	stop []func() // remove the stream handlers

	mu       sync.Mutex
	circuits map[peer.ID]int // the open circuits of each member
	reserved map[peer.ID]network.Conn
}

// ServerConfig configures a Server. All fields are required.
type ServerConfig struct {
	Host host.Host
	// IsMember reports whether a peer has a valid certificate.
	IsMember func(peer.ID) bool
}

// NewServer registers the stream handlers. The caller must call Close.
func NewServer(cfg ServerConfig) *Server {
	s := &Server{cfg: cfg, life: lifetime.NewGroup(), circuits: map[peer.ID]int{}, reserved: map[peer.ID]network.Conn{}}
	s.stop = []func(){
		link.Handle(cfg.Host, proto.ProtoIDv2Hop, s.serveHop),
		link.Handle(cfg.Host, protocol.RouteProtocol, s.serveRoute),
	}
	return s
}

// Close ends all circuits and waits for them.
func (s *Server) Close() {
	s.life.Stop()
	for _, stop := range s.stop {
		stop()
	}
}

// InUse reports whether some member has a circuit or a reservation here.
func (s *Server) InUse() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropVoidReservations()
	return len(s.circuits) > 0 || len(s.reserved) > 0
}

// dropVoidReservations requires s.mu.
func (s *Server) dropVoidReservations() {
	maps.DeleteFunc(s.reserved, func(_ peer.ID, c network.Conn) bool { return c.IsClosed() })
}

func (s *Server) serveHop(stream network.Stream) {
	defer context.AfterFunc(s.life.Context(), func() { _ = stream.Reset() })()
	_ = stream.SetReadDeadline(time.Now().Add(setupTimeout))
	var request pb.HopMessage
	reader := util.NewDelimitedReader(stream, maxControlBytes)
	err := reader.ReadMsg(&request)
	reader.Close()
	switch {
	case err != nil:
		_ = stream.Reset()
	case !s.cfg.IsMember(stream.Conn().RemotePeer()):
		refuse(stream, pb.Status_PERMISSION_DENIED)
	case request.GetType() == pb.HopMessage_RESERVE:
		s.reserve(stream)
	case request.GetType() == pb.HopMessage_CONNECT:
		s.connect(stream, request.GetPeer())
	default:
		refuse(stream, pb.Status_MALFORMED_MESSAGE)
	}
}

func writeStatus(stream network.Stream, status pb.Status, reservation *pb.Reservation) error {
	response := &pb.HopMessage{Type: pb.HopMessage_STATUS.Enum(), Status: status.Enum(), Reservation: reservation}
	return util.NewDelimitedWriter(stream).WriteMsg(response)
}

func refuse(stream network.Stream, status pb.Status) {
	_ = writeStatus(stream, status, nil)
	_ = stream.Close()
}

// reserve lets a member advertise this node as its relay.
func (s *Server) reserve(stream network.Stream) {
	conn := stream.Conn()
	s.mu.Lock()
	s.dropVoidReservations()
	s.reserved[conn.RemotePeer()] = conn
	s.mu.Unlock()
	_ = writeStatus(stream, pb.Status_OK, &pb.Reservation{Expire: new(uint64(reservationEnd))})
	_ = stream.Close()
}

// connect opens a circuit to the target, and forwards its bytes until it ends.
func (s *Server) connect(source network.Stream, target *pb.Peer) {
	from := source.Conn().RemotePeer()
	to, err := util.PeerToPeerInfoV2(target)
	if err != nil || !s.cfg.IsMember(to.ID) {
		refuse(source, pb.Status_PERMISSION_DENIED)
		return
	}
	if !s.acquire(from, to.ID) {
		refuse(source, pb.Status_RESOURCE_LIMIT_EXCEEDED)
		return
	}
	defer s.release(from, to.ID)
	sink, err := s.openStop(from, to.ID)
	if err != nil {
		refuse(source, pb.Status_CONNECTION_FAILED)
		return
	}
	abort := func() {
		_ = source.Reset()
		_ = sink.Reset()
	}
	defer context.AfterFunc(s.life.Context(), abort)()
	_ = source.SetReadDeadline(time.Time{})
	if writeStatus(source, pb.Status_OK, nil) != nil {
		abort()
		return
	}
	var both sync.WaitGroup
	both.Go(func() { forward(sink, source, abort) })
	forward(source, sink, abort)
	both.Wait()
	_ = source.Close()
	_ = sink.Close()
}

// openStop asks the target to accept a circuit.
func (s *Server) openStop(from, to peer.ID) (network.Stream, error) {
	ctx, cancel := context.WithTimeout(network.WithNoDial(s.life.Context(), "relay"), setupTimeout)
	defer cancel()
	stream, err := s.cfg.Host.NewStream(ctx, to, proto.ProtoIDv2Stop)
	if err != nil {
		return nil, err
	}
	keep := context.AfterFunc(ctx, func() { _ = stream.Reset() }) // every early return resets the stream
	request := &pb.StopMessage{Type: pb.StopMessage_CONNECT.Enum(), Peer: util.PeerInfoToPeerV2(peer.AddrInfo{ID: from})}
	if err := util.NewDelimitedWriter(stream).WriteMsg(request); err != nil {
		return nil, err
	}
	var response pb.StopMessage
	reader := util.NewDelimitedReader(stream, maxControlBytes)
	defer reader.Close()
	if err := reader.ReadMsg(&response); err != nil {
		return nil, err
	}
	if response.GetStatus() != pb.Status_OK {
		return nil, errors.New("the target refused the circuit")
	}
	if !keep() {
		return nil, ctx.Err()
	}
	return stream, nil
}

// forward copies one direction of a circuit.
func forward(to, from network.Stream, abort func()) {
	if _, err := io.CopyBuffer(to, from, make([]byte, copyBuffer)); err != nil {
		abort()
		return
	}
	_ = to.CloseWrite()
}

// acquire counts a circuit for both ends, unless one of them has too many.
func (s *Server) acquire(from, to peer.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.circuits[from] >= maxCircuits || s.circuits[to] >= maxCircuits {
		return false
	}
	s.circuits[from]++
	s.circuits[to]++
	return true
}

func (s *Server) release(ends ...peer.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range ends {
		s.circuits[p]--
		if s.circuits[p] == 0 {
			delete(s.circuits, p)
		}
	}
}
