package calls

import (
	"container/list"
	"slices"
)

// callQueue is the FIFO queue of unassigned calls. Calls that a worker returned or left unanswered go
// first.
type callQueue struct {
	calls list.List // of *call, including canceled ones
	bytes int
}

func (q *callQueue) add(c *call) {
	q.calls.PushBack(c)
	q.bytes += len(c.body)
}

// pushFront puts calls at the front of the queue, in their order.
func (q *callQueue) pushFront(calls []*call) {
	for _, c := range slices.Backward(calls) {
		if !c.done && len(c.workers) == 0 {
			q.calls.PushFront(c)
			q.bytes += len(c.body)
		}
	}
}

// peek returns the first call without removing it, or nil if the queue is empty.
func (q *callQueue) peek() *call {
	for ; q.calls.Len() > 0; q.pop() {
		if c := q.calls.Front().Value.(*call); !c.done {
			return c
		}
	}
	return nil
}

// pop removes the call that peek returned.
func (q *callQueue) pop() { q.bytes -= len(q.calls.Remove(q.calls.Front()).(*call).body) }
