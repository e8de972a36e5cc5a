package simnet

import (
	"errors"
	"io"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meshnode/meshnode/internal/base/lifetime"
)

// Config configures a network. The zero value of a field selects its default.
type Config struct {
	// Sockets selects real loopback connections, which need real time, over in-memory ones.
	Sockets bool
	// Base applies to every link that SetLink has not changed.
	Base Link
	// Seed seeds the jitter and the delays of slow hosts.
	Seed uint64
}

// Net is a network between hosts, which are numbered from 0.
type Net struct {
	cfg Config
	now atomic.Pointer[links]

	mu        sync.Mutex
	changed   lifetime.Broadcast // at every change of the links
	listeners map[string]*listener
	ports     map[int]int // the last port assigned to each host
	bridges   map[io.Closer]struct{}
	directs   map[*direct]struct{}
	closed    bool
	wg        sync.WaitGroup // the bridges' goroutines; incremented under mu before closed is set

	carried sync.Map // pair -> *atomic.Int64

	randMu sync.Mutex
	rand   *rand.Rand
}

// New returns a network without listeners or faults.
func New(cfg Config) *Net {
	n := &Net{
		cfg: cfg, listeners: map[string]*listener{}, ports: map[int]int{},
		bridges: map[io.Closer]struct{}{}, directs: map[*direct]struct{}{}, rand: rand.New(rand.NewPCG(cfg.Seed, 0)),
	}
	n.now.Store(newLinks(cfg.Base))
	return n
}

// Carried returns the number of bytes that one host has sent to another through simulated links.
func (n *Net) Carried(from, to int) int { return int(n.counter(from, to).Load()) }

func (n *Net) counter(from, to int) *atomic.Int64 {
	c, _ := n.carried.LoadOrStore(pair{from, to}, new(atomic.Int64))
	return c.(*atomic.Int64)
}

// Close closes all socket connections, including held ones, and waits for their goroutines.
// In-memory connections have no goroutines and end with their hosts. Close may be called twice.
func (n *Net) Close() error {
	n.mu.Lock()
	n.closed = true
	var all []io.Closer
	for b := range n.bridges {
		all = append(all, b)
	}
	for d := range n.directs {
		all = append(all, d)
	}
	n.mu.Unlock()
	var errs []error
	for _, c := range all {
		errs = append(errs, c.Close())
	}
	n.wg.Wait()
	return errors.Join(errs...)
}

// SetLink sets the link from one host to another. The reverse direction is a separate link.
func (n *Net) SetLink(from, to int, l Link) {
	n.change(func(s *links) { s.shaped[pair{from, to}] = l })
}

// ResetLink restores the link from one host to another to Config.Base.
func (n *Net) ResetLink(from, to int) {
	n.change(func(s *links) { delete(s.shaped, pair{from, to}) })
}

// Cut stops the link from one host to another, until Heal.
func (n *Net) Cut(from, to int) { n.change(func(s *links) { s.cut[pair{from, to}] = true }) }

// SetFirewall makes dials hang unless allows returns true for them. Connections carry data in both
// directions, as through a NAT or a tunnel. allows must be safe for concurrent use, and nil allows all.
func (n *Net) SetFirewall(allows func(from, to int) bool) {
	n.change(func(s *links) { s.allows = allows })
}

// Partition cuts all links between hosts of two groups, and replaces an earlier
// partition. Hosts that are in no group are with the first one.
func (n *Net) Partition(groups ...[]int) { n.change(func(s *links) { s.partition(groups) }) }

// Heal ends every Cut and Partition, and delivers the held data.
func (n *Net) Heal() { n.change(func(s *links) { s.heal() }) }

// Hang stops all traffic of a host until Resume. Its connections stay open, and new ones succeed
// but carry nothing.
func (n *Net) Hang(host int) { n.change(func(s *links) { s.hung[host] = true }) }

// Resume ends Hang.
func (n *Net) Resume(host int) { n.change(func(s *links) { delete(s.hung, host) }) }

// Unplug cuts all links of a host until Plug. Its peers get no notice.
func (n *Net) Unplug(host int) { n.change(func(s *links) { s.off[host] = true }) }

// Plug ends Unplug. Peers now see the connections that closed in the meantime, as they would from
// the resets of a rebooted machine.
func (n *Net) Plug(host int) { n.change(func(s *links) { delete(s.off, host) }) }

// Slow delays a host's input by a random time below limit, as on an overloaded machine. A limit of
// 0 ends that.
func (n *Net) Slow(host int, limit time.Duration) {
	n.change(func(s *links) {
		s.slow[host] = limit
		if limit <= 0 {
			delete(s.slow, host)
		}
	})
}

func (n *Net) table() *links { return n.now.Load() }

// change publishes a modified copy of the links, and wakes the goroutines that wait for a stopped
// link.
func (n *Net) change(f func(*links)) {
	n.mu.Lock()
	next := n.table().clone()
	f(next)
	n.now.Store(next)
	n.changed.Notify()
	var affected []*direct
	for d := range n.directs {
		if !next.isPlain(d.from, d.to) {
			affected = append(affected, d)
			delete(n.directs, d)
		}
	}
	n.mu.Unlock()
	for _, d := range affected {
		d.divert()
	}
}

// stopped reports whether a link is stopped. If it is, the channel is closed at the next change.
func (n *Net) stopped(from, to int) (<-chan struct{}, bool) {
	if !n.table().isStopped(from, to) {
		return nil, false
	}
	return n.changedUnless(func(l *links) bool { return !l.isStopped(from, to) })
}

// changedUnless returns the channel for the next change and true, unless cond already holds.
func (n *Net) changedUnless(cond func(*links) bool) (<-chan struct{}, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if cond(n.table()) {
		return nil, false
	}
	return n.changed.Next(), true
}

func (n *Net) random() float64 {
	n.randMu.Lock()
	defer n.randMu.Unlock()
	return n.rand.Float64()
}
