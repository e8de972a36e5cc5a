package mesh

import (
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Two nodes that get acquainted often dial each other at one moment, and both
// dials would succeed: every fifth pair of a mesh that had just formed had two
// connections, for good. So of two dials that both are in their admission, only
// that of the lesser ID goes on, and none begins while one lands: while its muxer
// is made, nobody is connected yet. The last word is that of the greater ID, which
// answers the one dial and makes the other: it lets the first of them go on that
// asks, in one step.

const (
	// crossWait is how long the one that gives way waits for the other to
	// stand, and crossEvery is how often it looks.
	crossWait  = 2 * time.Second
	crossEvery = 5 * time.Millisecond
	// landing is how long a connection may take from its admission until it
	// stands, on a machine that is busy.
	landing = 2 * time.Second
	// codeCrossed is the verdict on it.
	codeCrossed = "crossed"
)

// crossings are, by peer, the dials that are in their admission, those of others that
// are answered, the connections, dialed and accepted, that land, and those dialed of
// late.
type crossings struct {
	mu                          sync.Mutex
	dials, answers, lands, late underway
}

// underway is what is under way, by peer. Each is known by its address.
type underway map[peer.ID]map[*begun]struct{}

type begun struct{ _ byte }

func (u *underway) begin(p peer.ID) *begun {
	if *u == nil {
		*u = underway{}
	}
	if (*u)[p] == nil {
		(*u)[p] = map[*begun]struct{}{}
	}
	one := new(begun)
	(*u)[p][one] = struct{}{}
	return one
}

func (u underway) end(p peer.ID, one *begun) {
	if delete(u[p], one); len(u[p]) == 0 {
		delete(u, p)
	}
}

func (u underway) has(p peer.ID) bool { return len(u[p]) > 0 }

// dial notes that a dial of p is in its admission, until the function that it returns is
// called.
func (c *crossings) dial(p peer.ID) (end func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ending(&c.dials, p)
}

// ending begins one and returns what ends it. The caller holds the lock.
func (c *crossings) ending(u *underway, p peer.ID) (end func()) {
	one := u.begin(p)
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		u.end(p, one)
	}
}

// answer notes that a dial by p is in its admission, until the function that it returns is
// called, unless that has to give way to one of this node's. Somebody who is connected may
// dial nevertheless: the connection may have died unnoticed.
func (c *crossings) answer(p peer.ID, lesser bool, connected func() bool) (end func(), ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if lesser && c.dials.has(p) || c.lands.has(p) || c.late.has(p) && connected() {
		return nil, false
	}
	return c.ending(&c.answers, p), true
}

// settle has a dial of p land, unless it has to give way to one by p.
func (c *crossings) settle(p peer.ID, lesser bool, connected func() bool) (fail func(), ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lands.has(p) || connected() || !lesser && c.answers.has(p) {
		return nil, false
	}
	return c.land(p, true), true
}

// accepted notes that a dial by p was admitted.
func (c *crossings) accepted(p peer.ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.land(p, false)
}

// land notes that a connection to p was admitted, and whether this node dialed it. The
// function that it returns says that it will not stand. The caller holds the lock.
func (c *crossings) land(p peer.ID, dialed bool) (fail func()) {
	landed, late := c.ending(&c.lands, p), func() {}
	if dialed {
		late = c.ending(&c.late, p)
	}
	fail = func() {
		landed()
		late()
	}
	time.AfterFunc(landing, fail)
	return fail
}

// landing reports whether a connection to p is about to stand.
func (c *crossings) landing(p peer.ID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lands.has(p)
}

// landed notes that it stands. Should it close again at once, the next dial need
// not wait.
func (c *crossings) landed(p peer.ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.lands, p)
}

// giveWay waits for the connection to p that goes on, and says so.
func (g *gate) giveWay(p peer.ID, most time.Duration) error {
	tick := time.NewTicker(crossEvery)
	defer tick.Stop()
	end := time.After(most)
	for !g.connected(p, false) {
		select {
		case <-tick.C:
		case <-end:
			return errConnected // or not: whoever needs it dials again
		}
	}
	return errConnected
}
