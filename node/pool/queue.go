package pool

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/meshnode/meshnode/internal/core/pool/value"
	"github.com/meshnode/meshnode/internal/core/task/scope"
	"github.com/meshnode/meshnode/node"
)

const (
	// MaxMessage limits the encoded size of a Queue's message. Put larger data in a file, and send
	// its path or CID.
	MaxMessage = 32 << 10

	maxQueueName = 200
)

// Queue is a FIFO queue shared by all programs that open the same name, on any node of the region.
// It is stored in keys, so it needs a majority of their voters; see node.KV.
//
// Delivery is at least once. A message goes to one consumer, and to another if the first one's node
// is lost before it calls Done.
type Queue[T any] struct {
	name string
	h    *handle
}

// Message is a message received from a Queue.
type Message[T any] struct {
	Value T
	taken claimedMessage
	h     *handle
}

// OpenQueue opens the named queue, which need not exist yet. It returns node.ErrInput for an
// invalid name. The caller must close the queue.
func OpenQueue[T any](n *node.Node, name string) (*Queue[T], error) {
	validName := name != "" && len(name) <= maxQueueName && !strings.ContainsAny(name, "/\x00")
	if n == nil || !validName {
		return nil, fmt.Errorf("%w: a queue needs a node, and a name of up to %d bytes without a slash", node.ErrInput, maxQueueName)
	}
	return &Queue[T]{name, newHandle(n, name)}, nil
}

// Put appends a message and returns once it is stored. It blocks while the queue is full. After an
// error other than node.ErrInput, the message may or may not have been stored.
func (q *Queue[T]) Put(ctx context.Context, v T) error {
	body, err := value.Marshal(value.OfPool, v)
	if err != nil {
		return fmt.Errorf("%w: encoding a message: %w", node.ErrInput, err)
	}
	if len(body) > MaxMessage {
		return fmt.Errorf("%w: a message of %d bytes, at most %d: put it into a file (Node.Tree), and its path into the queue",
			node.ErrInput, len(body), MaxMessage)
	}
	if err := q.h.put(ctx, body); err != nil {
		return fmt.Errorf("putting into the queue %s: %w", q.name, err)
	}
	return nil
}

// Get claims the first unclaimed message, and waits for one until ctx ends. The claim lasts until
// the caller calls Done or closes the queue.
func (q *Queue[T]) Get(ctx context.Context) (*Message[T], error) {
	defer scope.Lend(ctx)()
	got, err := q.h.get(ctx)
	if err != nil {
		return nil, fmt.Errorf("taking from the queue %s: %w", q.name, err)
	}
	m := &Message[T]{taken: got, h: q.h}
	if m.Value, err = value.Unmarshal[T](value.OfPool, got.body); err != nil {
		return nil, errors.Join(fmt.Errorf("a message of the queue %s has the wrong type and was removed: %w", q.name, err), m.Done(ctx))
	}
	return m, nil
}

// Done removes the message permanently. It may be called twice.
func (m *Message[T]) Done(ctx context.Context) error {
	if err := m.h.done(ctx, m.taken); err != nil {
		return fmt.Errorf("removing a message from a queue: %w", err)
	}
	return nil
}

// Len returns the number of messages in the queue, including claimed ones.
func (q *Queue[T]) Len(ctx context.Context) (int, error) { return q.h.length(ctx) }

// Close releases the messages that q has claimed and that are not done. The queue itself remains.
// Close may be called twice.
func (q *Queue[T]) Close() error { return q.h.close() }
