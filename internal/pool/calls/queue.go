package calls

// callQueue is the FIFO queue of unassigned calls. Calls that a worker returned or left unanswered go
// first.
type callQueue struct {
	requeued []*call // a stack, so the next call is the last element
	calls    []*call
	bytes    int
}

func (l *callQueue) add(c *call) {
	l.calls = append(l.calls, c)
	l.bytes += len(c.body)
}

// pushFront puts calls at the front of the queue, in their order.
func (l *callQueue) pushFront(calls []*call) {
	for i := len(calls) - 1; i >= 0; i-- {
		if c := calls[i]; !c.done && len(c.workers) == 0 {
			l.requeued = append(l.requeued, c)
			l.bytes += len(c.body)
		}
	}
}

// length returns the number of queued calls, including canceled ones.
func (l *callQueue) length() int { return len(l.requeued) + len(l.calls) }

// peek returns the first call without removing it, or nil if the queue is empty.
func (l *callQueue) peek() *call {
	for {
		var c *call
		switch {
		case len(l.requeued) > 0:
			c = l.requeued[len(l.requeued)-1]
		case len(l.calls) > 0:
			c = l.calls[0]
		default:
			l.calls = nil // frees the backing array, which may be large
			return nil
		}
		if !c.done {
			return c
		}
		l.pop()
	}
}

// pop removes the call that next returned.
func (l *callQueue) pop() {
	var c *call
	if n := len(l.requeued); n > 0 {
		c, l.requeued = l.requeued[n-1], l.requeued[:n-1]
	} else {
		c, l.calls[0] = l.calls[0], nil
		l.calls = l.calls[1:]
	}
	l.bytes -= len(c.body)
}
