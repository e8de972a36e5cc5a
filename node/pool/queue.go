package pool

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/meshnode/meshnode/internal/job/calls"
	"github.com/meshnode/meshnode/node"
)

const (
	// MaxMessage bounds a message of a Queue, encoded: what is larger belongs into a file,
	// whose path or CID is the message.
	MaxMessage = 32 << 10

	maxQueueName = 200
)

// Queue is a line of messages, first in, first out, that any number of programs put in and take
// out: all that open the same name, on any node of the region. It is kept as keys and values
// are, by three nodes, and survives the loss of any two of them, one after another.
//
// Each message is taken at least once: by one program, and by another one if the node of the
// first is lost before that has said that it is done.
type Queue[T any] struct {
	name string
	h    *handle
}

// Message is a message that was taken from a Queue.
type Message[T any] struct {
	Value T
	taken taken
	h     *handle
}

// OpenQueue opens the queue of that name, which need not have been used before. Who opens it
// closes it. It fails with node.ErrInput.
func OpenQueue[T any](n *node.Node, name string) (*Queue[T], error) {
	if n == nil || name == "" || len(name) > maxQueueName || strings.ContainsAny(name, "/\x00") {
		return nil, fmt.Errorf("%w: a queue needs a node, and a name of up to %d bytes without a slash", node.ErrInput, maxQueueName)
	}
	return &Queue[T]{name, newHandle(n, name)}, nil
}

// Put puts a message at the end, and returns when it is kept; while the queue is full, it
// waits. When it fails with something else than node.ErrInput, the message may be there, or not.
func (q *Queue[T]) Put(ctx context.Context, value T) error {
	body, err := calls.Marshal(value)
	if err != nil {
		return fmt.Errorf("%w: encoding a message: %w", node.ErrInput, err)
	}
	if len(body) > MaxMessage {
		return fmt.Errorf("%w: a message of %d bytes, at most %d: put it into a file (Node.Tree), and its path into the queue", node.ErrInput, len(body), MaxMessage)
	}
	if err := q.h.put(ctx, body); err != nil {
		return fmt.Errorf("putting into the queue %s: %w", q.name, err)
	}
	return nil
}

// Get takes the first message that nobody has, and waits for one until ctx ends. It is the
// caller's until it is Done, or the queue closed.
func (q *Queue[T]) Get(ctx context.Context) (*Message[T], error) {
	defer calls.Lend(ctx)()
	got, err := q.h.get(ctx)
	if err != nil {
		return nil, fmt.Errorf("taking from the queue %s: %w", q.name, err)
	}
	m := &Message[T]{taken: got, h: q.h}
	if err := calls.Unmarshal(got.body, &m.Value); err != nil {
		return nil, errors.Join(fmt.Errorf("a message of the queue %s is of another type, and was taken out: %w", q.name, err), m.Done(ctx))
	}
	return m, nil
}

// Done takes the message out for good: nobody else gets it. It may be called twice.
func (m *Message[T]) Done(ctx context.Context) error {
	if err := m.h.done(ctx, m.taken); err != nil {
		return fmt.Errorf("taking a message out of a queue: %w", err)
	}
	return nil
}

// Len is how many messages are in the queue, those included that somebody has taken.
func (q *Queue[T]) Len(ctx context.Context) (int, error) { return q.h.length(ctx) }

// Close gives back the messages that were taken through it and are not done. The queue stays.
// It may be called twice.
func (q *Queue[T]) Close() error { return q.h.close() }
