package link

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	libp2p "github.com/libp2p/go-libp2p/core/protocol"

	"github.com/meshnode/meshnode/internal/base/lifetime"
	"github.com/meshnode/meshnode/protocol"
)

// MaxMessageBytes bounds a message of WriteMessage, which holds a few addresses.
const MaxMessageBytes = 2 << 10

// WriteMessage writes v as CBOR with a two-byte length prefix.
func WriteMessage(w io.Writer, v any) error {
	b := protocol.Encode(v)
	_, err := w.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(b))), b...))
	return err
}

// ReadMessage reads a message written by WriteMessage into v.
func ReadMessage(r io.Reader, v any) error {
	var head [2]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return err
	}
	n := binary.BigEndian.Uint16(head[:])
	if n > MaxMessageBytes {
		return fmt.Errorf("a message of %d bytes, at most %d", n, MaxMessageBytes)
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(r, b); err != nil {
		return err
	}
	return protocol.Decode(b, v)
}

// Exchange opens a stream to a peer that is already connected, and passes it to talk. It resets the stream
// when talk returns, the timeout passes or ctx is done.
func Exchange(ctx context.Context, h host.Host, p peer.ID, id libp2p.ID, timeout time.Duration, talk func(network.Stream) error) error {
	ctx, cancel := context.WithTimeout(network.WithNoDial(ctx, string(id)), timeout)
	defer cancel()
	s, err := h.NewStream(ctx, p, id)
	if err != nil {
		return err
	}
	defer s.Reset()
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	return talk(s)
}

// Lists reports whether a peer has listed a protocol. A peer's protocols are unknown until it has connected.
func Lists(h host.Host, p peer.ID, id libp2p.ID) bool {
	listed, err := h.Peerstore().SupportsProtocols(p, id)
	return err == nil && len(listed) > 0
}

// Handle serves the streams of a protocol with f until stop is called, which waits for f to return.
func Handle(h host.Host, id libp2p.ID, f network.StreamHandler) (stop func()) {
	serving := lifetime.NewGroup()
	h.SetStreamHandler(id, func(s network.Stream) {
		leave, ok := serving.Enter()
		if !ok {
			_ = s.Reset()
			return
		}
		defer leave()
		f(s)
	})
	return func() {
		h.RemoveStreamHandler(id)
		serving.Stop()
		serving.Wait()
	}
}

// Ask sends one message on s and reads the response.
func Ask(s network.Stream, request, response any) error {
	if err := WriteMessage(s, request); err != nil {
		return err
	}
	return ReadMessage(s, response)
}
