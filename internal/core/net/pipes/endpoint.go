package pipes

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	libp2p "github.com/libp2p/go-libp2p/core/protocol"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/internal/core/net/cluster"
	"github.com/meshnode/meshnode/internal/core/net/pipes/resumable"
)

// Stream is a byte stream to another node. It continues on a new connection, also from a new address.
// It fails with ErrLost once that node is known to have stopped, or has been out of reach for
// protocol.Grace.
type Stream interface {
	// Close returns at once, and the bytes that were written are still delivered.
	io.ReadWriteCloser
	// CloseWrite makes the other end read io.EOF after the bytes that were written.
	CloseWrite() error
	// Abort ends the stream at both ends, and drops the bytes that have not arrived.
	Abort()
	// Peer returns the node at the other end.
	Peer() peer.ID
}

// Flush waits until the connection has taken all bytes that were written to s. A stream otherwise buffers many
// megabytes, which is too long a queue for a writer that could drop data instead.
func Flush(s Stream) {
	if s, ok := s.(*stream); ok { // the others have no such buffer
		s.Flush()
	}
}

// ErrLost is the error of a stream that has ended without being closed.
var ErrLost = errors.New("the stream to the other node was lost")

// Endpoint opens and accepts the streams of one service, with any number of peers.
type Endpoint struct {
	cluster  *cluster.Cluster
	group    *lifetime.Group
	protocol libp2p.ID // each libp2p stream begins with a hello, and is a link of a resumable stream
	handle   func(Stream)

	mu      sync.Mutex
	streams map[streamKey]*stream
}

// streamKey identifies a stream. It includes the peer, so that no other member can take the stream over.
type streamKey struct {
	peer peer.ID
	id   [16]byte
}

// Listen returns an Endpoint that calls handle in a new goroutine for each stream that a member opens.
// It must be called before the wire starts. All streams are aborted when the group stops.
func Listen(c *cluster.Cluster, group *lifetime.Group, id libp2p.ID, handle func(Stream)) *Endpoint {
	e := &Endpoint{cluster: c, group: group, protocol: id, handle: handle, streams: map[streamKey]*stream{}}
	c.Wire.Accept(id, e.accept)
	return e
}

// Dial opens a stream to a node, which may be this one. It does not wait for that node to accept.
func (e *Endpoint) Dial(ctx context.Context, to peer.ID) (Stream, error) {
	if to == e.cluster.ID() {
		return e.dialSelf()
	}
	link, err := e.cluster.Wire.Open(ctx, to, e.protocol)
	if err != nil {
		return nil, err
	}
	key := streamKey{peer: to}
	_, _ = rand.Read(key.id[:]) // it never fails
	if err := (hello{kindOpen, key.id, 0}).write(link); err != nil {
		return nil, errors.Join(err, link.Reset())
	}
	return e.start(key, link, true)
}

// start registers a new stream, and keeps it supplied with links until it is done.
func (e *Endpoint) start(key streamKey, link network.Stream, opener bool) (Stream, error) {
	s := &stream{Conn: resumable.New(), endpoint: e, key: key, opener: opener, link: link, offered: make(chan struct{}, 1)}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.streams[key] != nil {
		return nil, errors.Join(ErrLost, link.Reset())
	}
	leave, ok := e.group.Enter()
	if !ok {
		return nil, errors.Join(e.group.Err(), link.Reset())
	}
	e.streams[key] = s
	go func() {
		defer leave()
		s.run(e.group.Context())
		e.mu.Lock()
		defer e.mu.Unlock()
		delete(e.streams, key)
	}()
	return s, nil
}

func (e *Endpoint) accept(link network.Stream) {
	h, err := readHello(link)
	if err != nil {
		_ = link.Reset()
		return
	}
	key := streamKey{link.Conn().RemotePeer(), h.id}
	if h.kind == kindOpen {
		if s, err := e.start(key, link, false); err == nil {
			e.handle(s)
		}
		return
	}
	e.mu.Lock()
	s := e.streams[key]
	e.mu.Unlock()
	switch {
	case s == nil:
		_, _ = link.Write([]byte{answerUnknown})
		_ = link.Close()
	case h.kind == kindResume && !s.opener:
		_, _ = link.Write([]byte{answerKnown}) // a failure shows when the link is used
		s.offer(link, h.epoch)
	case h.kind == kindQuery && s.opener:
		s.dropLink(h.epoch)
		_, _ = link.Write([]byte{answerKnown})
		_ = link.Close()
	default:
		_ = link.Reset()
	}
}

// The kinds of a hello. The last two get an answer of one byte.
const (
	kindOpen   = 'o' // this is the first link of a new stream
	kindResume = 'r' // this link replaces those of earlier epochs; only the node that opened the stream sends it
	kindQuery  = 'q' // the link of this epoch has broken; only the other node sends it

	answerKnown   = 'y'
	answerUnknown = 'n' // the stream has ended, or the node has restarted

	helloSize = 1 + 16 + 8
	// helloWait bounds the time that a peer may take to send a hello.
	helloWait = 10 * time.Second
)

// hello is the first message on a libp2p stream.
type hello struct {
	kind  byte
	id    [16]byte
	epoch uint64 // numbers the links of a stream, from 0
}

func (h hello) write(w io.Writer) error {
	b := append([]byte{h.kind}, h.id[:]...)
	_, err := w.Write(binary.BigEndian.AppendUint64(b, h.epoch))
	return err
}

func readHello(link network.Stream) (hello, error) {
	var b [helloSize]byte
	_ = link.SetReadDeadline(time.Now().Add(helloWait))
	_, err := io.ReadFull(link, b[:])
	_ = link.SetReadDeadline(time.Time{})
	return hello{b[0], [16]byte(b[1:17]), binary.BigEndian.Uint64(b[17:])}, err
}
