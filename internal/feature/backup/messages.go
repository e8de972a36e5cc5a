package backup

import (
	"bufio"
	"errors"
	"io"
	"sync"
	"syscall"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshnode/meshnode/api"
	"github.com/meshnode/meshnode/internal/base/cause"
	"github.com/meshnode/meshnode/protocol"
	"github.com/meshnode/meshnode/storage"
)

// The node first sends an order and then a frame for each block of the snapshot. From then on, the writer sends one
// request at a time, and gets a reply and a frame of data for each but the last. Both run the same program.

type order struct {
	Node       peer.ID `cbor:"1,keyasint"`
	Blocks     int     `cbor:"2,keyasint"`
	Passphrase string  `cbor:"3,keyasint,omitempty"`
}

// request is a message of the writer. An empty one only asks whether the node still wants the backup.
type request struct {
	Block       []byte   `cbor:"1,keyasint,omitempty"` // the CID of a block to read
	IsBlockDone bool     `cbor:"2,keyasint,omitempty"`
	Outcome     *outcome `cbor:"3,keyasint,omitempty"`
}

type reply struct {
	IsLost bool `cbor:"1,keyasint,omitempty"`
}

// outcome is the result of a writer.
type outcome struct {
	Bytes       int64 `cbor:"1,keyasint"`
	CopiedBytes int64 `cbor:"2,keyasint"`
	// Error is the text of a failure. It has file names, which need not be UTF-8.
	Error   []byte `cbor:"3,keyasint,omitempty"`
	IsInput bool   `cbor:"4,keyasint,omitempty"` // the failure is an api.ErrInput
	Errno   uint32 `cbor:"5,keyasint,omitempty"`
}

func newOutcome(bytes, copied int64, err error) *outcome {
	o := &outcome{Bytes: bytes, CopiedBytes: copied}
	if err != nil {
		errno, _ := errors.AsType[syscall.Errno](err)
		o.Error = []byte(protocol.Cut(err.Error(), protocol.MaxMessage/2))
		o.IsInput = errors.Is(err, api.ErrInput)
		o.Errno = uint32(errno)
	}
	return o
}

// err returns the writer's error, with the causes that callers test for.
func (o *outcome) err() error {
	if len(o.Error) == 0 {
		return nil
	}
	var causes []error
	if o.IsInput {
		causes = append(causes, api.ErrInput)
	}
	if o.Errno != 0 {
		causes = append(causes, syscall.Errno(o.Errno))
	}
	return cause.Reword(errors.Join(causes...), string(o.Error))
}

func readMessage(r *bufio.Reader, message any) error {
	b, err := protocol.ReadFrame(r, protocol.MaxMessage)
	if err != nil {
		return err
	}
	return protocol.Decode(b, message)
}

func writeOrder(w io.Writer, o order, blocks []protocol.CID) error {
	o.Blocks = len(blocks)
	buffered := bufio.NewWriter(w) // Flush returns its first error
	_ = protocol.WriteFrame(buffered, protocol.Encode(o))
	for _, block := range blocks {
		_ = protocol.WriteFrame(buffered, []byte(block))
	}
	return buffered.Flush()
}

func writeReply(w io.Writer, data []byte, isLost bool) error {
	if err := protocol.WriteFrame(w, protocol.Encode(reply{IsLost: isLost})); err != nil {
		return err
	}
	return protocol.WriteFrame(w, data)
}

// client is the writer's connection to the node. It is safe for concurrent use.
type client struct {
	mu       sync.Mutex
	requests io.Writer
	replies  *bufio.Reader
}

func newClient(requests io.Writer, replies io.Reader) *client {
	return &client{requests: requests, replies: bufio.NewReader(replies)}
}

// readOrder returns the order and the blocks of the snapshot. It must be the first call.
func (c *client) readOrder() (o order, blocks []protocol.CID, err error) {
	if err := readMessage(c.replies, &o); err != nil {
		return o, nil, err
	}
	for range o.Blocks {
		b, err := protocol.ReadFrame(c.replies, protocol.MaxMessage)
		if err != nil {
			return o, nil, err
		}
		blocks = append(blocks, protocol.CID(b))
	}
	return o, blocks, nil
}

// get returns a block, or storage.ErrNotFound if the node has lost it.
func (c *client) get(block protocol.CID) ([]byte, error) { return c.ask(request{Block: []byte(block)}) }

// reportBlock tells the node that one more block is done.
func (c *client) reportBlock() error {
	_, err := c.ask(request{IsBlockDone: true})
	return err
}

// check fails if the node has given up the backup. If it succeeds, the snapshot has been intact until now.
func (c *client) check() error {
	_, err := c.ask(request{})
	return err
}

// finish sends the outcome, for which the node may no longer wait.
func (c *client) finish(o *outcome) {
	_ = protocol.WriteFrame(c.requests, protocol.Encode(request{Outcome: o}))
}

func (c *client) ask(q request) ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := protocol.WriteFrame(c.requests, protocol.Encode(q)); err != nil {
		return nil, err
	}
	var r reply
	if err := readMessage(c.replies, &r); err != nil {
		return nil, err
	}
	data, err := protocol.ReadFrame(c.replies, protocol.MaxBlock)
	if err == nil && r.IsLost {
		return nil, storage.ErrNotFound
	}
	return data, err
}
