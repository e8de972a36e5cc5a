package exposure

import (
	"context"
	"sync"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

const (
	// A count that took t is reused for reuseFactor*t, but at most for maxReuse, because the stationary nodes
	// change without notice.
	reuseFactor = 20
	maxReuse    = 30 * time.Second
)

// Version changes whenever this node stores a block or an entry.
type Version struct {
	Blocks, Bytes int64
	Entries       uint64
}

// counter runs the comparisons of this node with the stationary ones, one at a time, and reuses their answers.
type counter struct {
	group   *lifetime.Group
	version func() Version
	changed func() <-chan struct{} // signals the next change of the members
	compare func(context.Context) (answer, error)

	mu     sync.Mutex
	latest *count // nil before the first
}

// count is one comparison of this node with the stationary ones.
type count struct {
	version Version         // when it began
	changed <-chan struct{} // closed if the members have changed since
	done    chan struct{}

	// These are set when done is closed.
	answer  answer
	err     error
	expires time.Time
}

// serve returns an answer that covers everything which this node stored before the call.
func (s *counter) serve(ctx context.Context) (*answer, error) {
	c, upToDate := s.current()
	if !upToDate {
		if !lifetime.Await(ctx, c.done) {
			return nil, ctx.Err()
		}
		c, _ = s.current() // any count that runs now began during the call
	}
	if !lifetime.Await(ctx, c.done) {
		return nil, ctx.Err()
	}
	return new(c.answer), c.err
}

// current returns the count that is running or can be reused, or else starts one. Only one runs at a time, so a
// running one may be out of date.
func (s *counter) current() (_ *count, upToDate bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	version := s.version()
	if c := s.latest; c != nil {
		upToDate = c.version == version && !lifetime.IsClosed(c.changed)
		if !lifetime.IsClosed(c.done) {
			return c, upToDate
		}
		if upToDate && c.err == nil && time.Now().Before(c.expires) {
			return c, true
		}
	}

	c := &count{version: version, changed: s.changed(), done: make(chan struct{})}
	s.latest = c
	s.group.Run(func(ctx context.Context) {
		defer close(c.done)
		began := time.Now()
		c.answer, c.err = s.compare(ctx)
		c.expires = time.Now().Add(min(reuseFactor*time.Since(began), maxReuse))
	})
	return c, true
}
