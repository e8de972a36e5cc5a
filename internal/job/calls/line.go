package calls

// line are the calls that wait for a program, first come, first served; those that one
// has given back, or left behind, come first.
type line struct {
	again []*call // the next is the last
	calls []*call
	bytes int
}

func (l *line) add(c *call) {
	l.calls = append(l.calls, c)
	l.bytes += len(c.body)
}

// back puts calls first, in their order.
func (l *line) back(calls []*call) {
	for i := len(calls) - 1; i >= 0; i-- {
		if c := calls[i]; !c.done && len(c.at) == 0 {
			l.again = append(l.again, c)
			l.bytes += len(c.body)
		}
	}
}

// length is how many wait, those included that nobody wants any more.
func (l *line) length() int { return len(l.again) + len(l.calls) }

// next is the call whose turn it is, which stays; nil when none waits.
func (l *line) next() *call {
	for {
		var c *call
		switch {
		case len(l.again) > 0:
			c = l.again[len(l.again)-1]
		case len(l.calls) > 0:
			c = l.calls[0]
		default:
			l.calls = nil // its room may be large
			return nil
		}
		if !c.done {
			return c
		}
		l.take()
	}
}

// take takes the call that next is.
func (l *line) take() {
	var c *call
	if n := len(l.again); n > 0 {
		c, l.again = l.again[n-1], l.again[:n-1]
	} else {
		c, l.calls[0] = l.calls[0], nil
		l.calls = l.calls[1:]
	}
	l.bytes -= len(c.body)
}
