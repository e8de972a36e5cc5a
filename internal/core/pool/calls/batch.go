package calls

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/internal/base/frame"
	"github.com/meshnode/meshnode/protocol"
)

// The registered functions of a Go program can be workers too. A call then carries a batch of
// items, and its reply carries their values; see package mapfunc. The function finds the call in its
// context, in place of a task's input and output.

// Batch is a call to a typed function.
type Batch struct {
	Node   peer.ID // the node that runs the call
	MayCut bool    // see protocol.CallHeader
	Call   []byte
	Reply  []byte // nil until the function has returned
}

type batchKey struct{}

// WithBatch returns a context that carries a call to a function.
func WithBatch(ctx context.Context, b *Batch) context.Context {
	return context.WithValue(ctx, batchKey{}, b)
}

// BatchOf returns the call that ctx carries, or nil if the function runs as a task.
func BatchOf(ctx context.Context) *Batch {
	b, _ := ctx.Value(batchKey{}).(*Batch)
	return b
}

// maxHeader bounds an encoded protocol.CallHeader.
const maxHeader = 1 << 20

// headerMark precedes the header of a call to a function. No batch begins with it.
const headerMark = 'H'

// encodeHeader returns what precedes a call's body, which is nothing for the zero header.
func encodeHeader(h protocol.CallHeader) []byte {
	inheritsNothing := h.Priority == 0 && h.Origin == (protocol.Origin{}) && len(h.Held) == 0
	if h.Failed == 0 && !h.MayCut && inheritsNothing {
		return nil
	}
	encoded := protocol.Encode(h)
	return append(binary.BigEndian.AppendUint32([]byte{headerMark}, uint32(len(encoded))), encoded...)
}

// CutHeader divides a call to a function into its header, which may be zero, and its body.
func CutHeader(call []byte) (h protocol.CallHeader, body []byte, err error) {
	const start = 1 + 4
	if len(call) < start || call[0] != headerMark {
		return h, call, nil
	}
	size := int64(binary.BigEndian.Uint32(call[1:]))
	if size > min(maxHeader, int64(len(call)-start)) || protocol.Decode(call[start:start+size], &h) != nil || !h.Bounded() {
		return protocol.CallHeader{}, nil, fmt.Errorf("%w: invalid header of a call", frame.ErrMalformed)
	}
	return h, call[start+size:], nil
}
